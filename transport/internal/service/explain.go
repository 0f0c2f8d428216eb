package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/adviceproto"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

// Explain says what an execution and its open tasks wait for, or one task.
func (x *executions) Explain(ctx context.Context, req *apiv1.ExplainExecutionRequest) (*apiv1.ExplainExecutionResponse, error) {
	id, err := fsm.ParseID(req.Id)
	switch {
	case err != nil:
		return nil, wire.ReadError(wire.WrongID("id", req.Id, "an execution or task", "00000000-0006-8000-8000-000000000000"))
	case id.Serial != 0 && req.Ref != "":
		return nil, wire.ReadError(wire.BadField("ref", "requires an execution id, not a task id"))
	}
	v, err := x.node.ViewOf(ctx, req.Read, id.Exec)
	if err != nil {
		return nil, err
	}
	whole, ok := v.ExplainExecution(id.Exec)
	if !ok {
		return nil, wire.ReadError(wire.NotFound("execution", id.Exec.String()))
	}
	if req.Ref != "" {
		if id, ok = v.NewestTask(id.Exec, req.Ref); !ok {
			return nil, wire.ReadError(wire.NotFound("task", req.Ref))
		}
	}
	if id.Serial != 0 {
		whole.Reasons, whole.More = v.Explain(id), false
		if len(whole.Reasons) == 0 {
			return nil, wire.ReadError(wire.NotFound("task", req.Id))
		}
	}
	if id.Serial == 0 && whole.Status.Terminal() && whole.Status != fsm.Completed {
		advice, err := x.node.SafestRepair(ctx, v, id.Exec)
		if err != nil {
			return nil, wire.ReadError(x.node.LogInternal(err))
		}
		whole.Reasons[0].Text += repairSentence(whole.Status, advice) // The first reason is fsm.WhyEnded.
	}
	resp := &apiv1.ExplainExecutionResponse{
		Status: apiv1.Execution_Status(whole.Status), More: whole.More, Position: wire.Position(v).String(),
	}
	explainWakers(ctx, x.node, v, whole.Reasons)
	explainWorkers(ctx, x.node, v, whole.Reasons)
	for i := range whole.Reasons {
		resp.Reasons = append(resp.Reasons, waitReason(&whole.Reasons[i]))
	}
	return resp, nil
}

// repairSentence introduces the result of SafestRepair. A terminated execution was usually stopped on purpose.
func repairSentence(status fsm.Status, advice string) string {
	if advice == "" {
		return ""
	}
	if status == fsm.Terminated {
		return " Repair, only if it must still run: " + advice + "."
	}
	return " Repair: " + advice + "."
}

func waitReason(r *fsm.Reason) *apiv1.WaitReason {
	m := &apiv1.WaitReason{
		TaskId: r.Task.String(), Ref: r.Ref, Kind: r.Kind, Text: wire.ValidText(r.Text), Depth: int32(r.Depth),
		Until: wire.Timestamp(r.Until), Count: int64(r.Count), Queue: string(r.Queue), TaskType: r.Type,
		Policy: r.Policy, Key: wire.ValidText(r.Key), Remedy: remedyOf(r), Location: r.Location, Advice: adviceproto.Encode(r.Advice),
	}
	if p := r.Parts; p != nil {
		if m.Summary, m.Details = wire.ValidText(p.Summary), wire.ValidText(p.Details); p.HasRun {
			m.LastError = new(wire.ValidText(p.LastError))
		}
	}
	for _, id := range r.Of {
		m.Of = append(m.Of, id.String())
	}
	for _, name := range r.Names {
		m.Names = append(m.Names, wire.ValidText(name))
	}
	return m
}

// workerLookupTime limits how long an unreachable node can delay an explanation.
const workerLookupTime = 250 * time.Millisecond

// explainWorkers corrects the reasons of tasks whose workers are connected, but do not respond, are blocked, are full or
// belong to another program. State has no record of connections, so it reports that such a queue has no worker.
func explainWorkers(ctx context.Context, n *node.Node, v fsm.View, reasons []fsm.Reason) {
	queued := func(r fsm.Reason) bool { return r.Kind == fsm.WhyNoWorker || r.Kind == fsm.WhyBehind }
	if n.Deps.Overview == nil || !slices.ContainsFunc(reasons, func(r fsm.Reason) bool { return queued(r) || r.Kind == fsm.WhyLeased }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, workerLookupTime)
	defer cancel()
	all, _ := n.Workers(ctx)
	loads := sync.OnceValue(v.WorkerLoads)
	for i := range reasons {
		r := &reasons[i]
		if r.Kind == fsm.WhyLeased {
			r.Text += describeBlockedHolder(all, v, r)
		}
		if !queued(*r) {
			continue
		}
		switch text := cmp.Or(describeSilentWorker(all, r.Queue, r.Caller), describeBlockedWorker(all, r), describeMissingProgram(all, r), describeFullWorkers(all, loads, r)); {
		case text == "", r.Owners.Words != "" && r.Kind == fsm.WhyBehind && strings.Contains(r.Text, r.Owners.Words):
		case r.Kind == fsm.WhyNoWorker:
			r.Text, r.Advice = text, nil
			if text == describeMissingProgram(all, r) {
				r.Advice = r.Owners.Commands
			}
		default:
			r.Text += " " + text
		}
	}
}

