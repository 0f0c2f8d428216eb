package sdktest_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// rawWorker is a worker stream to one node that renews no lease by itself.
type rawWorker struct {
	t      *testing.T
	stream *connect.BidiStreamForClientSimple[apiv1.WorkRequest, apiv1.WorkResponse]
	kill   func()
}

func connectWorker(t *testing.T, client *http.Client, url string, hello *apiv1.Hello) *rawWorker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	stream, err := apistub.NewWorkerServiceClient(client, url).Work(ctx)
	if err != nil {
		t.Fatal(err)
	}
	w := &rawWorker{t: t, stream: stream, kill: func() { cancel(); _ = stream.CloseRequest(); _ = stream.CloseResponse() }}
	t.Cleanup(w.kill)
	w.send(&apiv1.WorkRequest{Hello: hello, Credit: 8})
	return w
}

func plainHTTP2(t *testing.T) *http.Client {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// tokenTransport sends a token over HTTP/2, which streams need.
type tokenTransport struct {
	*http.Transport
	token string
}

func (x tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+x.token)
	return x.Transport.RoundTrip(r)
}

func secureHTTP2(t *testing.T, c *sdktest.Cluster, token string) *http.Client {
	t.Helper()
	ca, err := os.ReadFile(c.CAFile())
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(ca) {
		t.Fatalf("read the CA: %v", err)
	}
	transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: tokenTransport{transport, token}}
}

func (w *rawWorker) send(m *apiv1.WorkRequest) {
	w.t.Helper()
	if err := w.stream.Send(m); err != nil {
		w.t.Fatal(err)
	}
}

func (w *rawWorker) receive() *apiv1.WorkResponse {
	w.t.Helper()
	m, err := w.stream.Receive()
	if err != nil {
		w.t.Fatal(err)
	}
	return m
}

func (w *rawWorker) task() *apiv1.LeasedTask {
	w.t.Helper()
	for {
		if tasks := w.receive().Tasks; len(tasks) > 0 {
			return tasks[0]
		}
	}
}

// renew sends the renewals in one message, and returns their results in order.
func (w *rawWorker) renew(tasks ...*apiv1.LeasedTask) []*apiv1.ReportResult {
	w.t.Helper()
	var reports []*apiv1.Report
	for i, task := range tasks {
		reports = append(reports, &apiv1.Report{Call: uint64(i), TaskId: task.TaskId, Lease: task.Lease, What: &apiv1.Report_Extend{Extend: &apiv1.ExtendReport{}}})
	}
	w.send(&apiv1.WorkRequest{Reports: reports})
	results := make([]*apiv1.ReportResult, len(tasks))
	for left := len(tasks); left > 0; {
		for _, r := range w.receive().Results {
			results[r.Call] = r
			left--
		}
	}
	return results
}

func errorCodes(results []*apiv1.ReportResult) string {
	var codes []string
	for _, r := range results {
		codes = append(codes, r.GetError().GetCode())
	}
	return strings.Join(codes, ",")
}

