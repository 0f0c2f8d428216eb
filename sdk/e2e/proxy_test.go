package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

const (
	// A lease of this type expires after two seconds unless the worker renews it.
	leasedType     = `{"name":"leased","retryCount":0,"responseTimeoutSeconds":2}`
	leasedWorkflow = `{"name":"leased","version":1,"outputParameters":{"n":"${a.output.n}"},
		"tasks":[{"name":"leased","taskReferenceName":"a","inputParameters":{"n":"${workflow.input.n}"}}]}`
)

var leased = pawl.Definition[paint, paint]{Name: "leased"}

// The input of a leased workflow selects the behaviour of its worker.
const (
	outlastLease = iota + 1
	snoozeOnce
	failTerminally
	succeed
)

func TestClientWorksBehindAnHTTP1Proxy(t *testing.T) {
	for _, name := range []string{"plain", "TLS", "TLS and HTTP2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := sdktest.Start(t, 1, leasedType, leasedWorkflow)
			forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: cluster.Address(0)})
			forward.ErrorLog = log.New(io.Discard, "", 0)
			upstream := new(http.Transport)
			defer upstream.CloseIdleConnections()
			forward.Transport = upstream
			proxy := httptest.NewUnstartedServer(forward)
			proxy.Config.ErrorLog = forward.ErrorLog
			defer proxy.Close()
			roots := x509.NewCertPool()
			if proxy.EnableHTTP2 = name == "TLS and HTTP2"; name == "plain" {
				proxy.Start()
			} else {
				proxy.StartTLS()
				roots.AddCert(proxy.Certificate())
			}
			checkClient(t, proxy.URL, roots)
		})
	}
}

func TestTokenWorksBehindAnHTTP1Proxy(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	cluster := sdktest.StartSecure(t, 1, leasedType, leasedWorkflow)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: cluster.Address(0)})
	forward.Transport, forward.ErrorLog = cluster.HTTPClient("").Transport, log.New(io.Discard, "", 0)
	proxy := httptest.NewUnstartedServer(forward)
	proxy.Config.ErrorLog = forward.ErrorLog
	proxy.StartTLS()
	defer proxy.Close()
	roots := x509.NewCertPool() // It lacks the cluster's CA, so the discovered node is unusable.
	roots.AddCert(proxy.Certificate())
	checkClient(t, proxy.URL, roots, pawl.WithToken(cluster.Token("program", "admin")))
}

// checkClient uses every kind of call through a proxy, with address discovery on. Behind a plain
// proxy, the node's own port is closed. Behind a TLS proxy it is open, but does not speak TLS.
func checkClient(t *testing.T, address string, roots *x509.CertPool, opts ...pawl.Option) {
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
	defer cancel()
	c, err := pawl.Dial(ctx, append(opts, pawl.WithAddresses(address), pawl.WithTLS(&tls.Config{RootCAs: roots}), pawl.WithLogger(slog.New(slog.DiscardHandler)),
		pawl.WithDialer(func(ctx context.Context, network, to string) (net.Conn, error) {
			if strings.HasPrefix(address, "http://") && "http://"+to != address {
				return nil, errors.New("closed by a firewall")
			}
			return new(net.Dialer).DialContext(ctx, network, to)
		}))...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Cluster().CreateToken(ctx, &apiv1.CreateTokenRequest{}); err != nil {
		t.Errorf("create a token: %v", err)
	}
	backup, err := c.Cluster().Backup(ctx, &apiv1.BackupRequest{})
	if err != nil {
		t.Fatal(err)
	}
	size := 0
	for backup.Receive() {
		size += len(backup.Msg().Data)
	}
	if err := errors.Join(backup.Err(), backup.Close()); err != nil || size == 0 {
		t.Errorf("backup: got %d bytes, %v", size, err)
	}
	slow, err := leased.Start(ctx, c, paint{N: outlastLease})
	if err != nil {
		t.Fatal(err)
	}
	watch(ctx, t, slow).until(pawl.StateChange, "a", "SCHEDULED") // a proxy that buffers would hold this back
	stop := runLeasedWorker(ctx, t, c)
	defer stop()
	checkSession(ctx, t, c)
	if got, err := slow.Wait(ctx); err != nil || got.N != outlastLease {
		t.Errorf("task that outlasts its response timeout: got %v, %v", got, err)
	}
}

func runLeasedWorker(ctx context.Context, t *testing.T, c *pawl.Client) (stop func()) {
	var snoozed atomic.Bool
	var slowRuns atomic.Int32
	w := pawl.NewWorker(c)
	pawl.Handle(w, "leased", func(ctx context.Context, task *pawl.Task[paint]) (paint, error) {
		switch n := task.Input.N; {
		case n == outlastLease:
			slowRuns.Add(1)
			select {
			case <-time.After(3 * time.Second):
			case <-ctx.Done():
				return paint{}, context.Cause(ctx)
			}
		case n == snoozeOnce && !snoozed.Swap(true):
			return paint{}, pawl.Snooze(0)
		case n == failTerminally:
			return paint{}, pawl.Terminal(errors.New("no paint"))
		}
		return task.Input, nil
	})
	ctx, cancel := context.WithCancel(ctx)
	stopped := make(chan error, 1)
	go func() { stopped <- w.Run(ctx) }()
	return func() {
		cancel()
		if err := <-stopped; err != nil || slowRuns.Load() != 1 {
			t.Errorf("worker: got %v and %d runs of the slow task, want nil and 1", err, slowRuns.Load())
		}
	}
}

func checkSession(ctx context.Context, t *testing.T, c *pawl.Client) {
	session, err := c.Session(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for n, want := range map[int]string{snoozeOnce: `COMPLETED {"n":2}`, failTerminally: "no paint", succeed: `COMPLETED {"n":4}`} {
		p, err := session.Start(ctx, "leased", 0, fmt.Appendf(nil, `{"n":%d}`, n))
		if err != nil {
			t.Fatal(err)
		}
		end, err := p.Ended(ctx)
		if got := fmt.Sprintf("%s %s %s", end.Status, end.Output, end.Reason); err != nil || !strings.Contains(got, want) {
			t.Errorf("input %d: got %s, %v, want %s", n, got, err, want)
		}
	}
	if p, err := session.Start(ctx, "unknown", 0, nil); err != nil {
		t.Error(err)
	} else if _, err := p.Started(ctx); !errors.Is(err, pawl.ErrNotFound) {
		t.Errorf("unknown workflow: got %v, want ErrNotFound", err)
	}
	if err := session.Close(ctx); err != nil {
		t.Errorf("close the session: %v", err)
	}
}
