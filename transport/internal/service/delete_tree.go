package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// maxDescendants bounds the memory and the time that deleting one tree takes.
	maxDescendants = 100_000
	// maxListedDeletions bounds the ids in a response.
	maxListedDeletions = 1000
	// parentsPerSearch is the number of executions whose children one search finds.
	parentsPerSearch = 100
	// treeConcurrency is the number of commands in flight for one tree, so that they share commits.
	treeConcurrency = 128
	// terminateRounds bounds how often running executions are terminated. An execution can start
	// another child between the search and its termination.
	terminateRounds = 5
)

// tree is an execution with its descendants.
type tree struct {
	// levels holds the root, then its children, then their children, and so on.
	levels [][]fsm.ExecID
	// running holds the executions of each level that have not ended.
	running [][]fsm.ExecID
	// rootExists is false if the root has been deleted or has expired. Descendants may remain.
	rootExists bool
}

// DeleteTree deletes an execution with all of its descendants.
func (x *executions) DeleteTree(ctx context.Context, req *apiv1.DeleteExecutionTreeRequest) (*apiv1.DeleteExecutionTreeResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	requestID, err := wire.RequestID(req.RequestId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	d := treeDeletion{node: x.node, by: node.ByConnect, root: id, force: req.Force}
	var t *tree
	resp := &apiv1.DeleteExecutionTreeResponse{}
	if req.DryRun {
		if t, err = d.plan(ctx); err != nil {
			return nil, wire.ReadError(x.node.LogInternal(err))
		}
	} else {
		var at fsm.Position
		if t, at, err = d.run(ctx, requestID); err != nil {
			return nil, wire.ChangeError(x.node.LogInternal(wire.ClientFields(err)))
		}
		resp.Position = at.String()
	}
	ids := slices.Concat(t.levels...)
	if !t.rootExists && len(ids) > 1 {
		ids = ids[1:]
	}
	resp.Deleted = uint32(len(ids))
	for _, id := range ids[:min(len(ids), maxListedDeletions)] {
		resp.ExecutionIds = append(resp.ExecutionIds, id.String())
	}
	return resp, nil
}

// DeleteTree deletes an execution with all of its descendants.
func (r rest) DeleteTree(ctx context.Context, requestID fsm.RequestID, root fsm.ExecID, force bool) error {
	_, _, err := treeDeletion{node: r.node, by: node.ByREST, root: root, force: force}.run(ctx, requestID)
	return err
}

// treeDeletion deletes a tree with one DeleteExecution command for each execution.
type treeDeletion struct {
	node  *node.Node
	by    node.Caller
	root  fsm.ExecID
	force bool
}

// plan returns the executions that run would delete, or the reason why run would fail.
func (d treeDeletion) plan(ctx context.Context) (*tree, error) {
	t, err := d.find(ctx)
	if err == nil && !t.rootExists && len(t.levels) == 1 {
		err = &fsm.Rejection{Code: fsm.NotFound, Exec: d.root, Message: "execution " + d.root.String() + " not found",
			Conductor: "No such workflow found by id: " + d.root.String()}
	}
	return t, err
}

// run deletes the deepest level first and the root last. After an interruption, all remaining
// executions are still connected to the root, so a repeated call finds them.
func (d treeDeletion) run(ctx context.Context, requestID fsm.RequestID) (t *tree, at fsm.Position, err error) {
	if t, err = d.terminate(ctx); err != nil {
		return nil, at, err
	}
	for _, level := range slices.Backward(t.levels[1:]) {
		if at, err = d.each(ctx, level, func(id fsm.ExecID) fsm.Body { return &fsm.DeleteExecution{Exec: id, Force: d.force} }, fsm.NotFound); err != nil {
			return nil, at, err
		}
	}
	if !t.rootExists && len(t.levels) > 1 {
		return t, at, nil
	}
	out, err := d.node.Propose(ctx, d.by, gate.Proposal{ID: requestID, Body: &fsm.DeleteExecution{Exec: d.root, Force: d.force}})
	return t, out.Position, err
}

// terminate terminates the running executions of the tree, and returns the tree once all have
// ended. It terminates parents first: a running parent would react to the end of its child with
// a retry or a failure workflow.
func (d treeDeletion) terminate(ctx context.Context) (*tree, error) {
	for range terminateRounds {
		t, err := d.find(ctx)
		if err != nil || len(slices.Concat(t.running...)) == 0 {
			return t, err
		}
		for _, level := range t.running {
			// Conflict means that the execution has ended in the meantime.
			if _, err := d.each(ctx, level, func(id fsm.ExecID) fsm.Body { return &fsm.TerminateExecution{Exec: id} }, fsm.NotFound, fsm.Conflict); err != nil {
				return nil, err
			}
		}
	}
	return nil, &fsm.Rejection{Code: fsm.Busy, Exec: d.root, Message: "executions of the tree of " + d.root.String() + " keep starting; try again later"}
}

// each proposes one command for each execution and ignores rejections with the given codes.
// It returns the position of the latest command.
func (d treeDeletion) each(ctx context.Context, ids []fsm.ExecID, command func(fsm.ExecID) fsm.Body, ignored ...fsm.Code) (at fsm.Position, err error) {
	for batch := range slices.Chunk(ids, treeConcurrency) {
		outcomes, errs := make([]fsm.Outcome, len(batch)), make([]error, len(batch))
		var wg sync.WaitGroup
		for i, id := range batch {
			wg.Go(func() { outcomes[i], errs[i] = d.node.Propose(ctx, d.by, gate.Proposal{Body: command(id)}) })
		}
		wg.Wait()
		for i, err := range errs {
			if rejection, ok := errors.AsType[*fsm.Rejection](err); err != nil && (!ok || !slices.Contains(ignored, rejection.Code)) {
				return at, err
			}
			if outcomes[i].Position.Index > at.Index {
				at = outcomes[i].Position
			}
		}
	}
	return at, nil
}

// find reads the tree from one View. Without force, it refuses a tree with a running execution.
//
// It searches by parent instead of following the tasks of each execution. A restart removes the
// tasks of earlier attempts but not their children, and a task may wait for an execution that
// belongs to another parent.
func (d treeDeletion) find(ctx context.Context) (*tree, error) {
	var v fsm.View
	_, err := d.node.Repeat(ctx, d.by, func() (_ fsm.Outcome, err error) {
		v, err = d.node.Gate.Linearizable(ctx)
		return fsm.Outcome{}, err
	})
	if err != nil {
		return nil, err
	}
	past := d.node.Past(ctx, v)
	withRoot, err := v.With(d.root, past)
	if err != nil {
		return nil, err
	}
	root, exists := withRoot.Execution(d.root)
	t := &tree{levels: [][]fsm.ExecID{{d.root}}, running: [][]fsm.ExecID{nil}, rootExists: exists}
	if exists && !root.Status.Terminal() {
		t.running[0] = t.levels[0]
	}
	for limit := maxDescendants; ; {
		children, running, err := childrenOf(ctx, v, past, t.levels[len(t.levels)-1], limit)
		if err != nil {
			return nil, err
		}
		if len(children) == 0 {
			break
		}
		t.levels, t.running, limit = append(t.levels, children), append(t.running, running), limit-len(children)
	}
	if running := slices.Concat(t.running...); len(running) > 0 && !d.force {
		return nil, &fsm.Rejection{Code: fsm.Conflict, Exec: running[0], Message: fmt.Sprintf(
			"execution %s has not ended (%d in this tree have not); wait for the end, or use force to terminate and delete the tree", running[0], len(running))}
	}
	return t, nil
}

// childrenOf returns the children of some executions, in memory or archived, and those among them
// that have not ended. It fails if there are more than limit.
func childrenOf(ctx context.Context, v fsm.View, past fsm.Past, parents []fsm.ExecID, limit int) (children, running []fsm.ExecID, err error) {
	for batch := range slices.Chunk(parents, parentsPerSearch) {
		quoted := make([]string, len(batch))
		for i, id := range batch {
			quoted[i] = `"` + id.String() + `"`
		}
		q := fsm.Query{Where: "parentWorkflowId IN (" + strings.Join(quoted, ",") + ")", Limit: fsm.MaxPage, Past: past}
		for more := true; more; more = q.After != "" {
			page, err := v.Search(q)
			if err = errors.Join(err, ctx.Err()); err != nil {
				return nil, nil, err
			}
			for _, e := range page.Items {
				if children = append(children, e.ID); !e.Status.Terminal() {
					running = append(running, e.ID)
				}
			}
			if len(children) > limit {
				return nil, nil, wire.BadField("executionId", fmt.Sprintf("has more than %d descendants; delete some of its subtrees first", maxDescendants))
			}
			q.After = page.Next
		}
	}
	return children, running, nil
}
