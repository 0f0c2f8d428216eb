package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// FuzzHandler lets a handler with any condition and any template act on any message: the
// machine may refuse it or record a failure, and never faults.
func FuzzHandler(f *testing.F) {
	for _, s := range [][3]string{
		{`$.n > 1 && $.t.k == 'x'`, `{"name":"w","input":{"a":"${n}","b":"x ${t.k} ${$}"}}`, `{"n":2,"t":"{\"k\":\"x\"}"}`},
		{`new Date() > 0`, `{"name":"${t[0]..k}","taskToDomain":{"*":"${n}"}}`, `[1,{"k":"${n}"}]`},
		{``, `{"name":"w","version":"1","idempotencyKey":"${$}","idempotencyStrategy":"RETURN_EXISTING"}`, `no JSON`},
	} {
		f.Add(s[0], s[1], []byte(s[2]))
	}
	f.Fuzz(func(t *testing.T, condition, body string, payload []byte) {
		w := newTwin(t)
		w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
		handler := fmt.Sprintf(`{"name":"h","event":"e","active":true,"condition":%s,"actions":[{"action":"start_workflow","expandInlineJSON":true,"start_workflow":%s},
 {"action":"complete_task","complete_task":{"workflowId":"${id}","taskRefName":"w","output":%s}}]}`, render.Quoted(condition).AppendJSON(nil), body, body)
		if w.do(&command.PutHandler{Source: []byte(handler)}).Rejection != nil {
			return
		}
		w.must(&command.PublishEvent{Event: "e", ID: "1", Payload: payload})
		for q := range view.Snapshot(w.a).Questions() {
			w.must(&command.AnswerCondition{Number: q.Number, Handler: q.Handler, Revision: q.Revision, Holds: true})
		}
		w.tick(0)
		if err := verify.State(w.a, verify.Full); err != nil {
			t.Fatal(err)
		}
	})
}
