package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func cronAt(hour int) command.Trigger {
	return command.Trigger{Name: "nightly", Kind: command.CronTrigger, Source: fmt.Appendf(nil,
		`{"name":"f.nightly","cronExpression":"0 %d * * *","startWorkflowRequest":{"name":"f","input":{"result":7}}}`, hour)}
}

func onEvent(event string) command.Trigger {
	return command.Trigger{Name: "orders", Kind: command.EventTrigger, Source: fmt.Appendf(nil,
		`{"name":"f.orders","event":%q,"active":true,"actions":[{"action":"start_workflow","start_workflow":{"name":"f"}}]}`, event)}
}

func declare(version int32, triggers ...command.Trigger) *command.SetTriggers {
	return &command.SetTriggers{Function: "f", Version: version, Triggers: triggers, MayChange: command.CronTrigger | command.EventTrigger}
}

func newTriggerTwin(t *testing.T) *twin {
	w := newTwinAtVersion14(t)
	wantRejected(t, w.do(declare(1, cronAt(2))), command.Conflict, "until all nodes")
	w.must(&command.RaiseVersion{To: command.Triggers})
	return w
}

// wantDocuments compares the hour of each schedule and the event of each handler.
func (w *twin) wantDocuments(want string) {
	w.t.Helper()
	var got []string
	for x := range view.Snapshot(w.a).Schedules("") {
		if got = append(got, strings.Fields(x.Parsed.Crons[0].Expression)[1]); x.Paused {
			got = append(got, "paused")
		}
	}
	for h := range view.Snapshot(w.a).Handlers("") {
		got = append(got, h.Event)
	}
	if strings.Join(got, " ") != want {
		w.t.Fatalf("got the documents %q, want %q", got, want)
	}
}

func TestTriggersFollowTheHighestVersion(t *testing.T) {
	w := newTriggerTwin(t)
	old := declare(1, cronAt(2), onEvent("webhook:a"))
	if w.must(old); !w.must(old).Repeated {
		t.Error("unchanged triggers were written again")
	}
	w.must(&command.RegisterFunction{Name: "f", Version: 2})
	w.must(declare(2, cronAt(3)))
	w.must(old) // an old worker restarts
	w.wantDocuments("3")
	w.must(declare(2))
	w.wantDocuments("")
	w.must(&command.DeleteDefinition{Name: "f", Version: 2}) // a rollback
	w.must(old)
	w.wantDocuments("2 webhook:a")
	w.must(&command.DeleteDefinition{Name: "f", Version: 1})
	w.wantDocuments("")
}

func TestRejectedTriggersChangeNothing(t *testing.T) {
	w := newTriggerTwin(t)
	wantRejected(t, w.do(declare(1, onEvent("webhook:a"), cronAt(99))), command.InvalidDefinition, "cronExpression")
	unauthorised := declare(1, cronAt(2), onEvent("webhook:a"))
	unauthorised.MayChange = command.CronTrigger
	wantRejected(t, w.do(unauthorised), command.Conflict, "concurrently")
	w.wantDocuments("")
}

func TestChangesOfAnOperatorSurviveDeployments(t *testing.T) {
	for want, changes := range map[string][]command.Body{
		"9 webhook:x": {&command.PutSchedule{Source: cronAt(9).Source}, &command.PutHandler{Source: onEvent("webhook:x").Source}},
		"3 paused":    {&command.PauseSchedule{Name: "f.nightly"}, &command.DeleteHandler{Name: "f.orders"}},
		"webhook:b":   {&command.DeleteSchedule{Name: "f.nightly"}},
	} {
		w := newTriggerTwin(t)
		w.must(declare(1, cronAt(2), onEvent("webhook:a")))
		for _, change := range changes {
			w.must(change)
		}
		w.must(declare(1, cronAt(2), onEvent("webhook:a")))
		w.must(declare(1)) // a worker with older code restarts
		w.must(declare(1, cronAt(3), onEvent("webhook:b")))
		w.wantDocuments(want)

		declared := view.Snapshot(w.a).Triggers("f")
		w.must(&command.PutSchedule{Source: declared[0].Source})
		w.must(&command.PutHandler{Source: declared[1].Source})
		w.do(&command.ResumeSchedule{Name: "f.nightly"})
		w.must(declare(1, cronAt(4)))
		w.wantDocuments("4")
	}
}

func TestTriggersPassExactlyTheirInput(t *testing.T) {
	w := newTriggerTwin(t)
	w.must(&command.PutSchedule{Source: cronAt(9).Source})
	w.must(declare(1, cronAt(2), onEvent("webhook:a")))
	w.must(&command.RunSchedule{Name: "f.nightly"})
	if l := w.mustPoll("f.v1"); !strings.Contains(string(l.Input), "_scheduledTime") {
		t.Errorf("got the input %s, want the operator's older schedule to work as before", l.Input)
	}
	w.must(&command.PutSchedule{Source: cronAt(2).Source})
	w.must(&command.RunSchedule{Name: "f.nightly"})
	if l := w.mustPoll("f.v1"); string(l.Input) != `{"result":7}` || l.RequestContext != `{"pawl.trigger":"f.nightly","pawl.scheduledTime":"1970-01-01T00:16:40.000Z"}` {
		t.Errorf("got the input %s and the context %s", l.Input, l.RequestContext)
	}
	w.must(&command.PutHandler{Source: onEvent("webhook:edited").Source})
	for message, want := range map[string]string{
		`{"a":"${b}"}`: `{"a":"${b}"}`, `[1]`: `{"result":[1]}`, `text`: `{"result":"text"}`, `{"result":1}`: `{"result":{"result":1}}`,
	} {
		w.must(&command.PublishEvent{Event: "webhook:edited", ID: message, Payload: []byte(message)})
		if l := w.mustPoll("f.v1"); string(l.Input) != want || l.RequestContext != `{"pawl.trigger":"f.orders"}` {
			t.Errorf("got the input %s and the context %s, want the input %s", l.Input, l.RequestContext, want)
		}
	}
}
