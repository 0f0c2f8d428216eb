package pawl

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// countedConn counts its writes.
type countedConn struct {
	net.Conn
	writes *atomic.Int32
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// With this many slots, each report frees capacity, which does not justify a separate message.
func TestTaskTakesItsWorkerOneWrite(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t, WithConcurrency(maxLeases))
		var writes atomic.Int32
		transport := b.w.client.credentials.get().transports.http2.Transport.(*http.Transport)
		dial := transport.DialContext
		transport.CloseIdleConnections()
		transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, network, addr)
			return countedConn{conn, &writes}, err
		}
		Handle(b.w, "double", double)
		b.run(t)
		writes.Store(0)
		for _, id := range []string{"t1", "t2", "t3"} {
			b.hand(leasedTask(id, "double", `{"count":21}`))
			synctest.Wait()
		}
		if got := writes.Load(); got != 3 || len(b.completions()) != 3 {
			t.Errorf("got %d writes and %d completions, want 3 of each", got, len(b.completions()))
		}
		if err := b.end(); err != nil {
			t.Fatal(err)
		}
	})
}
