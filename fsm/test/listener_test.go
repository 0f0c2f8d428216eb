package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// heard lists what a sink is to be told.
func heard(v view.View, sink string) (out []string) {
	for n := range v.Notices(sink) {
		text := fmt.Sprintf("%s %s", n.Event, n.Status)
		if !n.Task.Exec.IsZero() {
			text = fmt.Sprintf("%d %s %s", n.Task.Serial, n.Event, n.Payload)
		}
		out = append(out, text)
	}
	return out
}

func expectHeard(t *testing.T, v view.View, sink string, want ...string) {
	t.Helper()
	if got := heard(v, sink); !slices.Equal(got, want) {
		t.Errorf("%s is told\n%q, want\n%q", sink, got, want)
	}
}

func TestListenersHearOfWhatHappens(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"loud","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,"workflowStatusListenerSink":"nats:own:s",
 "tasks":[{"name":"a","taskReferenceName":"t1","type":"SIMPLE","onStateChange":{"onSuccess":[{"type":"paid","payload":{"n":"${t1.output.n}"}}]}},
 {"name":"quiet","taskReferenceName":"t2","type":"SIMPLE"}]}`,
		`{"name":"still","version":1,"schemaVersion":2,"tasks":[{"name":"quiet","taskReferenceName":"t","type":"SIMPLE"}]}`)
	w.taskType(`{"name":"quiet","taskStatusListenerEnabled":false,"timeoutSeconds":0,"retryCount":0}`)
	w.must(&command.PutListener{Source: []byte(`{"name":"both","sink":"kafka:main:all","tasks":true}`)})
	w.must(&command.PutListener{Source: []byte(`{"name":"tasks","sink":"webhook:w","workflows":false,"tasks":true}`)})
	w.must(&command.PutListener{Source: []byte(`{"name":"off","sink":"webhook:off","active":false}`)})
	id := w.start("loud", `{}`)
	w.start("still", `{}`)
	w.must(&command.PauseExecution{Exec: id})
	w.must(&command.ResumeExecution{Exec: id})
	l := w.mustPoll("a")
	w.must(&command.CompleteTask{Task: l.Task, Lease: l.Lease, Output: []byte(`{"n":7}`)})
	w.must(&command.TerminateExecution{Exec: id})
	w.settle()

	v := view.Snapshot(w.a)
	tasks := []string{"1 SCHEDULED ", "1 IN_PROGRESS ", "1 COMPLETED ", `1 paid {"n":7}`}
	expectHeard(t, v, "webhook:w", tasks...)
	expectHeard(t, v, "nats:own:s", "STARTED RUNNING", "PAUSED PAUSED", "RESUMED RUNNING", "TERMINATED TERMINATED")
	expectHeard(t, v, "webhook:off")
	expectHeard(t, v, "kafka:main:all", "STARTED RUNNING", tasks[0], "PAUSED PAUSED", "RESUMED RUNNING", tasks[1], tasks[2], tasks[3], "TERMINATED TERMINATED")
	if got := slices.Collect(v.Sinks()); !slices.Equal(got, []string{"kafka:main:all", "nats:own:s", "webhook:w"}) {
		t.Errorf("sinks are %q", got)
	}
	if i, ok := v.Listener("both"); !ok || i.Waiting != 8 || i.Oldest == 0 {
		t.Errorf("the listener is %+v", i)
	}
}

func TestDeliveredNoticesAreForgottenOnce(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)
	w.must(&command.PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b"}`)})
	for range 3 {
		w.start("w", `{}`)
	}
	notices := slices.Collect(view.Snapshot(w.a).Notices("kafka:a:b"))
	for range 2 {
		w.must(&command.ForgetNotices{Sink: "kafka:a:b", To: notices[1].ID})
		if left := slices.Collect(view.Snapshot(w.a).Notices("kafka:a:b")); len(left) != 1 || left[0].ID != notices[2].ID {
			t.Fatalf("left are %+v", left)
		}
	}
	w.must(&command.DeleteListener{Name: "l"})
	w.start("w", `{}`)
	if left := slices.Collect(view.Snapshot(w.a).Notices("kafka:a:b")); len(left) != 1 || !left[0].Dropped {
		t.Errorf("without the listener are left %+v, want the old one, for nobody", left)
	}
}

func TestASinkHasOneListener(t *testing.T) {
	w := newTwin(t)
	w.must(&command.PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b"}`)})
	if r := w.do(&command.PutListener{Source: []byte(`{"name":"m","sink":"kafka:a:b"}`)}).Rejection; r == nil || r.Code != command.AlreadyExists {
		t.Errorf("a second listener of the sink gives %v, want AlreadyExists", r)
	}
	w.must(&command.PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b","tasks":true}`)})
}

func TestASinkThatIsAwayLosesTheOldestNoticesAndHearsOfIt(t *testing.T) {
	s := apply.NewState(0)
	apply.Begin(s, 1, &command.Entry{})
	for n := range uint32(trigger.MaxNotices + 5) {
		trigger.PutNotice(s, "kafka:a:b", command.NoticeID{Index: 1, N: n}, state.Notice{Kind: command.ExecutionStarted, Own: true})
	}
	k, first, _ := trigger.FirstNotice(s, "kafka:a:b")
	if trigger.CountNotices(s, "kafka:a:b") != trigger.MaxNotices || k.ID.N != 5 || first.Lost != 5 {
		t.Errorf("%d wait; the first is %d with %d lost, want %d, 5 and 5", trigger.CountNotices(s, "kafka:a:b"), k.ID.N, first.Lost, trigger.MaxNotices)
	}
}
