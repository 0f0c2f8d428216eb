package web

import (
	"net"
	"net/netip"
)

// Dialer makes connections to what p allows, for what speaks no HTTP.
func Dialer(p Policy) *net.Dialer {
	return &net.Dialer{Timeout: ConnectTimeout, ControlContext: p.control, Resolver: p.resolver}
}

// Guard returns a connection whose writes fail once the policy no longer allows its address. The addresses of a namespace
// can be withdrawn at any time, and a busy connection would otherwise keep its access.
func (p Policy) Guard(c net.Conn) net.Conn {
	peer, isTCP := c.RemoteAddr().(*net.TCPAddr)
	if p.given == nil || !isTCP {
		return c
	}
	return &guardedConn{Conn: c, policy: p, peer: peer.AddrPort().Addr().Unmap()}
}

type guardedConn struct {
	net.Conn
	policy Policy
	peer   netip.Addr
}

// Write implements net.Conn.
func (c *guardedConn) Write(b []byte) (int, error) {
	if err := c.policy.Check(c.peer); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
