package fsm_test

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

// applyRareCommands applies, to the state that a history has reached, the commands that random choice lets succeed
// fewer than 15 times in 100 histories. Without it, the coverage check of TestRandomHistories fails for some seeds.
// Each command follows the one that creates its target. The random state can still cause a rejection.
func (c *chaos) applyRareCommands() {
	apply := func(bodies ...command.Body) {
		for _, b := range bodies {
			e := &command.Entry{Work: command.MaxWork, Commands: []*command.Command{{Body: b}}}
			c.note(e, c.apply(e))
		}
	}
	const name = "rare"
	apply(&command.PutDefinition{Source: []byte(workflowWith(name, `"version":1,`, plainStep(name)))})
	apply(&command.PutSchedule{Source: []byte(`{"name":"rare","cronExpression":"@daily","startWorkflowRequest":{"name":"rare"}}`)},
		&command.PauseSchedule{Name: name}, &command.ResumeSchedule{Name: name}, &command.RunSchedule{Name: name}, &command.DeleteSchedule{Name: name})
	newest := c.execs[len(c.execs)-1]
	apply(&command.PauseExecution{Exec: newest}, &command.ResumeExecution{Exec: newest})
	apply(&command.PutHandler{Source: []byte(`{"name":"rare","event":"rare","actions":[{"action":"start_workflow","start_workflow":{"name":"rare"}}]}`)},
		&command.DeleteHandler{Name: name})
	apply(&command.PutWebhook{Source: []byte(`{"name":"rare","verifier":"header","header":"H","secret":"A"}`)}, &command.DeleteWebhook{Name: name})
	apply(&command.PutTaskType{Source: c.taskTypeSource("unused")}, &command.DeleteTaskType{Name: "unused"})
	apply(&command.DeleteDefinition{Name: name, Version: 1})
	apply(&command.PauseDispatch{}, &command.PauseDispatch{Resume: true})
	apply(&command.RecordBlockedWorker{Worker: "w", Queues: []command.Queue{"a", "b", name}})
	apply(declareStep("", "a", objectWith(name)))
	apply(applicationWith(name, "a", "b!"), &command.DeclareSteps{Declarer: name, Steps: []command.StepFacts{{Name: "a", Compensation: "b"}}},
		&command.ChangeApplication{Name: name, Take: true}, &command.ChangeApplication{Name: name, Keep: []types.ExecID{newest}},
		&command.ChangeApplication{Name: name, Delete: true})
	apply(&command.AcceptLoss{From: 1, To: 2})

	settings := access.NamespaceSettings{Name: name, MaxOpen: 1}
	apply(&command.CreateNamespace{Settings: settings}, &command.UpdateNamespace{Settings: settings, SetsMaxOpen: true}, &command.DeleteNamespace{Name: name})

	binding := access.Binding{Subject: access.AccountSubject(name), Role: "viewer"}
	apply(&command.PutAccount{Account: access.Account{Name: name}}, &command.PutBinding{Binding: binding}, &command.DeleteBinding{Binding: binding},
		testToken(9, binding.Subject), &command.SetTokenStatus{ID: 9, Disabled: true})

	c.startFailingSaga()
	apply(c.compensateCommand())
}
