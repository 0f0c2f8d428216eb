package web

import "net"

// Dialer makes connections to what p allows, for what speaks no HTTP.
func Dialer(p Policy) *net.Dialer {
	return &net.Dialer{Timeout: ConnectTimeout, ControlContext: p.control, Resolver: p.resolver}
}
