package platform

import (
	"context"
	"net"
	"syscall"
)

// Listener is a TCP listener whose port can be bound again right after Close.
//
// A child process has a copy of every descriptor of its parent from fork until exec. A plain listener that is
// closed during that time keeps its port, so a server that restarts inside a process fails with "address already
// in use". Only Linux can stop the copies of a listening socket; on macOS that race remains.
type Listener struct{ *net.TCPListener }

// Listen binds a TCP address. If control is not nil, it sets socket options as in net.ListenConfig.
func Listen(address string, control func(network, address string, c syscall.RawConn) error) (*Listener, error) {
	config := net.ListenConfig{Control: control}
	l, err := config.Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	return &Listener{l.(*net.TCPListener)}, nil
}

// Close closes the listener and releases its port. Accepted connections stay open.
func (l *Listener) Close() error { return closeListener(l.TCPListener) }
