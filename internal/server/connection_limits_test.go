package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestDefaultMaxConnectionsFollowsTheDescriptorLimit(t *testing.T) {
	for descriptors, want := range map[int]int{32: 16, 200: 50, 1024: 768, 10240: 8960, 65536: 61440, 1 << 20: 1<<20 - 4096} {
		if got := defaultMaxConnections(descriptors); got != want {
			t.Errorf("%d descriptors: got %d connections, want %d", descriptors, got, want)
		}
	}
}

func TestMaxConnectionsHasAMinimum(t *testing.T) {
	for value, valid := range map[int]bool{-1: false, 0: true, minConnections - 1: false, minConnections: true} {
		cfg := Defaults()
		cfg.Expect, cfg.MaxConnections = 1, value
		if err := cfg.Check(); (err == nil) != valid {
			t.Errorf("%d: got %v, want valid: %v", value, err, valid)
		}
	}
}

const (
	pollPath = "/pawl.api.v1.TaskService/Poll"
	longPoll = `{"worker":"w","types":["t"],"timeoutMillis":60000}`
)

// sendOnNewConnection sends a GET request, or a POST request if there is a body. The connection stays open until
// the end of the test.
func sendOnNewConnection(t *testing.T, n *Node, path, body string) *bufio.Reader {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body)
	return bufio.NewReader(conn)
}

func wantResponse(t *testing.T, n *Node, path, body string, status int, text string) {
	t.Helper()
	res, err := http.ReadResponse(sendOnNewConnection(t, n, path, body), nil)
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	defer res.Body.Close()
	if got, _ := io.ReadAll(res.Body); res.StatusCode != status || !strings.Contains(string(got), text) {
		t.Fatalf("%s: got %s\n%s\nwant %d with %q", path, res.Status, got, status, text)
	}
}

func awaitPolls(t *testing.T, n *Node, want int) {
	t.Helper()
	testwait.Until(t, fmt.Sprint(want, " open polls"), func() bool {
		c := n.sched.Counts()
		return c.Streams-c.Own == want
	})
}

// pollWithEveryProtocol starts four long polls: over HTTP/1 and HTTP/2, with and without TLS. The channel receives
// the result of each.
func pollWithEveryProtocol(t *testing.T, ctx context.Context, n *Node, cfg Config) <-chan error {
	t.Helper()
	ca, err := os.ReadFile(filepath.Join(cfg.KeyDirectory, keyring.CAFile))
	if err != nil {
		t.Fatal(err)
	}
	roots, ended := x509.NewCertPool(), make(chan error, 4)
	roots.AppendCertsFromPEM(ca)
	for _, scheme := range []string{"http://", "https://"} {
		for _, http2 := range []bool{false, true} {
			client := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, Protocols: new(http.Protocols)}
			client.Protocols.SetHTTP1(!http2)
			client.Protocols.SetHTTP2(http2)
			client.Protocols.SetUnencryptedHTTP2(http2)
			req, err := http.NewRequestWithContext(ctx, http.MethodPost, scheme+n.Addr()+pollPath, strings.NewReader(longPoll))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Content-Type", "application/json")
			req.Header.Set("Authorization", "Bearer "+n.clusterKeys.Ring().RootToken(time.Now()))
			go func() {
				res, err := client.RoundTrip(req)
				if err == nil {
					err = errors.Join(errors.New(res.Status), res.Body.Close())
				}
				ended <- err
			}()
		}
	}
	return ended
}

func TestConnectionsWithoutATokenDoNotLockOutOrDisconnectClients(t *testing.T) {
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	cfg, root := secureConfig(t)
	cfg.MaxConnections = minConnections
	node := startNode(t, ctx, disk.Mem(), func(c *Config) { *c = cfg }).node
	testwait.Until(t, "readiness", func() bool { return Ready(ctx, node.Addr()) })
	polls := pollWithEveryProtocol(t, ctx, node, cfg)
	awaitPolls(t, node, cap(polls))

	for range 2 * minConnections {
		wantResponse(t, node, "/livez", "", http.StatusOK, "ok")
		wantResponse(t, node, "/metrics", "", http.StatusUnauthorized, "credential")
	}
	status, body := fetch(t, "https://"+node.Addr(), "/metrics", root...)
	for _, want := range []string{`pawl_port_connections{port="client"} 16`, `pawl_port_connections_limit{port="client"} 16`, `pawl_connections{kind="worker"} 4`} {
		if status != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("got status %d, want 200 and %s", status, want)
		}
	}
	if got := node.limits.client.Stats(); got.Unauthenticated < 3*minConnections || got.Idle+got.Refused > 0 {
		t.Errorf("got %+v, want only unauthenticated connections closed", got)
	}
	if len(polls) > 0 {
		t.Errorf("a poll ended with %v, want it to stay open", <-polls)
	}
}

func TestBusyConnectionsDoNotLockOutProbesReportsAndOperators(t *testing.T) {
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	const ordinary = 12 // The other four connections are spare.
	node := startNode(t, ctx, disk.Mem(), func(c *Config) { c.MaxConnections = minConnections }).node
	testwait.Until(t, "readiness", func() bool { return Ready(ctx, node.Addr()) })
	for range ordinary {
		sendOnNewConnection(t, node, pollPath, longPoll)
	}
	awaitPolls(t, node, ordinary)
	for range minConnections {
		wantResponse(t, node, pollPath, longPoll, http.StatusTooManyRequests, "max_connections")
	}
	wantResponse(t, node, "/api/metadata/workflow", "", http.StatusTooManyRequests, "max_connections")
	wantResponse(t, node, "/readyz", "", http.StatusOK, "ok")
	wantResponse(t, node, "/metrics", "", http.StatusOK, `pawl_port_drops_total{port="client",reason="busy"} 17`)
	wantResponse(t, node, "/pawl.api.v1.ClusterService/Status", "{}", http.StatusOK, "members")
	wantResponse(t, node, "/api/tasks", "{}", http.StatusBadRequest, "") // The empty report reaches its handler.
	awaitPolls(t, node, ordinary)
}