// describeBlockedHolder returns the sentence to append if the worker of a leased task is blocked, or "".
func describeBlockedHolder(all []node.Worker, v fsm.View, r *fsm.Reason) string {
	for _, w := range all {
		if !slices.Contains(w.BlockedQueues, r.Queue) {
			continue
		}
		if t, _ := v.Task(r.Task); t.Worker == w.Name {
			return fmt.Sprintf(" The worker has been blocked for %s, by this task or by other code.", w.Blocked.Round(time.Second))
		}
	}
	return ""
}

// describeBlockedWorker names a worker that cannot start a queued task. It returns "" if another worker can start it.
func describeBlockedWorker(all []node.Worker, r *fsm.Reason) (text string) {
	for _, w := range all {
		switch {
		case !slices.Contains(w.Queues, r.Queue), !w.MayRun(r.Caller), w.Polls && w.Silent > worker.PollerShown:
		case slices.Contains(w.BlockedQueues, r.Queue):
			text = fmt.Sprintf("Worker %q serves %q, but has been blocked for %s, so it gets no tasks. "+
				"Wait for the code that blocks it, start another worker, or restart it.", w.Name, r.Queue, w.Blocked.Round(time.Second))
		default:
			return ""
		}
	}
	return text
}

// describeFullWorkers names the step that occupies the most slots of a queue's workers. It returns "" unless the queue
// has workers with a stream, and none of them has a free slot that the task may use.
func describeFullWorkers(all []node.Worker, loads func() map[string]fsm.WorkerLoad, r *fsm.Reason) string {
	name, load, problem := "", fsm.WorkerLoad{}, "have no free slot"
	for _, w := range all {
		switch {
		case !slices.Contains(w.Queues, r.Queue), !w.MayRun(r.Caller), w.Silent > 0:
		case w.Polls, w.Free > 0 && (!r.StalledRetry || w.Free > loads()[w.Name].Tasks):
			return ""
		case loads()[w.Name].Tasks > load.Tasks:
			if name, load = w.Name, loads()[w.Name]; w.Free > 0 {
				problem = "keep their last free slots for calls that are not stalled"
			}
		}
	}
	if name == "" {
		return ""
	}
	slots := fmt.Sprintf("%d slots", load.Tasks)
	if load.Tasks == 1 {
		slots = "1 slot"
	}
	return fmt.Sprintf("The workers of %q %s. %q occupies %s of worker %q. If that step hangs, give it a timeout, and restart the worker. "+
		"Otherwise add workers, or limit the step with a policy: docs/policies.md.", r.Queue, problem, load.Step, slots, name)
}

// describeMissingProgram explains why the workers of a queue do not receive an own step. It returns "" if one of them
// may run the step, or if the queue has no worker.
func describeMissingProgram(all []node.Worker, r *fsm.Reason) string {
	other := ""
	for _, w := range all {
		switch {
		case !slices.Contains(w.Queues, r.Queue), w.Polls && w.Silent > worker.PollerShown:
		case w.MayRun(r.Caller):
			return ""
		default:
			other = w.Name
		}
	}
	if other == "" {
		return ""
	}
	if r.Owners.Words != "" {
		return fmt.Sprintf("Worker %q serves %q, but belongs to another program.%s", other, r.Queue, r.Owners.Words)
	}
	return fmt.Sprintf("No worker serves both step %q and its caller, function %q. Worker %q serves other functions, so its step may be different code. "+
		"Start the caller's program. If the step has moved to another program, serve it in the caller's program again until this task has finished.",
		r.Queue, r.Function, other)
}

// describeSilentWorker names the worker of a queue that responded last. It returns "" if the queue has a responsive
// worker, or no worker.
func describeSilentWorker(all []node.Worker, queue fsm.Queue, caller fsm.CallerID) string {
	var last *node.Worker
	for i, w := range all {
		switch {
		case !slices.Contains(w.Queues, queue), !w.MayRun(caller), w.Polls && w.Silent > worker.PollerShown:
		case w.Polls || w.Silent == 0:
			return ""
		case last == nil || w.Silent < last.Silent:
			last = &all[i]
		}
	}
	if last == nil {
		return ""
	}
	return fmt.Sprintf("Worker %q serves %q, but has not responded for %s, so it gets no tasks. Check its process, CPU limit and network, or restart it.",
		last.Name, queue, last.Silent.Round(time.Second))
}
