package transport

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/transport/internal/wire"
)

// readCounter is a listener that counts the reads that return data, on all its connections.
type readCounter struct {
	net.Listener
	reads atomic.Int64
}

func (l *readCounter) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return readCountingConn{conn, &l.reads}, err
}

type readCountingConn struct {
	net.Conn
	reads *atomic.Int64
}

func (c readCountingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.reads.Add(1)
	}
	return n, err
}

func TestSmallStreamMessageTakesOneReadWithoutTLS(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln, received := &readCounter{Listener: inner}, make(chan struct{}, 1)
	const message = "report"
	server := newHTTP(t.Context(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		for buf := make([]byte, len(message)); ; received <- struct{}{} {
			if _, err := io.ReadFull(r.Body, buf); err != nil {
				return
			}
		}
	}), slog.New(slog.DiscardHandler))
	server.HTTP2.SendPingTimeout = 0 // The response to a ping would be counted.
	served := wire.WithKeepalive(server, ln)
	go func() { _ = server.Serve(served) }()
	defer server.Close()

	client := &http.Transport{Protocols: new(http.Protocols)}
	client.Protocols.SetUnencryptedHTTP2(true)
	body, stream := io.Pipe()
	resp, err := (&http.Client{Transport: client}).Post("http://"+ln.Addr().String(), "application/octet-stream", body)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	defer stream.Close()
	send := func(messages int) (reads int64) {
		before := ln.reads.Load()
		for range messages {
			if _, err := io.Copy(stream, strings.NewReader(message)); err != nil {
				t.Fatal(err)
			}
			<-received
		}
		return ln.reads.Load() - before
	}
	send(1) // The first read may have started before the connection had a buffer.
	if got := send(10); got != 10 {
		t.Errorf("got %d reads for 10 messages, want 10", got)
	}
}
