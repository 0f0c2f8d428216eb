package fsm_test

import (
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// eventBody publishes a message, at times one that was published before, answers a
// condition, or changes who acts.
func (c *chaos) eventBody() command.Body {
	event := []string{"e0", "e1", "e2", "webhook:w0", "webhook:w1"}[c.r.IntN(5)]
	switch c.r.IntN(10) {
	case 8:
		return &command.PutWebhook{Source: fmt.Appendf(nil, `{"name":"w%d","verifier":"header","header":"H%d","secret":"A"}`, c.r.IntN(2), c.r.IntN(9))}
	case 9:
		return &command.DeleteWebhook{Name: fmt.Sprint("w", c.r.IntN(2))}
	case 0, 1:
		return c.handler(event)
	case 2:
		return &command.DeleteHandler{Name: fmt.Sprint("h", c.r.IntN(6))}
	case 3, 4:
		return c.answer()
	}
	return &command.PublishEvent{Event: event, ID: fmt.Sprint(c.r.IntN(40)),
		Payload: fmt.Appendf(nil, `{"n":%d,"id":%q,"task":%q,"text":"{\"x\":1}"}`, c.r.IntN(3), c.exec(), c.task())}
}

func (c *chaos) handler(event string) command.Body {
	name := fmt.Sprint("h", c.r.IntN(6))
	if c.r.IntN(4) == 0 { // of a step that random definitions have
		event = fmt.Sprintf("conductor:d%d:e", c.r.IntN(4))
	}
	actions := []string{
		fmt.Sprintf(`{"action":"start_workflow","start_workflow":{"name":%q,"input":{"n":"${n}"}}}`, c.names[c.r.IntN(len(c.names))]),
		`{"action":"complete_task","complete_task":{"taskId":"${task}","output":{"x":"${text.x}"}},"expandInlineJSON":true}`,
		`{"action":"fail_task","fail_task":{"workflowId":"${id}","taskRefName":"h"}}`,
		`{"action":"terminate_workflow","terminate_workflow":{"workflowId":"${id}"}}`,
		`{"action":"update_workflow_variables","update_workflow_variables":{"workflowId":"${id}","variables":{"v":"${n}"}}}`,
		`{"action":"start_agent","start_agent":{"name":"wait","prompt":"${text}"}}`,
	}
	c.r.Shuffle(len(actions), func(i, j int) { actions[i], actions[j] = actions[j], actions[i] })
	condition := []string{"", "$.n > 0", "new Date($.n) > 0", "$.n.toFixed(", "null.x"}[c.r.IntN(5)]
	return &command.PutHandler{When: command.PutWhen(c.r.IntN(3)), Source: fmt.Appendf(nil, `{"name":%q,"event":%q,"active":%t,"condition":%q,"actions":[%s,%s]}`,
		name, event, c.r.IntN(6) > 0, condition, actions[0], actions[1])}
}

// answer answers one of the questions that are open, or one that is not.
func (c *chaos) answer() command.Body {
	open := slices.Collect(view.Snapshot(c.a).Questions())
	if len(open) == 0 || c.r.IntN(8) == 0 {
		return &command.AnswerCondition{Number: uint64(c.r.IntN(9)), Handler: "h1", Revision: 3}
	}
	q := open[c.r.IntN(len(open))]
	a := &command.AnswerCondition{Number: q.Number, Handler: q.Handler, Revision: q.Revision, Holds: c.r.IntN(3) > 0}
	if !a.Holds && c.r.IntN(2) == 0 {
		a.Failure, a.Message = command.JobThrew, "no"
	}
	return a
}

// checkHandled lets each action of a handler act once on a message: what is told of it
// has a record of its own.
func (c *chaos) checkHandled(events []command.Event) {
	for _, ev := range events {
		if ev.Kind == command.MessageHandled {
			c.handled++
		}
	}
	if n := c.a.Handled.Len() - trigger.Undecided(c.a); n != c.handled {
		c.t.Fatalf("index %d: handlers acted %d times on %d occasions", c.index, c.handled, n)
	}
}
