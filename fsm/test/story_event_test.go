package fsm_test

import (
	"fmt"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// messageBody is the command of a line on messages and their handlers.
func messageBody(a args) command.Body {
	switch a.words[0] {
	case "handler":
		when := map[string]command.PutWhen{"new": command.PutNew, "replace": command.PutReplace}
		return &command.PutHandler{Source: []byte(a.word(len(a.words) - 1)), When: when[a.words[1]]}
	case "no-handler":
		return &command.DeleteHandler{Name: a.word(1)}
	case "webhook":
		return &command.PutWebhook{Source: []byte(a.word(1))}
	case "no-webhook":
		return &command.DeleteWebhook{Name: a.word(1)}
	case "publish":
		return &command.PublishEvent{Event: a.word(1), ID: a.word(2), Payload: []byte(a.identified(a.word(3)))}
	case "judge": // the oldest question
		for q := range view.Snapshot(a.story.a).Questions() {
			c := &command.AnswerCondition{Number: q.Number, Handler: q.Handler, Revision: q.Revision, Holds: a.named["holds"] != ""}
			if why := a.named["threw"]; why != "" {
				c.Failure, c.Message, c.Line = command.JobThrew, why, 1
			}
			return c
		}
		return &command.AnswerCondition{Number: 1, Handler: "nobody", Revision: 1}
	}
	return nil
}

// printHandled shows what handlers did.
func (s *story) printHandled() {
	for x := range view.Snapshot(s.a).Handled() {
		s.out.WriteString(s.alias(fmt.Sprintf("%s %s %s %s %s", x.ID(), x.Handler, x.Action, x.Status, orNothing(x.Output))) + "\n")
	}
}
