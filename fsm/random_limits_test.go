package fsm

import (
	"fmt"
	"slices"
)

// setting puts or deletes a secret, a variable, a listener or an integration.
func (c *chaos) setting() Body {
	name := []string{"A", "A", "A", "A", "B", "no name"}[c.r.IntN(6)]
	value := fmt.Sprintf(`{"v":%d}`, c.r.IntN(3))
	switch c.r.IntN(16) {
	case 15:
		return &DeleteSecret{Name: "A"}
	case 12:
		return &DeleteIntegration{Name: name}
	case 13, 14:
		return c.integration(name)
	case 8:
		return &PutListener{Source: fmt.Appendf(nil, `{"name":"L","sink":"kafka:%d:t","tasks":%t}`, c.r.IntN(2), c.r.IntN(2) == 0)}
	case 9:
		return &DeleteListener{Name: "L"}
	case 10, 11:
		return &ForgetNotices{Sink: "kafka:1:t", To: NoticeID{Index: c.index - uint64(c.r.IntN(9))}}
	case 0, 1:
		return &DeleteSecret{Name: name}
	case 2, 3:
		return &DeleteVariable{Name: "A"}
	case 4, 5:
		return &PutSecret{Name: name, Value: value}
	}
	return &PutVariable{Name: name, Value: value}
}

func (c *chaos) integration(name string) Body {
	return &PutIntegration{Source: fmt.Appendf(nil, `{"name":%q,"type":"kafka","configuration":{"bootstrapServers":"a:%d"}}`, name, c.r.IntN(3))}
}

// quotaDefinition defines anew how many of its executions run at a time, with a first
// step of any kind and outputs that are kept.
func (c *chaos) quotaDefinition() Body {
	name, policy := "queued", "QUEUE"
	if c.r.IntN(3) == 0 {
		name, policy = "refused", "REJECT"
	}
	first := []string{
		`{"name":"hot","taskReferenceName":"h","type":"SIMPLE","inputParameters":{"n":"${workflow.input.n}","e":"${workflow.env.A.v}","s":"${workflow.secrets.A}"},"cacheConfig":{"key":"${n}","ttlInSecond":20}}`,
		`{"name":"v","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{"x":"${workflow.env.B}"}}`,
		`{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[{"name":"hot","taskReferenceName":"h1","type":"SIMPLE"}],[{"name":"s2","taskReferenceName":"h2","type":"OWN"}]]},
		 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["h1","h2"]}`,
		`{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"refused"}}`,
		`{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"2s"}}`,
	}[c.r.IntN(5)]
	return &PutDefinition{Overwrite: true, Source: fmt.Appendf(nil, `{"name":%q,"version":%d,"schemaVersion":2,
 "rateLimitConfig":{"rateLimitKey":"${workflow.input.n}","concurrentExecLimit":%d,"policy":%q},
 "tasks":[%s,{"name":"hot","taskReferenceName":"last","type":"SIMPLE"}]}`, name, 1+c.r.IntN(2), c.r.IntN(4), policy, first)}
}

// checkQuotas holds the executions that began in the entry at hand to their quota: who
// is let in, by a start or from the line, finds a part free. Only what was revived
// stands above, and what had begun before a definition lowered the limit.
func (c *chaos) checkQuotas(e *Entry, events []Event) {
	before, held := c.holders, map[limitKey][]ExecID{}
	lenders := c.lenders
	c.lenders = map[ExecID]ExecID{}
	for k, id := range c.a.parked.All() {
		if x, _ := c.a.executions.Get(id); k.holds && x.ownsPermit() {
			held[k.limit] = append(held[k.limit], id)
		} else if x.quotaState == quotaHolds && x.borrows() {
			c.lenders[id] = x.linked().permit.lender
		}
	}
	c.holders = held
	if slices.ContainsFunc(e.Commands, func(c *Command) bool { return changesStartLimits(c.Body) }) {
		return
	}
	if c.swept {
		return
	}
	revived := map[ExecID]bool{}
	for _, ev := range events {
		switch ev.Kind {
		case ExecutionRetried, ExecutionRestarted, ExecutionReran, ExecutionRevived:
			revived[ev.Exec] = !c.a.since(uniformAdmission)
		case ExecutionCompensating: // a repeat of failed compensations takes a permit, as a retry does
			if x, ok := c.a.find(ev.Exec); ok && x.compensating() && x.saga.repairing {
				revived[ev.Exec] = true
			}
		}
	}
	for name, ids := range held {
		again, begun := 0, 0
		for _, id := range ids {
			if x, _ := c.a.executions.Get(id); revived[id] || c.a.since(uniformAdmission) && x.neverQueues() && !slices.Contains(before[name], id) {
				again++
			} else if lender, borrowed := lenders[id]; borrowed && !slices.Contains(ids, lender) {
				continue // it has inherited the permit of its lender
			} else if !slices.Contains(before[name], id) {
				begun++
			}
		}
		x, _ := c.a.executions.Get(ids[0])
		if most := c.a.startRule(name, x).concurrency; most > 0 && begun > 0 && len(ids)-again > most {
			c.t.Fatalf("index %d: %d executions hold a part of quota %q, %d of them revived now and %d let in, %d allowed",
				c.index, len(ids), name, again, begun, most)
		}
		c.met.admitted += begun
	}
}
