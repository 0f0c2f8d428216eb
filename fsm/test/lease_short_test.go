package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// startPayment starts an execution of one step with the given settings of its task type.
func startPayment(w *twin, settings string) types.ExecID {
	w.t.Helper()
	w.taskType(`{"name":"pay"` + settings + `}`)
	w.define(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)
	return w.start("bill", `{}`)
}

func (w *twin) pollShort(q command.Queue, r command.LeaseRequest) command.Leased {
	w.t.Helper()
	w.slot++
	offer := command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: w.slot}, Queue: q, Worker: "w", Lease: r}
	out := w.apply(&command.Entry{Work: command.MaxWork, Offers: []command.Offer{offer}})
	if len(out.Grants) != 1 {
		w.t.Fatalf("nothing to lease in %s", q)
	}
	return out.Grants[0]
}

// wantExpiryAfter checks that a lease holds for exactly d, and returns the reason of its timeout.
func (w *twin) wantExpiryAfter(l command.Leased, d types.Millis) string {
	w.t.Helper()
	w.tick(d - 1)
	if got, _ := view.Snapshot(w.a).Task(l.Task); got.Status != types.TaskStatusInProgress {
		w.t.Fatalf("got %s after %d ms, want IN_PROGRESS", got.Status, d-1)
	}
	w.tick(1)
	got, _ := view.Snapshot(w.a).Task(l.Task)
	if got.Status != types.TaskStatusTimedOut {
		w.t.Fatalf("got %s after %d ms, want TIMED_OUT", got.Status, d)
	}
	return got.Reason
}

var defaultLease = command.LeaseRequest{Millis: 15_000}

func TestShortLeaseAppliesOnlyWhereItIsAllowed(t *testing.T) {
	for name, c := range map[string]struct {
		settings string
		request  command.LeaseRequest
		want     types.Millis
		reason   string
	}{
		"no request":           {``, command.LeaseRequest{}, 3_600_000, "responseTimeout"},
		"default timeout":      {``, defaultLease, 15_000, `worker "w" was lost: it did not renew its lease within 15 s`},
		"explicit timeout":     {`,"responseTimeoutSeconds":3600`, defaultLease, 3_600_000, "responseTimeout"},
		"override":             {`,"responseTimeoutSeconds":60`, command.LeaseRequest{Millis: 2_000, Overrides: true}, 2_000, "was lost"},
		"never a longer lease": {`,"responseTimeoutSeconds":5`, command.LeaseRequest{Millis: 9_000, Overrides: true}, 5_000, "responseTimeout"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwin(t)
			id := startPayment(w, c.settings)
			l := w.pollShort("pay", c.request)
			if l.ResponseMillis != c.want {
				t.Errorf("got a response time of %d ms, want %d", l.ResponseMillis, c.want)
			}
			if reason := w.wantExpiryAfter(l, c.want); !strings.Contains(reason, c.reason) {
				t.Errorf("got the reason %q, want %q", reason, c.reason)
			}
			w.wantTable(id, "1 pay TIMED_OUT", "2 pay SCHEDULED retry=1")
		})
	}
}

func TestRenewalRestartsAShortLease(t *testing.T) {
	w := newTwin(t)
	startPayment(w, ``)
	l := w.pollShort("pay", defaultLease)
	w.tick(14_000)
	w.must(&command.ExtendLeases{Items: []command.Extension{{Task: l.Task, Lease: l.Lease}}})
	w.wantExpiryAfter(l, 15_000)
}

func TestShortLeaseEndsWithItsGrant(t *testing.T) {
	w := newTwin(t)
	startPayment(w, ``)
	l := w.pollShort("pay", defaultLease)
	w.must(&command.ReturnLease{Task: l.Task, Lease: l.Lease})
	w.wantExpiryAfter(w.mustPoll("pay"), 3_600_000)
}

func TestRetryAfterALostWorkerSkipsItsDelayOnce(t *testing.T) {
	w := newTwin(t)
	startPayment(w, `,"retryCount":9,"backoffJitterMs":1000`)
	lose := func() { w.wantExpiryAfter(w.pollShort("pay", defaultLease), 15_000) }
	wantDelay := func() {
		t.Helper()
		w.tick(59_999)
		if l, ok := w.poll("pay"); ok {
			t.Fatalf("got attempt %d before its delay ended", l.Retry+1)
		}
		w.tick(1_001)
	}
	lose()
	lose() // pollShort fails if the retry is delayed
	wantDelay()
	l := w.mustPoll("pay")
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease})
	wantDelay()
	lose()
	w.mustPoll("pay")
}

func TestLostWorkerUsesUpAnAttempt(t *testing.T) {
	w := newTwin(t)
	id := startPayment(w, `,"retryCount":0`)
	w.wantExpiryAfter(w.pollShort("pay", defaultLease), 15_000)
	w.wantTable(id, "1 pay TIMED_OUT")
	if got := w.execution(id).Status; got != types.TimedOut {
		t.Errorf("got %s, want TIMED_OUT", got)
	}
}

func TestElectionDoesNotExpireShortLeases(t *testing.T) {
	for gap, want := range map[types.Millis]types.Millis{900: command.MinGrace, 2_000: command.MinGrace, 20_000: 20_000} {
		w := newTwin(t)
		startPayment(w, ``)
		l := w.pollShort("pay", command.LeaseRequest{Millis: dispatch.MinShortLease})
		w.now += 300 + gap
		w.must(&command.BeginTerm{Node: testNode, Boot: 1, Gap: gap})
		w.wantExpiryAfter(l, want)
	}
}

func TestSkippedTimeCountsOnlyAgainstTheResponseTimeout(t *testing.T) {
	for skip, want := range map[types.Millis]types.Millis{600_000: 615_000, 7_200_000: 3_600_000} {
		w := newTwin(t)
		startPayment(w, ``)
		l := w.pollShort("pay", defaultLease)
		until := w.now + skip
		w.must(&command.ExtendLeases{Items: []command.Extension{{Task: l.Task, Lease: l.Lease}}, SkipUntil: until})
		if left := slices.Collect(view.Snapshot(w.a).ShortLeases(until)); len(left) != 0 {
			t.Errorf("got %v, want no lease that still needs postponing", left)
		}
		w.wantExpiryAfter(l, want)
	}
}

func TestEachRenewalOfACommandHasItsOwnResult(t *testing.T) {
	w := newTwin(t)
	id := startPayment(w, ``)
	l := w.mustPoll("pay")
	res := w.must(&command.ExtendLeases{Items: []command.Extension{{Task: l.Task, Lease: l.Lease + 1}, {Task: l.Task, Lease: l.Lease}, {Task: types.TaskID{Exec: id, Serial: 9}, Lease: l.Lease}}})
	if got := res.Items; len(got) != 3 || got[0].Rejection.Code != command.StaleLease || got[1].Rejection != nil || got[2].Rejection.Code != command.NotFound {
		t.Errorf("got %+v, want a stale lease, a success and an unknown task", got)
	}
}

func TestWhyShowsTheExpiryOfAShortLease(t *testing.T) {
	w := newTwin(t)
	id := startPayment(w, ``)
	w.pollShort("pay", defaultLease)
	reasons := view.Snapshot(w.a).Explain(types.TaskID{Exec: id, Serial: 1})
	const want = "Without a heartbeat from that worker, the lease expires in 15 s."
	if !slices.ContainsFunc(reasons, func(r explain.Reason) bool { return strings.HasSuffix(r.Text, want) && r.Until == w.now+15_000 }) {
		t.Errorf("got %+v, want %q", reasons, want)
	}
}
