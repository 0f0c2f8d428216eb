package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const pulling = `{"name":"pulling","version":1,"schemaVersion":2,"tasks":[
 {"name":"w","taskReferenceName":"w","type":"WAIT"},
 {"name":"p","taskReferenceName":"p","type":"PULL_WORKFLOW_MESSAGES","inputParameters":{"batchSize":1000}},
 {"name":"w2","taskReferenceName":"w2","type":"WAIT"}]}`

// fill pushes messages until one is refused, and gives their number.
func (w *twin) fill(id types.ExecID, message string) int {
	w.t.Helper()
	for n := 0; ; n++ {
		r := w.do(&command.PushMessage{Exec: id, Message: []byte(message)})
		if r.Rejection == nil {
			continue
		}
		if r.Rejection.Code != command.Exhausted {
			w.t.Fatalf("message %d: %v", n, r.Rejection)
		}
		return n
	}
}

func TestMessagesOfAnExecutionAreBounded(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 101
	w.define(pulling)
	id := w.start("pulling", `{}`)
	if n := w.fill(id, `{"n":1}`); n != function.MaxMessages {
		t.Errorf("%d messages are kept, want %d", n, function.MaxMessages)
	}
	w.must(&command.Signal{Exec: id})
	out := string(w.output(id, 2))
	if n := strings.Count(out, `"payload":{"n":1}`); n != flow.MaxBatch || !strings.HasSuffix(out, fmt.Sprintf(`],"count":%d}`, flow.MaxBatch)) {
		t.Errorf("%d messages were taken at once, want %d", n, flow.MaxBatch)
	}
	if n := w.execution(id).Messages; n != function.MaxMessages-flow.MaxBatch {
		t.Errorf("%d are left", n)
	}
	n, _ := w.changes(&command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id}}}})
	if n > entryBound {
		t.Errorf("the end changed %d rows and records", n)
	}
	if w.settle(); w.execution(id).Messages != function.MaxMessages-flow.MaxBatch {
		t.Errorf("got %d unread messages after the end, want them all", w.execution(id).Messages)
	}
	w.must(&command.DeleteExecution{Exec: id})
	if w.settle(); w.a.Inbox.Len() > 0 {
		t.Error("messages outlive the deletion of their execution")
	}
}

