package fsm

import "github.com/pawlhq/pawl/fsm/access"

// applyRareCommands applies, to the state that a history has reached, the commands that random choice lets succeed
// fewer than 15 times in 100 histories. Without it, the coverage check of TestRandomHistories fails for some seeds.
// Each command follows the one that creates its target. The random state can still cause a rejection.
func (c *chaos) applyRareCommands() {
	apply := func(bodies ...Body) {
		for _, b := range bodies {
			e := &Entry{Work: MaxWork, Commands: []*Command{{Body: b}}}
			c.note(e, c.apply(e))
		}
	}
	const name = "rare"
	apply(&PutDefinition{Source: []byte(workflowWith(name, `"version":1,`, plainStep(name)))})
	apply(&PutSchedule{Source: []byte(`{"name":"rare","cronExpression":"@daily","startWorkflowRequest":{"name":"rare"}}`)},
		&PauseSchedule{Name: name}, &ResumeSchedule{Name: name}, &RunSchedule{Name: name}, &DeleteSchedule{Name: name})
	newest := c.execs[len(c.execs)-1]
	apply(&PauseExecution{Exec: newest}, &ResumeExecution{Exec: newest})
	apply(&PutHandler{Source: []byte(`{"name":"rare","event":"rare","actions":[{"action":"start_workflow","start_workflow":{"name":"rare"}}]}`)},
		&DeleteHandler{Name: name})
	apply(&PutWebhook{Source: []byte(`{"name":"rare","verifier":"header","header":"H","secret":"A"}`)}, &DeleteWebhook{Name: name})
	apply(&PutTaskType{Source: c.taskTypeSource("unused")}, &DeleteTaskType{Name: "unused"})
	apply(&DeleteDefinition{Name: name, Version: 1})
	apply(&PauseDispatch{}, &PauseDispatch{Resume: true})
	apply(&AcceptLoss{From: 1, To: 2})

	binding := access.Binding{Subject: access.AccountSubject(name), Role: "viewer"}
	apply(&PutAccount{Account: access.Account{Name: name}}, &PutBinding{Binding: binding}, &DeleteBinding{Binding: binding},
		testToken(9, binding.Subject), &SetTokenStatus{ID: 9, Disabled: true})

	c.startFailingSaga()
	apply(c.compensateCommand())
}