func TestTaskOfAKilledWorkerIsRetriedWithinSeconds(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := sdktest.Start(t, 3, simple("pay", "charge"))
	follower := c.URL((c.Leader() + 1) % 3)
	killed := connectWorker(t, plainHTTP2(t), follower, &apiv1.Hello{Worker: "killed", Queues: []string{"charge"}, LeaseMillis: 1000})
	e := start(t, c, "pay")
	first := killed.task()
	killed.kill()

	// The stream's deadline is far below the default response timeout and the default retry delay.
	second := connectWorker(t, plainHTTP2(t), follower, &apiv1.Hello{Worker: "next", Queues: []string{"charge"}}).task()
	if first.ResponseMillis != 1000 || second.ResponseMillis != 3_600_000 || second.Retry != 1 {
		t.Errorf("got %v and then %v, want a short lease and then a retry with a normal lease", first, second)
	}
	if first.IdempotencyKey == "" || second.IdempotencyKey != first.IdempotencyKey {
		t.Errorf("got the keys %q and %q, want one key", first.IdempotencyKey, second.IdempotencyKey)
	}
	if got := c.Story(e.ID); !strings.Contains(got, `worker "killed" was lost`) {
		t.Errorf("got\n%s\nwant the lost worker as the reason", got)
	}
	lost := 0.0
	for node := range 3 {
		res, err := http.Get(c.URL(node) + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		metrics, err := meter.Read(res.Body)
		if res.Body.Close(); err != nil {
			t.Fatal(err)
		}
		lost += metrics.Value(meter.Lost)
	}
	if lost != 1 {
		t.Errorf("%s: got %v, want 1", meter.Lost.Name, lost)
	}
}

func TestShortLeaseSurvivesAFailover(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := sdktest.Start(t, 3, simple("pay", "charge"))
	leader := c.Leader()
	w := connectWorker(t, plainHTTP2(t), c.URL((leader+1)%3), &apiv1.Hello{Worker: "w", Queues: []string{"charge"}, LeaseMillis: 1000})
	start(t, c, "pay")
	task := w.task()
	c.Kill(leader)
	c.Leader()
	c.Advance(time.Millisecond) // waits until the new leader accepts writes
	if got := errorCodes(w.renew(task)); got != "" {
		t.Errorf("got %s, want a renewed lease", got)
	}
}

func TestAdvanceExpiresOnlyTheShortLeasesOfDeadWorkers(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := sdktest.Start(t, 1, simple("pay", "charge"))
	w := connectWorker(t, plainHTTP2(t), c.URL(0), &apiv1.Hello{Worker: "w", Queues: []string{"charge"}, LeaseMillis: 15_000})
	e := start(t, c, "pay")
	w.task()
	wantTimeouts := func(n int) {
		t.Helper()
		if got := c.Story(e.ID); strings.Count(got, "TIMED_OUT") != n {
			t.Fatalf("got\n%s\nwant %d timeouts", got, n)
		}
	}
	c.Advance(59 * time.Minute)
	wantTimeouts(0)
	c.Advance(3 * time.Minute) // the default response timeout and the retry delay
	wantTimeouts(1)
	w.task()
	w.kill()
	c.Advance(16 * time.Second)
	wantTimeouts(2)
}

func TestRenewalsOfOneMessageHaveTheirOwnResults(t *testing.T) {
	t.Parallel()
	c := sdktest.StartSecure(t, 3, simple("pay", "charge"), simple("post", "ship"))
	follower := c.URL((c.Leader() + 1) % 3)
	w := connectWorker(t, secureHTTP2(t, c, c.Token("charger", "worker", "charge")), follower, &apiv1.Hello{Worker: "w", Queues: []string{"charge"}})
	other := connectWorker(t, secureHTTP2(t, c, c.RootToken()), follower, &apiv1.Hello{Worker: "other", Queues: []string{"ship"}})
	start(t, c, "pay")
	start(t, c, "post")
	own, foreign := w.task(), other.task()
	stale := &apiv1.LeasedTask{TaskId: own.TaskId, Lease: own.Lease - 1}

	results := w.renew(own, stale, &apiv1.LeasedTask{TaskId: own.TaskId}, own)
	if got, want := errorCodes(results), ",stale_lease,malformed,"; got != want || results[0].Position != results[3].Position {
		t.Errorf("got %v, want the codes %q and one commit", results, want)
	}
	if got, want := errorCodes(w.renew(stale, foreign, own)), "stale_lease,permission_denied,"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBlockedHandlerKeepsItsLeaseThroughAFailoverAndASkip(t *testing.T) {
	t.Parallel()
	c := sdktest.Start(t, 3, simple("pay", "charge"))
	begun, finish := make(chan struct{}, 1), make(chan struct{})
	w := pawl.NewWorker(c.Client)
	pawl.Handle(w, "charge", func(context.Context, *pawl.Task[values]) (values, error) {
		begun <- struct{}{}
		<-finish
		return values{}, nil
	})
	c.Work(w)
	e := start(t, c, "pay")
	<-begun
	c.Kill(c.Leader())
	c.Advance(30 * time.Minute)
	close(finish)
	if err := ends(t, e); err != nil {
		t.Error(err)
	}
	same(t, c.Story(e.ID), `
		pay version 1: COMPLETED
		  charge charge attempt 1: COMPLETED
		`)
}

// The default response timeout is an hour, so the execution completes only if each short lease expires.
func TestSuccessiveWorkerLossesAreEachNoticed(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	const lease = time.Second
	c := sdktest.Start(t, 3, `{"name":"charge","retryCount":3,"retryDelaySeconds":0}`, simple("pay", "charge"))
	node := (c.Leader() + 1) % 3
	e := start(t, c, "pay")
	workers := []string{"first", "successor", "on the killed node"}
	for i, name := range workers {
		w := connectWorker(t, plainHTTP2(t), c.URL(node), &apiv1.Hello{Worker: name, Queues: []string{"charge"}, LeaseMillis: lease.Milliseconds()})
		task := w.task()
		// The lease of the attempt expires one lease time after its last update.
		res, err := c.Client.Tasks().Get(t.Context(), &apiv1.GetTaskRequest{TaskId: task.TaskId})
		if err != nil {
			t.Fatal(err)
		}
		if due := res.Task.Due; int(task.Retry) != i || due != nil && due.AsTime().Sub(res.Task.Started.AsTime()) > 15*time.Second {
			t.Errorf("got %v, want attempt %d with a deadline within 15 s of its lease", res.Task, i+1)
		}
		if i == len(workers)-1 {
			c.Kill(node)
		}
		w.kill()
	}

	last := pawl.NewWorker(c.Client)
	pawl.Handle(last, "charge", func(context.Context, *pawl.Task[values]) (values, error) { return values{}, nil })
	c.Work(last)
	if err := ends(t, e); err != nil {
		t.Fatal(err)
	}
	story := c.Story(e.ID)
	for _, name := range workers {
		if want := fmt.Sprintf("worker %q was lost", name); strings.Count(story, want) != 1 {
			t.Errorf("got\n%s\nwant one attempt with the reason %s", story, want)
		}
	}
}