func TestBytesOfMessagesAreBounded(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1 << 40
	w.define(pulling)
	id := w.start("pulling", `{}`)
	large := fmt.Sprintf(`{"x":%q}`, strings.Repeat("x", 1_000_000))
	if n := w.fill(id, large); n != function.MaxMessageBytes/len(large) {
		t.Errorf("%d messages are kept, want %d", n, function.MaxMessageBytes/len(large))
	}
	w.must(&command.PushMessage{Exec: id}) // there is room for a small one
	w.must(&command.Signal{Exec: id})
	if out := w.output(id, 2); len(out) < function.MaxMessageBytes-len(large) || len(out) > command.MaxPayload {
		t.Errorf("one step took %d bytes", len(out))
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
}

// output is that of a task.
func (w *twin) output(id types.ExecID, serial uint32) []byte {
	w.t.Helper()
	t, ok := view.Snapshot(w.a).Task(types.TaskID{Exec: id, Serial: serial})
	if !ok {
		w.t.Fatalf("there is no task %d", serial)
	}
	return t.Output
}

func TestAMessageThatCannotBeTakenIsNotKept(t *testing.T) {
	w := newPoisoned(t)
	w.define(strings.Replace(pulling, `"WAIT"`, `"NOOP"`, 1))
	id := w.start("pulling", `{}`)
	heal := w.poison(types.TaskID{Exec: id, Serial: 2})
	before := w.a.Log.Digest()
	if r := w.do(&command.PushMessage{Exec: id}); r.Rejection == nil || r.Rejection.Code != command.Faulted || w.a.Log.Digest() != before {
		t.Fatalf("got %+v", r)
	}
	heal()
	w.must(&command.PushMessage{Exec: id})
	if out := string(w.output(id, 2)); !strings.Contains(out, `"count":1}`) || w.execution(id).Messages != 0 {
		t.Errorf("took %s", out)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
}

// TestVerifySeesBrokenInboxes breaks an inbox in each way that Verify is to see.
func TestVerifySeesBrokenInboxes(t *testing.T) {
	for name, f := range map[string]func(s *state.State, kept, waits types.ExecID){
		"bytes": func(s *state.State, kept, _ types.ExecID) {
			e, _ := s.Executions.Get(kept)
			s.Executions.Mut(e).InboxBytes++
		},
		"number": func(s *state.State, kept, _ types.ExecID) {
			s.Inbox.Put(state.InboxKey{Exec: kept, List: state.InboxMessages, N: 99}, state.Message{})
		},
		"waits not": func(s *state.State, _, waits types.ExecID) {
			s.Inbox.Put(state.PullKey(types.TaskID{Exec: waits, Serial: 1}), state.Message{})
		},
		"execution": func(s *state.State, _, _ types.ExecID) {
			s.Inbox.Put(state.InboxKey{Exec: types.ExecID{Hi: 1}, List: state.InboxMessages, N: 1}, state.Message{})
		},
		"no row": func(s *state.State, _, waits types.ExecID) {
			s.Inbox.Drop(state.PullKey(types.TaskID{Exec: waits, Serial: 2}))
		},
		"both": func(s *state.State, _, waits types.ExecID) {
			e, _ := s.Executions.Get(waits)
			s.Executions.Mut(e).Received++
			s.Inbox.Put(state.InboxKey{Exec: waits, List: state.InboxMessages, N: 1}, state.Message{})
		},
	} {
		w := newPoisoned(t)
		w.define(pulling, strings.Replace(strings.Replace(pulling, `"WAIT"`, `"NOOP"`, 1), "pulling", "waiting", 1))
		kept, waits := w.start("pulling", `{}`), w.start("waiting", `{}`)
		w.must(&command.PushMessage{Exec: kept})
		if err := verify.State(w.a, verify.Full); err != nil {
			t.Fatal(err)
		}
		w.alter(func(s *state.State) { f(s, kept, waits) })
		if err := verify.State(w.a, verify.Full); err == nil || !strings.Contains(err.Error(), "messages") && !strings.Contains(err.Error(), "inbox") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestUnreadMessagesSurviveFailureArchivingAndRetry(t *testing.T) {
	w, past := leavers(t)
	w.define(`{"name":"order","tasks":[{"name":"work","taskReferenceName":"work"},
 {"name":"p","taskReferenceName":"p","type":"PULL_WORKFLOW_MESSAGES","inputParameters":{"batchSize":5}}]}`)
	id := w.start("order", `{}`)
	for n := range 3 { // large enough to be loaded in several parts
		w.must(&command.PushMessage{Exec: id, Message: fmt.Appendf(nil, `{"n":%d,"x":%q}`, n, strings.Repeat("x", 300_000))})
	}
	w.must(&command.UpdateTask{Exec: id, Ref: "work", Status: types.TaskStatusFailedTerminal})
	w.tick(2 * flow.KeepMessages)
	w.archiveAll()
	if past.kept[id] == nil || w.a.Inbox.Len() > 0 {
		t.Fatalf("got %d messages in memory, want the execution archived with them", w.a.Inbox.Len())
	}
	v, err := view.Snapshot(w.a).With(id, past)
	if err != nil {
		t.Fatal(err)
	}
	why, _ := v.ExplainExecution(id)
	last := why.Reasons[len(why.Reasons)-1]
	if unread := slices.Collect(v.UnreadMessages(id)); len(unread) != 3 || last.Kind != explain.WhyUnreadMessages || last.Count != 3 {
		t.Errorf("got %d messages and the reason %+v from the archive, want 3", len(unread), last)
	}
	w.recall(past.kept[id])
	w.must(&command.RetryExecution{Exec: id})
	w.complete(w.mustPoll("work"), `{}`)
	if x := w.execution(id); x.Status != types.Completed || x.Messages != 0 || !strings.HasSuffix(string(x.Output), `"count":3}`) {
		t.Errorf("got %s with %d unread messages, want it completed with all three read", x.Status, x.Messages)
	}
}
