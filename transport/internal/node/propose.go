package node

import (
	"context"
	"crypto/sha256"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Change proposes body and gives the machine's answer. Its errors are ready for the
// client; a rejection is one.
func (n *Node) Change(ctx context.Context, requestID string, body fsm.Body) (fsm.Outcome, error) {
	return n.ChangeFor(ctx, requestID, gate.Proposal{Body: body})
}

// Reasoned is the request of a verb that leaves an intervention.
type Reasoned interface {
	GetRequestId() string
	GetReason() string
}

// Intervene is Change with the reason of a request. While some nodes could not read one, no
// intervention is kept, and the verb is done without it.
func (n *Node) Intervene(ctx context.Context, req Reasoned, body fsm.Body) (fsm.Outcome, error) {
	reason := req.GetReason()
	if reason != "" {
		known, err := n.Gate.HasVersion(ctx, fsm.InterventionsRecorded)
		if err != nil {
			return fsm.Outcome{}, wire.ReadError(n.LogInternal(err))
		}
		if !known {
			reason = ""
		}
	}
	return n.ChangeFor(ctx, req.GetRequestId(), gate.Proposal{Body: body, Reason: reason})
}

// DryRun is Change that changes nothing, for what fsm.DryRun takes.
func (n *Node) DryRun(ctx context.Context, body fsm.Body) (fsm.Outcome, error) {
	if err := n.Gate.Authorize(ctx, body); err != nil {
		return fsm.Outcome{}, wire.ReadError(n.LogInternal(err))
	}
	if err := gate.ValidateBody(body); err != nil {
		return fsm.Outcome{}, wire.ChangeError(wire.ClientFields(err))
	}
	v, err := n.View(ctx, nil)
	if err != nil {
		return fsm.Outcome{}, err
	}
	res, err := fsm.DryRun(v, n.MeteredPast(ctx, v), body)
	out, err := wire.RejectionAsError(fsm.Outcome{Position: wire.Position(v), Result: n.withRepairAdvice(ctx, n.VisiblePlans(ctx, res))}, err)
	if err != nil {
		return out, wire.ReadError(n.LogInternal(wire.ClientFields(err)))
	}
	return out, nil
}

// ChangeFor is Change for a proposal that has more than a body.
func (n *Node) ChangeFor(ctx context.Context, requestID string, p gate.Proposal) (fsm.Outcome, error) {
	var err error
	if p.ID, err = wire.RequestID(requestID); err != nil {
		return fsm.Outcome{}, wire.ChangeError(err)
	}
	out, err := n.Propose(ctx, ByConnect, p)
	if err != nil {
		return out, wire.ChangeError(n.LogInternal(wire.ClientFields(err)))
	}
	return out, nil
}

// Propose gives the machine's answer to p, after as many tries as retryPolicy allows. A rejection
// is an error. With one of a Bulk come the answers that are known: it is of those that are busy.
func (n *Node) Propose(ctx context.Context, by Caller, p gate.Proposal) (fsm.Outcome, error) {
	if err := n.RedactReport(ctx, p.Body); err != nil {
		return fsm.Outcome{}, err
	}
	c, err := n.Gate.Command(ctx, p)
	if err != nil {
		return fsm.Outcome{}, err
	}
	if err := n.checkDocument(ctx, c.Body); err != nil {
		return fsm.Outcome{}, err
	}
	if _, ok := c.Body.(*fsm.PutSecret); ok {
		if err := n.reencryptReferenceKeys(ctx, by); err != nil {
			return fsm.Outcome{}, err
		}
	}
	try := func() (fsm.Outcome, error) { return n.Gate.Propose(ctx, c) }
	if _, bulk := c.Body.(*fsm.Bulk); bulk {
		try = n.partly(ctx, c)
	}
	out, err := n.Repeat(ctx, by, try)
	out.Result = n.withRepairAdvice(ctx, n.VisiblePlans(ctx, out.Result))
	out, err = wire.RejectionAsError(out, err)
	return out, n.withoutSuggestion(ctx, err)
}

// Async proposes p without waiting for the log, and calls done exactly once, perhaps before it
// returns. A rejection comes as an error. The proposal continues when ctx ends.
func (n *Node) Async(ctx context.Context, p gate.Proposal, done func(fsm.Outcome, error)) {
	answer := func(out fsm.Outcome, err error) {
		if out, err = wire.RejectionAsError(out, err); err != nil {
			err = n.LogInternal(wire.ClientFields(n.withoutSuggestion(ctx, err)))
		}
		done(out, err)
	}
	c, err := n.Gate.Command(ctx, p)
	if err != nil {
		answer(fsm.Outcome{}, err)
		return
	}
	n.Gate.ProposeAsync(ctx, c, answer)
}

// partly gives the tries of a Bulk: each further one is for those executions that the machine
// was busy with. Each answers for all, as far as it is known, next to an error too.
func (n *Node) partly(ctx context.Context, c *fsm.Command) func() (fsm.Outcome, error) {
	var known fsm.Outcome
	return func() (fsm.Outcome, error) {
		out, err := n.Gate.Propose(ctx, c)
		known.Result.Rejection = out.Result.Rejection
		if err != nil || out.Result.Rejection != nil {
			return known, err
		}
		answers := out.Result.Items
		for i, item := range known.Result.Items {
			if IsBusy(item.Rejection) {
				known.Result.Items[i], answers = answers[0], answers[1:]
			}
		}
		known.Result.Items = append(known.Result.Items, answers...) // of the first try, all
		known.Position = out.Position
		rest := *c.Body.(*fsm.Bulk)
		rest.IDs = nil
		for _, item := range known.Result.Items {
			if IsBusy(item.Rejection) {
				rest.IDs = append(rest.IDs, item.Exec)
			}
		}
		next := *c // keeps the stamp, which also covers a part of the same request
		next.RequestID, next.Body = nextID(c.RequestID), &rest
		c = &next
		return known, nil
	}
}

// nextID gives the request id of a further part of a request: the same for the same
// request, so that all of it can be repeated.
func nextID(id fsm.RequestID) fsm.RequestID {
	if id.IsZero() {
		return id
	}
	sum := sha256.Sum256(id[:])
	copy(id[:], sum[:])
	return id
}
