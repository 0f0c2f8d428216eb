package e2e

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

var awaitSignal = pawl.NewFunction("await-signal", func(c *pawl.Context, _ int) (int, error) { return pawl.WaitFor[int](c, "go") })

// createNamespace creates a namespace, and returns a client for it.
func (s *site) createNamespace(name string, maxOpen uint64) *pawl.Client {
	s.t.Helper()
	c, err := s.Dial(pawl.WithNamespace(name))
	s.must(err)
	_, err = c.Namespaces().Create(s.ctx, &apiv1.CreateNamespaceRequest{Name: name, MaxOpen: maxOpen})
	s.must(err)
	return c
}

func runWorker(ctx context.Context, c *pawl.Client) error {
	w := pawl.NewWorker(c)
	w.Add(awaitSignal)
	return w.Run(ctx)
}

// startInSession returns the error of a start on a session stream.
func (s *site) startInSession(c *pawl.Client) error {
	session, err := c.Session(s.ctx)
	if err != nil {
		return err
	}
	defer session.Close(s.ctx) //nolint:errcheck // The start has the same error.
	pending, err := session.HandOver(s.ctx, "await-signal", 0, []byte(`{}`))
	if err == nil {
		_, err = pending.Started(s.ctx)
	}
	return err
}

func TestWorkersWithTheSameNamesGetOnlyTheWorkOfTheirNamespace(t *testing.T) {
	s := newSite(t, 1)
	s.opts = append(s.opts, pawl.WithName("twin"))
	clients := map[string]*pawl.Client{"default": s.Client, "red": s.createNamespace("red", 0), "blue": s.createNamespace("blue", 0)}
	var order *pawl.Function[int, []string]
	for name, c := range clients {
		step := pawl.NewStep("charge", func(ctx context.Context, _ int) ([]string, error) {
			attempt, _ := pawl.AttemptOf(ctx)
			return []string{name, attempt.IdempotencyKey}, nil
		})
		order = pawl.NewFunction("order", func(c *pawl.Context, _ int) ([]string, error) { return step.Must(c, 0), nil })
		s.serveWith(c, step, order)
	}
	keys := map[string]bool{}
	for name, c := range clients {
		e, err := order.Start(s.ctx, c, 0, pawl.WithKey("same"))
		s.must(err)
		got, err := e.Wait(s.ctx)
		s.must(err)
		if got[0] != name || keys[got[1]] {
			t.Errorf("got the worker and the key %q, want the worker %s and a key that is not in %v", got, name, keys)
		}
		keys[got[1]] = true
		s.must(e.Record(s.ctx, io.Discard))
		if _, err := s.Client.Executions().Get(s.ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID}); errors.Is(err, pawl.ErrNotFound) == (name == "default") {
			t.Errorf("reading an execution of %s in default: got %v", name, err)
		}
	}
}

func TestUnknownNamespaceFailsCallsAndStopsWorkers(t *testing.T) {
	s := newSite(t, 1)
	c, err := s.Dial(pawl.WithNamespace("absent"))
	s.must(err)
	_, err = awaitSignal.Start(s.ctx, c, 0)
	for _, err := range []error{err, s.startInSession(c), runWorker(s.ctx, c)} {
		if !errors.Is(err, pawl.ErrNoNamespace) || errors.Is(err, pawl.ErrUnknownOutcome) || !strings.Contains(err.Error(), "pawl namespace create absent") {
			t.Errorf("got %v, want a definite ErrNoNamespace with the server's message", err)
		}
	}
}

func TestDeletingANamespaceStopsItsWorkers(t *testing.T) {
	s := newSite(t, 1)
	w := pawl.NewWorker(s.createNamespace("temporary", 0))
	w.Add(pawl.NewStep("unused", func(context.Context, int) (int, error) { return 0, nil }))
	done := make(chan error, 1)
	go func() { done <- w.Run(s.ctx) }()
	s.untilWorkerConnects("temporary")
	_, err := s.Client.Namespaces().Delete(s.ctx, &apiv1.DeleteNamespaceRequest{Name: "temporary"})
	s.must(err)
	if err := <-done; !errors.Is(err, pawl.ErrNoNamespace) {
		t.Errorf("got %v, want ErrNoNamespace", err)
	}
}

