package fsm

import "github.com/pawlhq/pawl/fsm/store"

// repairReceipt is stored with the request id of a repair, so that a repeated request gets the same digest and warning.
type repairReceipt struct {
	plan RepairPlan // without its groups
	// from and ref identify the task from which a rerun has started.
	from TaskID
	ref  string
}

func (x *repairReceipt) fields(f *store.Codec) {
	store.Str(f, 1, &x.plan.Digest)
	store.Str(f, 2, &x.plan.Summary)
	f.Flag(3, &x.plan.NeedsConfirmation)
	taskID(f, 4, &x.from)
	store.Str(f, 5, &x.ref)
}

// answerDetails returns answerRest.refused for a command that has just succeeded.
func (s *State) answerDetails(b Body, res Result) []byte {
	if res.Plan == nil {
		return s.refusedItems(res.Items)
	}
	x := repairReceipt{plan: *res.Plan}
	if c, ok := b.(*RerunExecution); ok {
		if t, ok := s.tasks.Get(c.Task); ok && s.execOf(t).function != nil {
			x.from, x.ref = t.id, t.ref
		}
	}
	var f store.Codec
	x.fields(&f)
	return f.Written()
}

// repeatedRepair returns the stored plan if b repeats the repair that a has answered, and otherwise nil.
//
// The rerun of a function replaces its task. A client that resolves the reference name again therefore sends another id.
func (s *State) repeatedRepair(b Body, a answer) *RepairPlan {
	if _, ok := b.(repairCommand); !ok || len(a.more().refused) == 0 {
		return nil
	}
	x, f := repairReceipt{plan: RepairPlan{Exec: a.exec, Incomplete: true}}, store.Read(a.more().refused)
	x.fields(&f)
	if c, ok := b.(*RerunExecution); ok {
		if t, ok := s.tasks.Get(c.Task); ok && t.id.Exec == x.from.Exec && t.ref == x.ref {
			original := *c
			original.Task = x.from
			b = &original
		}
	}
	if a.content != s.contentOf(&Command{Body: b}) {
		return nil
	}
	return &x.plan
}
