package builtin

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// cabinet is a State that does not change while a test looks at it.
type cabinet struct{ view fsm.View }

func (c cabinet) AtLeast(context.Context, fsm.Position) (fsm.View, error) { return c.view, nil }
func (c cabinet) Open(_, sealed string) (string, error)                   { return sealed, nil }

func (c cabinet) Stale() (fsm.View, time.Duration) { return c.view, 0 }

// furnish makes a cabinet by commands that all have to succeed.
func furnish(t *testing.T, bodies ...fsm.Body) cabinet {
	t.Helper()
	s := fsm.NewMachine(0)
	for i, b := range bodies {
		r := s.Apply(uint64(i)+1, &fsm.Entry{Commands: []*fsm.Command{{Body: b}}})
		if rej := r.Results[0].Rejection; rej != nil {
			t.Fatalf("%+v: %v", b, rej)
		}
	}
	return cabinet{s.View()}
}

func integration(document string) fsm.Body { return &fsm.PutIntegration{Source: []byte(document)} }

// does has a step of a type done.
func does(t *testing.T, k Kind, typ fsm.Queue, input string) fsm.Body {
	t.Helper()
	answer, done := k.Do(t.Context(), fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: 3}, Lease: 7, Queue: typ, Input: []byte(input)})
	if !done {
		t.Fatalf("%s %s has no answer", typ, input)
	}
	if err := fsm.Validate(&fsm.Command{Body: answer}); err != nil {
		t.Errorf("%s %s: the answer is not taken: %v", typ, input, err)
	}
	return answer
}

// wantDone demands an output with certain parts, none of which is empty.
func wantDone(t *testing.T, b fsm.Body, parts ...string) {
	t.Helper()
	c, ok := b.(*fsm.CompleteTask)
	if !ok {
		t.Errorf("got %+v, want the task completed", b)
		return
	}
	for _, p := range parts {
		if !strings.Contains(string(c.Output), p) {
			t.Errorf("got %s, want %s in it", c.Output, p)
		}
	}
}

// wantFailed demands a failure that is final or not.
func wantFailed(t *testing.T, b fsm.Body, final bool, reason string) {
	t.Helper()
	f, ok := b.(*fsm.FailTask)
	if !ok || f.Terminal != final || !strings.Contains(f.Reason, reason) {
		t.Errorf("got %+v, want a failure because %q, final %v", b, reason, final)
	}
}

func TestStepsOfAnIntegrationNameOneOfItsType(t *testing.T) {
	c := furnish(t,
		integration(`{"name":"off","type":"llm","enabled":false,"configuration":{"url":"http://127.0.0.1:1"}}`),
		integration(`{"name":"private","type":"llm","configuration":{"url":"http://[::1]:1/v1?key=s3cret","model":"m"}}`),
		integration(`{"name":"lost","type":"llm","configuration":{"url":"http://127.0.0.1:1","model":"m"}}`),
		integration(`{"name":"odd","type":"llm","configuration":{"url":"${workflow.secrets.none}","model":"m"}}`),
		integration(`{"name":"tools","type":"mcp","configuration":{"url":"http://127.0.0.1:1"}}`))
	k := Models(loopback(t), newPool(t, 0), c)
	for name, x := range map[string]struct {
		final  bool
		reason string
	}{
		"":        {true, "llmProvider: is required: the name of an integration of type llm"},
		"nobody":  {true, `llmProvider: there is no integration "nobody"`},
		"tools":   {true, `llmProvider: integration "tools" is of type mcp, not llm`},
		"off":     {true, `llmProvider: integration "off" is disabled`},
		"odd":     {true, "integration odd: the integration's url must start with http"},
		"private": {true, "integration private: dial tcp [::1]:1: address ::1 is not allowed (loopback)"},
		"lost":    {false, "integration lost: dial tcp 127.0.0.1:1: connect: connection refused"},
	} {
		b := does(t, k, "LLM_CHAT_COMPLETE", `{"llmProvider":"`+name+`","messages":[{"role":"user","message":"hi"}]}`)
		wantFailed(t, b, x.final, x.reason)
	}
}

func TestRetryAfterIsSecondsOrADate(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Duration{
		"": 0, "soon": 0, "0": 0, "-5": 0, "7": 7 * time.Second, "0.3": time.Second, "1e99": 0, "NaN": 0,
		"Fri, 01 May 2026 12:00:30 GMT": 30 * time.Second, "Fri, 01 May 2026 11:00:00 GMT": 0,
	} {
		if got := retryAfter(http.Header{"Retry-After": {text}}, now); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestAKindIsParkedOnlyWhileItIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := desk{leases: make(chan fsm.Leased)}
		var open atomic.Bool
		release := make(chan struct{})
		k := Kind{Queues: []fsm.Queue{"q"}, Room: 1, Open: open.Load, Failure: failTask,
			Do: func(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
				select {
				case <-release:
				case <-ctx.Done():
				}
				return &fsm.CompleteTask{Task: l.Task, Lease: l.Lease}, ctx.Err() == nil
			}}
		w := NewWorkers("me", &d, &d, slog.New(slog.DiscardHandler), k)
		stop := make(chan struct{})
		go w.Run(t.Context(), stop)
		takes := func(serial uint32) bool {
			time.Sleep(2 * openPause)
			select {
			case d.leases <- fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: serial}, Lease: 1}:
				return true
			case <-time.After(time.Second):
				return false
			}
		}
		if takes(1) {
			t.Error("a task was taken before the kind was open")
		}
		open.Store(true)
		if !takes(2) {
			t.Error("no task was taken when the kind was open")
		}
		open.Store(false)
		if takes(3) {
			t.Error("a task was taken when the kind was no longer open")
		}
		close(release)
		synctest.Wait()
		if !d.look(func() bool { return len(d.order) == 2 && len(d.returned) == 0 })() {
			t.Errorf("got %v, want the task that was taken finished", d.order)
		}
		close(stop)
		synctest.Wait()
	})
}