func (s *site) untilWorkerConnects(namespace string) {
	c, err := s.Dial(pawl.WithNamespace(namespace))
	s.must(err)
	testwait.Until(s.t, "a worker", func() bool {
		list, err := c.Workers().List(s.ctx, &apiv1.ListWorkersRequest{})
		s.must(err)
		return len(list.Workers) > 0
	})
}

func TestQuotaRefusesAStartDefinitely(t *testing.T) {
	s := newSite(t, 1)
	c := s.createNamespace("small", 1)
	s.serveWith(c, awaitSignal)
	_, err := awaitSignal.Start(s.ctx, c, 0)
	s.must(err)
	_, err = awaitSignal.Start(s.ctx, c, 0)
	for _, err := range []error{err, s.startInSession(c)} {
		if !errors.Is(err, pawl.ErrQuotaExceeded) || errors.Is(err, pawl.ErrUnknownOutcome) {
			t.Errorf("got %v, want a definite ErrQuotaExceeded", err)
		}
	}
}

func TestAdviceInAStallReasonKeepsTheNamespace(t *testing.T) {
	s := newSite(t, 1)
	c := s.createNamespace("red", 0)
	broken := pawl.NewFunction("broken", func(*pawl.Context, int) (int, error) { panic("read `pawl execution why`") })
	s.serveWith(c, broken)
	e, err := broken.Start(s.ctx, c, 0)
	s.must(err)
	wantStall(s, e, "`pawl execution why --namespace red`")
}

// oldServer is a proxy that ignores the namespace, as a server of version 0.5.0 does.
type oldServer struct {
	*httptest.Server
	node    atomic.Pointer[string]
	current atomic.Bool // It passes the header and the feature on.
	calls   sync.Map    // the last elements of the paths
}

func newOldServer(t *testing.T, node string) *oldServer {
	old := new(oldServer)
	old.node.Store(&node)
	upstream := &http.Transport{DisableKeepAlives: true}
	old.Server = httptest.NewServer(&httputil.ReverseProxy{
		Transport: upstream, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: *old.node.Load()})
			r.Out.Header.Set("Accept-Encoding", "identity")
			if !old.current.Load() {
				old.calls.Store(path.Base(r.In.URL.Path), true)
				r.Out.Header.Del("Pawl-Namespace")
			}
		},
		ModifyResponse: old.removeFeature,
	})
	t.Cleanup(old.Close)
	return old
}

func (old *oldServer) removeFeature(resp *http.Response) error {
	resp.Header.Set("Pawl-Development", "true")
	if old.current.Load() || path.Base(resp.Request.URL.Path) != "Features" || resp.StatusCode != http.StatusOK {
		return nil
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	var list apiv1.ListFeaturesResponse
	if err := proto.Unmarshal(body, &list); err != nil {
		return err
	}
	list.Features = slices.DeleteFunc(list.Features, func(name string) bool { return name == "namespaces" })
	body, err := proto.Marshal(&list)
	resp.Body, resp.ContentLength = io.NopCloser(bytes.NewReader(body)), -1
	resp.Header.Del("Content-Length")
	return err
}

func (old *oldServer) options(namespace string) []pawl.Option {
	return []pawl.Option{pawl.WithAddresses(old.URL), pawl.WithDiscovery(false), pawl.WithNamespace(namespace), pawl.WithLogger(slog.New(slog.DiscardHandler))}
}

func (old *oldServer) received() (names []string) {
	for name := range old.calls.Range {
		names = append(names, name.(string))
	}
	return slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool { return name == "*" }) // the HTTP/2 preface
}

func wantUnsupported(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "0.6.0") {
		t.Errorf("got %v, want errors.ErrUnsupported with the required version", err)
	}
}

