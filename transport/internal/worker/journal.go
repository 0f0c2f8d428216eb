package worker

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// answerReads answers the ReadReports of a stream in order. A read may wait for this node to catch up, so it does
// not run on the goroutine that receives reports.
func (ws *workStream) answerReads(ctx context.Context) {
	for r := ws.feed.NextRead(ctx); r != nil; r = ws.feed.NextRead(ctx) {
		a, size := reportAnswer{call: r.Call}, 0
		if a.journal, a.at, a.err = ws.readCalls(ctx, r); a.err == nil {
			size = len(a.journal.Caller.GetInput())
			for _, c := range a.journal.Calls {
				size += node.PushOverhead + len(c.Output)
			}
		}
		ws.box.Put(a, true)
		ws.feed.CountPage(size)
		wire.Notify(ws.box.Wake) // the writer may have taken the page before it was counted
	}
}

// readCalls reads a page of calls under the lease of a function or an inline step. The View includes the lease and every entry
// that will not be pushed any more, so the worker misses no result.
func (ws *workStream) readCalls(ctx context.Context, r *apiv1.Report) (*apiv1.Journal, fsm.Position, error) {
	id, err := wire.ParseTaskID("taskId", r.TaskId)
	if err != nil {
		return nil, fsm.Position{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
	defer cancel()
	lease, index := fsm.Lease(r.Lease), ws.node.Waiters.Journals.PushedUpTo()
	v, err := ws.node.Waiters.ViewAt(ctx, index)
	if err == nil && !v.HasSeen(lease) {
		v, err = ws.node.Gate.Linearizable(ctx)
	}
	if err != nil {
		return nil, fsm.Position{}, ws.node.LogInternal(err)
	}
	if rej := v.CheckFunctionLease(id, lease, ws.feed.Queues); rej != nil {
		return nil, fsm.Position{}, rej
	}
	read := r.GetRead()
	caller, err := ws.inlineCaller(ctx, v, id, read)
	if err != nil {
		return nil, fsm.Position{}, err
	}
	if caller.GetLoaded() {
		return &apiv1.Journal{TaskId: r.TaskId, Caller: caller}, wire.Position(v), nil
	}
	page, rej := v.Calls(fsm.CallQuery{
		Exec: v.ReplayedExecution(id.Exec), From: read.GetFrom(), AboveEntry: read.GetAboveEntry(), Protocol: max(1, read.GetProtocol()), OrderedInbox: read.GetOrderedInbox(),
		Inputs: read.GetInputs(),
	})
	if rej != nil {
		return nil, fsm.Position{}, rej
	}
	if len(caller.GetInput()) > LargeCallerInput {
		page.Calls, page.Next = nil, 1
	}
	if err := v.DecryptCalls(&page, ws.node.Deps.Secrets.Open); err != nil {
		return nil, fsm.Position{}, ws.node.LogInternal(err)
	}
	journal := wire.Journal(r.TaskId, &page)
	journal.Caller = caller
	return journal, wire.Position(v), nil
}

// LargeCallerInput is the size above which the input gets its own page. With a large result, it might not fit in a message.
const LargeCallerInput = 256 << 10

// inlineCaller authorises a read under the lease of an inline step or a replay job, and returns the function for the first page.
// It returns nil for later pages, and for a function's own lease.
func (ws *workStream) inlineCaller(ctx context.Context, v fsm.View, id fsm.TaskID, read *apiv1.ReadReport) (*apiv1.InlineCaller, error) {
	c := v.InlineCaller(id)
	if c == nil {
		return nil, nil
	}
	if err := ws.node.Gate.RequireQueue(ctx, c.Function.Queue); err != nil {
		return nil, fmt.Errorf("the worker of an inline step must replay its function: %w", err)
	}
	if read.GetFrom() != 0 {
		return nil, nil
	}
	m := &apiv1.InlineCaller{Name: c.Function.Definition, Version: c.Version}
	if m.Loaded = c.Held && fsm.Lease(read.GetFunctionLease()) == c.Function.Lease; m.Loaded {
		return m, nil
	}
	fn, err := v.Complete(c.Function, ws.node.Deps.Secrets.Open)
	if err != nil {
		return nil, ws.node.LogInternal(err)
	}
	m.Input, m.ValueSeed = wire.Text(fn.Input), fn.ValueSeed.Bytes()
	return m, nil
}
