package wire

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestSilentConnectionStaysOpenForTheTimeOfADownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		conn, began := &keepaliveConn{Conn: server}, time.Now()
		conn.watch()
		go func() { _, _ = conn.Write(make([]byte, 10*DownloadRate)) }()
		_, _ = io.Copy(io.Discard, client)
		if got, want := time.Since(began), 10*time.Second+PingAfter+PingTime; got != want {
			t.Errorf("the connection was closed after %s, want %s", got, want)
		}
	})
}