func TestServerThatIgnoresTheNamespaceReceivesNoScopedRequest(t *testing.T) {
	s := newSite(t, 1)
	old := newOldServer(t, s.Address(0))
	c, err := pawl.Dial(s.ctx, old.options("red")...)
	s.must(err)
	defer c.Close()
	rest, err := pawl.NewHTTPClient(old.options("red")...)
	s.must(err)
	var calls sync.WaitGroup
	calls.Go(func() { wantUnsupported(t, runWorker(s.ctx, c)) })
	calls.Go(func() { wantUnsupported(t, s.startInSession(c)) })
	calls.Go(func() { wantUnsupported(t, post(s.ctx, rest, old.URL+"/api/workflow/await-signal")) })
	_, err = awaitSignal.Start(s.ctx, c, 0)
	wantUnsupported(t, err)
	calls.Wait()
	if got, want := old.received(), []string{"Features", "Status"}; !slices.Equal(got, want) {
		t.Errorf("the server received %q, want %q", got, want)
	}
}

func post(ctx context.Context, client *http.Client, address string) error {
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, address, strings.NewReader(`{}`))
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	if resp.Body.Close(); resp.Header.Get("Pawl-Namespace") != "red" {
		return errors.New("the response does not have the namespace red: " + resp.Status)
	}
	return nil
}

func TestNamespaceIsConfirmedAgainAfterADevelopmentServerRestarts(t *testing.T) {
	s := newSite(t, 1)
	s.createNamespace("red", 0)
	old := newOldServer(t, s.Address(0))
	old.current.Store(true)
	c, err := pawl.Dial(s.ctx, old.options("red")...)
	s.must(err)
	defer c.Close()
	_, err = c.Queues().List(s.ctx, &apiv1.ListQueuesRequest{})
	s.must(err)
	rest, err := pawl.NewHTTPClient(old.options("red")...)
	s.must(err)
	s.must(post(s.ctx, rest, old.URL+"/api/workflow/await-signal"))

	old.node.Store(new(sdktest.Start(t, 1).Address(0)))
	old.current.Store(false)
	_, err = c.Queues().List(s.ctx, &apiv1.ListQueuesRequest{})
	wantUnsupported(t, err)
}

func TestDefaultNamespaceNeedsNoFeatureCheck(t *testing.T) {
	s := newSite(t, 1)
	for _, name := range []string{"", "default"} {
		old := newOldServer(t, s.Address(0))
		c, err := pawl.Dial(s.ctx, old.options(name)...)
		s.must(err)
		_, err = c.Queues().List(s.ctx, &apiv1.ListQueuesRequest{})
		s.must(err)
		c.Close()
		if got, want := old.received(), []string{"List", "Status"}; !slices.Equal(got, want) {
			t.Errorf("namespace %q: the server received %q, want %q", name, got, want)
		}
	}
}

func TestOptionAndTestKitOverrideTheNamespaceOfTheEnvironment(t *testing.T) {
	t.Setenv("PAWL_NAMESPACE", "red")
	cluster := sdktest.Start(t, 1)
	if got := cluster.Client.Namespace(); got != "" {
		t.Errorf("the test kit has the namespace %q, want none", got)
	}
	for want, opts := range map[string][]pawl.Option{"red": nil, "blue": {pawl.WithNamespace("blue")}, "": {pawl.WithNamespace("")}} {
		c, err := pawl.Dial(t.Context(), append(opts, pawl.WithAddresses(cluster.Address(0)))...)
		if err != nil {
			t.Fatal(err)
		}
		if c.Close(); c.Namespace() != want {
			t.Errorf("got the namespace %q, want %q", c.Namespace(), want)
		}
	}
	for _, name := range []string{"Red", "-a", "a-", "a/b", "a\n", strings.Repeat("a", 64)} {
		t.Setenv("PAWL_NAMESPACE", name)
		if _, err := pawl.Dial(t.Context(), pawl.WithAddresses(cluster.Address(0))); err == nil || !strings.Contains(err.Error(), "PAWL_NAMESPACE") {
			t.Errorf("%q: got %v, want an error that names the variable", name, err)
		}
	}
}
