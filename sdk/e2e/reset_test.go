package e2e

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

// resettingPath resets HTTP/2 connections on demand, and lets HTTP/1.1 connections pass.
type resettingPath struct {
	broken atomic.Bool
	resets atomic.Int32
	conns  sync.Map
}

func (p *resettingPath) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	p.conns.Store(conn, true)
	return resettingConn{conn, p}, nil
}

func (p *resettingPath) breakHTTP2() {
	p.broken.Store(true)
	for conn := range p.conns.Range {
		_ = conn.(net.Conn).Close()
	}
}

type resettingConn struct {
	net.Conn
	path *resettingPath
}

func (c resettingConn) Write(b []byte) (int, error) {
	if c.path.broken.Load() && bytes.HasPrefix(b, []byte("PRI * HTTP/2.0")) {
		c.path.resets.Add(1)
		_ = c.Close()
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Write(b)
}

func (s *site) dialThrough(path *resettingPath) *pawl.Client {
	client, err := pawl.Dial(s.ctx, pawl.WithAddresses(s.Address(0)), pawl.WithDialer(path.dial), pawl.WithLogger(slog.New(slog.DiscardHandler)))
	s.must(err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *site) mustEcho(f *pawl.Function[int, int]) {
	s.t.Helper()
	run, err := f.Start(s.ctx, s.Client, 7)
	s.must(err)
	if got, err := run.Wait(s.ctx); got != 7 || err != nil {
		s.t.Fatalf("got %d, %v, want 7", got, err)
	}
}

func newEcho() *pawl.Function[int, int] {
	return pawl.NewFunction("echo_after_reset", func(_ *pawl.Context, n int) (int, error) { return n, nil })
}

func TestFunctionWorkerSurvivesResetConnections(t *testing.T) {
	s, path, echo := newSite(t, 1), new(resettingPath), newEcho()
	s.serveWith(s.dialThrough(path), echo)
	s.mustEcho(echo)
	path.breakHTTP2()
	// Two resets downgrade the address. The others show that the worker tries HTTP/2 again.
	testwait.Until(t, "repeated resets", func() bool { return path.resets.Load() >= 6 })
	path.broken.Store(false)
	s.mustEcho(echo)
}

func TestFunctionWorkerStartsAfterResetsHaveDowngradedItsClient(t *testing.T) {
	s, path, echo := newSite(t, 1), new(resettingPath), newEcho()
	path.breakHTTP2()
	client := s.dialThrough(path)
	if path.broken.Store(false); path.resets.Load() < 2 {
		t.Fatalf("got %d resets, want at least 2", path.resets.Load())
	}
	s.serveWith(client, echo)
	s.mustEcho(echo)
}
