package transport

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// change proposes body and gives the machine's answer. Its errors are ready for the
// client; a rejection is one.
func (n *Node) change(ctx context.Context, requestID string, body fsm.Body) (fsm.Outcome, error) {
	return n.changeFor(ctx, requestID, proposal{body: body})
}

// audit commits the audit record of an operation before the operation starts. Its error is ready for the client.
func (n *Node) audit(ctx context.Context, action, target string) error {
	if err := n.gate.record(ctx, action, target); err != nil {
		return readError(n.noted(err))
	}
	return nil
}

// reasoned is the request of a verb that leaves an intervention.
type reasoned interface {
	GetRequestId() string
	GetReason() string
}

// intervene is change with the reason of a request. While some nodes could not read one, no
// intervention is kept, and the verb is done without it.
func (n *Node) intervene(ctx context.Context, req reasoned, body fsm.Body) (fsm.Outcome, error) {
	reason := req.GetReason()
	if reason != "" {
		known, err := n.gate.hasVersion(ctx, fsm.InterventionsRecorded)
		if err != nil {
			return fsm.Outcome{}, readError(n.noted(err))
		}
		if !known {
			reason = ""
		}
	}
	return n.changeFor(ctx, req.GetRequestId(), proposal{body: body, reason: reason})
}

// dryRun is change that changes nothing, for what fsm.DryRun takes.
func (n *Node) dryRun(ctx context.Context, body fsm.Body) (fsm.Outcome, error) {
	if err := n.gate.authorize(ctx, body); err != nil {
		return fsm.Outcome{}, readError(n.noted(err))
	}
	if err := validateBody(body); err != nil {
		return fsm.Outcome{}, changeError(clientFields(err))
	}
	v, err := n.view(ctx, nil)
	if err != nil {
		return fsm.Outcome{}, err
	}
	res, err := fsm.DryRun(v, n.meteredPast(ctx, v), body)
	out, err := refused(fsm.Outcome{Position: position(v), Result: n.visiblePlans(ctx, res)}, err)
	if err != nil {
		return out, readError(n.noted(clientFields(err)))
	}
	return out, nil
}

func (n *Node) changeFor(ctx context.Context, requestID string, p proposal) (fsm.Outcome, error) {
	var err error
	if p.id, err = RequestID(requestID); err != nil {
		return fsm.Outcome{}, changeError(err)
	}
	out, err := n.propose(ctx, byConnect, p)
	if err != nil {
		return out, changeError(n.noted(clientFields(err)))
	}
	return out, nil
}

// propose gives the machine's answer to p, after as many tries as retryPolicy allows. A rejection
// is an error. With one of a Bulk come the answers that are known: it is of those that are busy.
func (n *Node) propose(ctx context.Context, by caller, p proposal) (fsm.Outcome, error) {
	if err := n.redactReport(ctx, p.body); err != nil {
		return fsm.Outcome{}, err
	}
	c, err := n.gate.command(ctx, p)
	if err != nil {
		return fsm.Outcome{}, err
	}
	if err := n.checkDocument(c.Body); err != nil {
		return fsm.Outcome{}, err
	}
	if _, ok := c.Body.(*fsm.PutSecret); ok {
		if err := n.reencryptReferenceKeys(ctx, by); err != nil {
			return fsm.Outcome{}, err
		}
	}
	try := func() (fsm.Outcome, error) { return n.gate.propose(ctx, c) }
	if _, bulk := c.Body.(*fsm.Bulk); bulk {
		try = n.partly(ctx, c)
	}
	out, err := n.repeat(ctx, by, try)
	out.Result = n.visiblePlans(ctx, out.Result)
	out, err = refused(out, err)
	return out, n.withoutSuggestion(ctx, err)
}

// refused converts a rejection, or the refusal of a repeat, to an error.
func refused(out fsm.Outcome, err error) (fsm.Outcome, error) {
	if err == nil && out.Result.Rejection != nil {
		err = out.Result.Rejection
	} else if rej := out.Result.Refusal(); err == nil && rej != nil {
		err = rej
	}
	return out, err
}

// fieldNames gives for fields of commands the fields of requests that they come from.
var fieldNames = map[string]string{
	"task":             "taskId",
	"items":            "taskId",
	"ids":              "executionIds",
	"task_input":       "taskInput",
	"workflow_input":   "workflowInput",
	"execution":        "executionId",
	"delay_millis":     "delayMillis",
	"created_by":       "createdBy",
	"domains":          "taskToDomain",
	"callback_seconds": "callbackSeconds",
	"queue":            "name",
	"message":          "body",
	"policy":           "name",
	"duration":         "holdMillis",
	"if_revision":      "ifRevision",
}

// clientFields names the field at fault as the client knows it.
func clientFields(err error) error {
	var r *fsm.Rejection
	if !errors.As(err, &r) {
		return err
	}
	name, ok := fieldNames[r.Field]
	if !ok {
		return err
	}
	named := *r // the machine's own is shared
	if text, ours := strings.CutPrefix(r.Message, r.Field+": "); ours {
		named.Message = name + ": " + text
	}
	named.Field = name
	return &named
}

