package fsm_test

import (
	"fmt"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// askLimits answers lines that read limits and settings.
func (s *story) askLimits(a args) bool {
	v := view.Snapshot(s.a)
	switch a.words[0] {
	case "claim": // what a start has to be checked against
		c, _ := v.SchemaCheckOf(&command.StartExecution{Name: a.word(1), Input: []byte(a.word(2))})
		fmt.Fprintf(&s.out, "%s of %s\n", c.Payload, c.Schema.Data)
	case "permits":
		for p := range v.Permits() {
			fmt.Fprintf(&s.out, "%s: %d\n", p.Type, p.Free)
		}
	case "ready":
		for r := range v.Ready() {
			if r.Queue == command.Queue(a.word(1)) {
				fmt.Fprintf(&s.out, "%d may be leased, limit %q\n", r.Ready, r.Type)
			}
		}
	case "secrets":
		for x := range v.Secrets() {
			fmt.Fprintf(&s.out, "%s%s\n", x.Name, x.Value)
		}
	case "environment":
		for x := range v.Environment() {
			fmt.Fprintf(&s.out, "%s=%s\n", x.Name, x.Value)
		}
	case "integrations":
		for i := range v.Integrations() {
			fmt.Fprintf(&s.out, "%s enabled=%t %s\n", i.Type, i.Enabled, i.Source)
		}
	case "connect":
		i, ok, _ := v.Connect(a.word(1), func(_, sealed string) (string, error) { return sealed, nil })
		fmt.Fprintf(&s.out, "known=%t %s\n", ok, i.Configuration)
	case "delivered": // a task as its worker gets it
		t, _ := v.Task(a.task(a.word(1)))
		kept, _ := s.a.Tasks.Get(t.ID)
		l := command.Leased{Task: t.ID, Input: kept.Input.Bytes()}
		if tt, ok := s.a.TaskTypes.Get(t.Name); ok {
			l.Wants = tt.Parsed.RuntimeMetadata
		}
		if l.NeedsSettings() {
			l, _ = v.Complete(l, func(_, sealed string) (string, error) { return sealed, nil })
		}
		fmt.Fprintf(&s.out, "input=%s", l.Input)
		for _, x := range l.Told {
			fmt.Fprintf(&s.out, " %s=%s", x.Name, x.Value)
		}
		s.out.WriteByte('\n')
	default:
		return false
	}
	return true
}

// settingBody reads lines that change settings.
func settingBody(a args) command.Body {
	if b := scheduleBody(a); b != nil {
		return b
	}
	switch a.words[0] {
	case "secret":
		return &command.PutSecret{Name: a.word(1), Value: a.word(2)}
	case "no-secret":
		return &command.DeleteSecret{Name: a.word(1)}
	case "env":
		return &command.PutVariable{Name: a.word(1), Value: a.word(2)}
	case "no-env":
		return &command.DeleteVariable{Name: a.word(1)}
	case "schema":
		return &command.PutSchema{Source: []byte(a.word(1)), NewVersion: a.named["new"] != ""}
	case "no-schema":
		return &command.DeleteSchema{Name: a.word(1), Version: int32(a.num("version"))}
	case "answers", "stale":
		id := types.TaskID{Exec: a.exec(a.word(1))}
		if strings.Contains(a.word(1), "/") {
			id = a.task(a.word(1))
		}
		c := &command.AnswerSchemaCheck{Exec: id.Exec, Serial: id.Serial, Proof: command.Proof{Sum: 1, Fault: a.named["fault"]}}
		for check := range view.Snapshot(a.story.a).SchemaChecks() {
			if check.Exec == c.Exec && check.Serial == c.Serial && a.words[0] == "answers" {
				c.Proof.Sum = check.Sum
			}
		}
		return c
	case "integration":
		return &command.PutIntegration{Source: []byte(a.word(1))}
	case "no-integration":
		return &command.DeleteIntegration{Name: a.word(1)}
	}
	return nil
}
