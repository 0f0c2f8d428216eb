package apply

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// doBulk applies an operation to each execution separately. A rejection or a panic rolls back only the changes for that
// execution.
func doBulk(s *state.State, c *command.Bulk) (command.Result, *command.Rejection) {
	if c.Verb == command.BulkCancel && !s.Since(command.DurableFunctions) { // as a whole, because older nodes reject it too
		return command.Result{}, command.FeatureFunctions.Unavailable()
	}
	if f := command.SelectedFeature(c); f != command.FeatureBase && !s.Since(f.Since) {
		return command.Result{}, f.Unavailable()
	}
	if rej := repair.CheckNewInput(s, c); rej != nil {
		return command.Result{}, rej
	}
	s.Scratch.SharedData = len(c.IDs) > 1
	defer func() { s.Scratch.SharedData = false }()
	res := command.Result{Items: make([]command.BulkItem, 0, len(c.IDs))}
	for _, id := range c.IDs {
		var plan *types.RepairPlan
		refused, fault := s.Guarded(func() (rej *command.Rejection) {
			plan, rej = bulkOne(s, c, id)
			return rej
		})
		if fault {
			refused = flow.InternalError()
		}
		res.Items = append(res.Items, c.ItemResult(id, plan, refused))
	}
	return res, nil
}

func bulkOne(s *state.State, c *command.Bulk, id types.ExecID) (*types.RepairPlan, *command.Rejection) {
	if c.Verb == command.BulkRetry {
		if rej := repair.RefuseBulkRetry(s, id); rej != nil {
			return nil, rej
		}
	}
	res, rej := flow.DoTraced(s, c.CommandFor(id), c.Reason)
	if rej == nil && c.Verb == command.BulkTerminateDelete {
		_, rej = archive.DeleteExecution(s, &command.DeleteExecution{Exec: id})
	}
	return res.Plan, rej
}

// maxRefused bounds what is remembered of a command.Bulk for a caller that asks again; beyond
// it messages are left out.
const maxRefused = 64 << 10

// refusedItems is what a repeated request needs to be answered as the first.
func refusedItems(s *state.State, items []command.BulkItem) []byte {
	if len(items) == 0 {
		return nil
	}
	var f store.Codec
	for n, i := range items {
		if i.Rejection == nil {
			continue
		}
		x := RefusedItem{n: uint64(n), code: i.Rejection.Code}
		switch {
		case len(f.Written()) >= maxRefused:
		case i.Rejection.Plan != nil: // The caller that repeats the request may lack the permission to read the plan.
			x.message = command.Join("the repair of execution ", i.Exec.String(), " needs confirmation; a dry run shows its plan")
		case s.Since(command.PlainMessages):
			x.message, x.conductor = command.Truncate(i.Rejection.Message), command.Truncate(i.Rejection.Conductor)
		default:
			x.message = command.Truncate(s.StoredMessage(i.Rejection))
		}
		f.Message(1, x.Fields)
	}
	return f.Written()
}

// RefusedItem is the stored rejection of one execution in a Bulk command.
type RefusedItem struct {
	n         uint64
	code      command.Code
	message   string
	conductor string
}

// Fields encodes or decodes x.
func (x *RefusedItem) Fields(f *store.Codec) {
	store.Num(f, 1, &x.n)
	store.Str(f, 2, &x.code)
	store.Str(f, 3, &x.message)
	store.Str(f, 4, &x.conductor)
}

// itemsOf is the answer to a repeated command.Bulk.
func itemsOf(b command.Body, refused []byte) []command.BulkItem {
	c, ok := b.(*command.Bulk)
	if !ok {
		return nil
	}
	items := make([]command.BulkItem, len(c.IDs))
	for i, id := range c.IDs {
		items[i].Exec = id
	}
	var all []RefusedItem
	f := store.Read(refused)
	store.List(&f, 1, &all, (*RefusedItem).Fields)
	for _, x := range all {
		if x.n >= uint64(len(items)) {
			continue
		}
		item := &items[x.n]
		if item.Rejection = state.NoExecution(item.Exec); cmp.Or(x.conductor, x.message) != item.Rejection.Conductor { // which names what to look for
			item.Rejection = &command.Rejection{Code: x.code, Message: x.message, Conductor: x.conductor}
		}
	}
	return items
}
