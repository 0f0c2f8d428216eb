package main

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"testing"
	"time"
)

// openIdle opens a connection that stays open until the end of the test. With a path, it first completes one request.
func openIdle(t *testing.T, address, path string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if path == "" {
		return
	}
	_ = conn.SetDeadline(time.Now().Add(runLimit / 3))
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatalf("GET %s on a new connection: %v", path, err)
	}
	res.Body.Close()
}

func TestIdleConnectionsLeaveDescriptorsForStorage(t *testing.T) {
	const descriptors, wantFree = 200, 32
	p := newServerProcess(t, fmt.Sprint("ulimit -n ", descriptors))
	p.start(t)
	for range descriptors {
		openIdle(t, p.client, "/livez")
		openIdle(t, p.metrics, "/unknown")
		openIdle(t, p.debug, "/unknown")
		openIdle(t, p.peer, "")
	}
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.cmd.Process.Pid))
	if err != nil || descriptors-len(open) < wantFree {
		t.Errorf("got %d free descriptors and the error %v, want at least %d", descriptors-len(open), err, wantFree)
	}
	t.Logf("%d of %d descriptors are open", len(open), descriptors)
	p.wantReady(t)
	shell{t, nil}.want(0, "env", "put", "KEPT", "yes", "--address", p.client)
	for _, port := range []string{"client", "metrics", "debug", "peer"} {
		p.awaitLog(t, `msg="connection limit reached" port=`+port)
	}
}