// async proposes p without waiting for the log, and calls done exactly once, perhaps before it
// returns. A rejection comes as an error. The proposal continues when ctx ends.
func (n *Node) async(ctx context.Context, p proposal, done func(fsm.Outcome, error)) {
	answer := func(out fsm.Outcome, err error) {
		if out, err = refused(out, err); err != nil {
			err = n.noted(clientFields(n.withoutSuggestion(ctx, err)))
		}
		done(out, err)
	}
	c, err := n.gate.command(ctx, p)
	if err != nil {
		answer(fsm.Outcome{}, err)
		return
	}
	n.gate.proposeAsync(ctx, c, answer)
}

// noted logs err when its text will not be shown to the client.
func (n *Node) noted(err error) error {
	if f := Describe(err); f.Code == CodeInternal {
		n.deps.Log.Error("request failed", "err", err)
	}
	return err
}

// view gives the state that a read asks for, at the current time, or an error that is ready for the client.
func (n *Node) view(ctx context.Context, r *apiv1.Read) (fsm.View, error) {
	v, err := n.appliedView(ctx, r)
	return n.present(v), err
}

// appliedView is view at the time of the last entry, whose digest is that of the replicas.
func (n *Node) appliedView(ctx context.Context, r *apiv1.Read) (fsm.View, error) {
	stale := r.GetConsistency() == apiv1.Read_STALE
	switch c := r.GetConsistency(); {
	case c != apiv1.Read_LINEARIZABLE && !stale:
		return fsm.View{}, readError(unknownValue("read.consistency", c.Descriptor()))
	case stale && r.GetAtLeast() != "":
		return fsm.View{}, readError(badField("read.atLeast", "cannot be combined with STALE"))
	case stale:
		v, err := n.gate.recent(ctx)
		if err != nil {
			return v, readError(err)
		}
		return v, nil
	case r.GetAtLeast() != "":
		return n.viewAt(ctx, "read.atLeast", r.GetAtLeast())
	}
	v, err := n.gate.Linearizable(ctx)
	if err != nil {
		return v, readError(n.noted(err))
	}
	return v, nil
}

// present advances a view to the current cluster time, because an idle cluster appends no entries.
func (n *Node) present(v fsm.View) fsm.View {
	if n.deps.Now == nil {
		return v
	}
	return v.At(n.deps.Now())
}

// past is where to look for what v does not show any more.
func (n *Node) past(ctx context.Context, v fsm.View) fsm.Past {
	if n.deps.Past == nil {
		return nil
	}
	return n.deps.Past(ctx, v)
}

// viewOf is view for a read about one execution, which may have left State.
func (n *Node) viewOf(ctx context.Context, r *apiv1.Read, id fsm.ExecID) (fsm.View, error) {
	v, err := n.view(ctx, r)
	if err != nil {
		return v, err
	}
	if v, err = v.With(id, n.meteredPast(ctx, v)); err == nil {
		err = reserve(ctx, v.ExecutionSize(id, false))
	}
	if err != nil {
		return v, readError(n.noted(err))
	}
	return v, nil
}

func (n *Node) viewAt(ctx context.Context, field, pos string) (fsm.View, error) {
	p, err := fsm.ParsePosition(pos)
	if err != nil {
		return fsm.View{}, readError(badField(field, "not a position that this API returned"))
	}
	v, err := n.gate.AtLeast(ctx, p)
	if err != nil {
		return v, readError(n.noted(err))
	}
	return v, nil
}

// handBack returns leases that did not reach their worker, so that others need not
// wait for their response timeouts.
func (n *Node) handBack(ls []fsm.Leased) {
	for i := range ls {
		l := &ls[i]
		back := proposal{body: &fsm.ReturnLease{Task: l.Task, Lease: l.Lease}, internal: true}
		n.async(context.Background(), back, func(_ fsm.Outcome, err error) {
			if err != nil {
				n.deps.Log.Debug("failed to return a lease", "task", l.Task.String(), "err", err)
			}
		})
	}
}

// restTime bounds the wait for leases that were offered when a worker left: they are
// granted within an entry, or come back at the next change of leader.
const restTime = 10 * time.Second

// handBackRest receives from a channel of leases until it is closed, and returns them
// all.
func (n *Node) handBackRest(leases <-chan fsm.Leased) {
	late := time.NewTimer(restTime)
	defer late.Stop()
	for {
		select {
		case l, ok := <-leases:
			if !ok {
				return
			}
			n.handBack([]fsm.Leased{l})
		case <-late.C:
			return
		}
	}
}

// within gives the time that a long poll may take: what the client asked for, less
// when its own deadline comes before, so that an empty answer still reaches it.
func within(ctx context.Context, millis int32) time.Duration {
	d := time.Duration(millis) * time.Millisecond
	if end, ok := ctx.Deadline(); ok {
		d = min(d, time.Until(end)-answerTime)
	}
	return max(d, 0)
}

// answerTime is kept for the answer of a long poll: what was offered to it before its
// end is waited for.
const answerTime = 300 * time.Millisecond
