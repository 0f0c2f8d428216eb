package fsm

// A rerun or an upgrade can replace the input of an execution. The new input must match the input schema, like the
// input of a start.

// newInputCheck returns the schema check that a rerun or an upgrade needs. A command carries one proof, so a Bulk
// uses the check of its first execution that has a schema. If the input is shared by several executions, a rerun checks it
// without their defaults, which may differ.
func (s *State) newInputCheck(b Body, shared bool) (SchemaCheck, bool) {
	if !s.since(uniformAdmission) || s.scratch.dryRun {
		return SchemaCheck{}, false
	}
	if !shared {
		b = s.withHiddenValues(b)
	}
	switch c := b.(type) {
	case *RerunExecution:
		if c.AsResult {
			return s.resultCheck(c)
		}
		if e, ok := s.find(c.Exec); ok && len(c.WorkflowInput) > 0 {
			if s.since(repairsFillDefaults) && !shared {
				return s.inputCheck(s.planOf(e), c.WorkflowInput)
			}
			return s.schemaCheck(s.planOf(e).InputSchema, "input", raw(c.WorkflowInput))
		}
	case *UpgradeExecution:
		if e, ok := s.find(c.Exec); ok && len(c.Input) > 0 {
			if p, rej := s.planToStart(&StartExecution{Name: s.planOf(e).Name, Version: c.Version}); rej == nil {
				return s.inputCheck(p, c.Input)
			}
		}
	case *Bulk:
		if len(c.Input) == 0 {
			break
		}
		for _, id := range c.IDs {
			if check, needed := s.newInputCheck(c.one(id), len(c.IDs) > 1); needed {
				return check, true
			}
		}
	}
	return SchemaCheck{}, false
}

// withHiddenValues returns a rerun or an upgrade with the data that keepHiddenValues will produce. It returns nil if that
// rule will reject the command, so that a schema error about a placeholder does not replace the rejection.
func (s *State) withHiddenValues(b Body) Body {
	c, found := commandChange(b), false
	if c.e, found = s.find(c.id); !found || !s.since(repairsKeepHiddenValues) {
		return b
	}
	if c.op == opRerun && !c.rerun().Task.IsZero() {
		c.from, _ = s.taskBelow(c.rerun(), c.e)
	}
	if keepHiddenValues(s, &c) != nil {
		return nil
	}
	b = cloneBody(b)
	switch command := b.(type) {
	case *RerunExecution:
		command.WorkflowInput, command.TaskInput = c.input, c.taskInput
	case *UpgradeExecution:
		command.Input = c.input
	}
	return b
}

// checkNewInput rejects a rerun or an upgrade whose input has not been validated, or does not match the schema.
func (s *State) checkNewInput(b Body) *Rejection {
	check, needed := s.newInputCheck(b, s.scratch.sharedData)
	if !needed {
		return nil
	}
	if rej := s.unproven(&check); rej != nil {
		return rej
	}
	if _, bulk := b.(*Bulk); !bulk && s.scratch.proof.Fault != "" { // a Bulk reports it for each execution
		return badField(check.What, s.scratch.proof.Fault)
	}
	return nil
}

// bulkRejection returns the rejection of one execution of a Bulk. Repeating the Bulk cannot supply a second proof.
func bulkRejection(rej *Rejection) *Rejection {
	if rej == nil || rej.Code != Unproven {
		return rej
	}
	return reject(Conflict, "the input schema of this execution differs from that of an earlier one in the request; send a separate request for it")
}
