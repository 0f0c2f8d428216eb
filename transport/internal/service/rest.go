package service

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
	"github.com/pawlhq/pawl/transport/trial"
)

// rest lends the server to Conductor's REST API.
type rest struct{ node *node.Node }

// RESTDeps returns the dependencies of the REST API that a node provides. The server must add Own, Ready and Figures.
func RESTDeps(n *node.Node) conductor.Deps {
	r := rest{n}
	return conductor.Deps{
		Changes: r, Views: r, Waits: r, Polls: r, Trials: r, Gate: restGate{n.Gate}, Describe: restFault,
		Upcoming: n.Deps.Upcoming, Node: n.ClientAddr, PeerPolls: n.Deps.PeerPolls, ClusterID: n.ClusterID, Version: n.Deps.Version, Log: n.Deps.Log,
		Calls: &n.Calls, Refusals: &n.Refusals, Local: func() fsm.View { v, _ := n.Gate.Stale(context.Background()); return n.Present(v) },
		ServedQueues: func(ctx context.Context, namespace fsm.Namespace) map[fsm.Queue]bool {
			return servedQueues(gate.OnOwnAuthority(ctx, namespace), n)
		},
		Namespace: gate.NamespaceOf,
	}
}

func restFault(err error) conductor.Fault {
	f := wire.Describe(err)
	return conductor.Fault{
		Code: string(f.Code), Name: f.ConductorName, Status: f.HTTP, Message: f.Message, RetryAfter: f.RetryAfter, Rejection: f.Rejection,
	}
}

// Change proposes body and gives the machine's answer; a rejection is an error.
func (r rest) Change(ctx context.Context, id fsm.RequestID, body fsm.Body) (_ fsm.Outcome, err error) {
	if secret, ok := body.(*fsm.PutSecret); ok {
		if body, err = r.node.EncryptSecret(secret.Name, secret.Value); err != nil {
			return fsm.Outcome{}, err
		}
	}
	return r.node.Propose(ctx, node.ByREST, gate.Proposal{ID: id, Body: body})
}

// AwaitMembers implements conductor.Changes.
func (r rest) AwaitMembers(ctx context.Context, index uint64) []string {
	return AwaitMembers(ctx, r.node, index)
}

// Parsed refuses a definition with scripts that no engine can parse.
func (r rest) Parsed(ctx context.Context, source []byte, mayBeEmpty bool) error {
	return r.node.CheckScripts(ctx, source, mayBeEmpty)
}

// Faults finds the programs that no engine can parse.
func (r rest) Faults(ctx context.Context, programs []def.Program) ([]def.Problem, error) {
	return r.node.ScriptProblems(ctx, programs)
}

// Linearizable gives a view with everything that was acknowledged before.
func (r rest) Linearizable(ctx context.Context) (v fsm.View, err error) {
	_, err = r.node.Repeat(ctx, node.ByREST, func() (fsm.Outcome, error) {
		v, err = r.node.Gate.Linearizable(ctx)
		return fsm.Outcome{}, err
	})
	return r.node.Present(v), err
}

// Past is where executions are that have left State.
func (r rest) Past(ctx context.Context, v fsm.View) fsm.Past { return r.node.MeteredPast(ctx, v) }

// Reserve reserves memory for a read.
func (r rest) Reserve(ctx context.Context, payloadBytes int) error {
	return wire.Reserve(ctx, payloadBytes)
}

// At gives a view that has an entry.
func (r rest) At(ctx context.Context, index uint64) (fsm.View, error) {
	return r.node.Waiters.ViewAt(ctx, index)
}

// Until follows an execution.
func (r rest) Until(ctx context.Context, id fsm.ExecID, from uint64, look func(fsm.View) ([]fsm.ExecID, bool)) (fsm.View, error) {
	return r.node.Until(ctx, id, from, look)
}

// Poll leases tasks to a worker.
func (r rest) Poll(ctx context.Context, spec fsm.SlotSpec, wait time.Duration) ([]fsm.Leased, error) {
	return worker.Poll(ctx, r.node, spec, wait)
}

// HandBack gives back what did not reach its worker.
func (r rest) HandBack(ls []fsm.Leased) { worker.ReturnLeases(r.node, ls) }

// Try runs an execution on a machine of its own.
func (r rest) Try(ctx context.Context, t *trial.Trial) (trial.Outcome, error) {
	return r.node.RunTrial(ctx, t)
}

// restGate implements conductor.Gate.
type restGate struct{ g *gate.Gate }

// HasKey implements conductor.Gate.
func (r restGate) HasKey() bool { return r.g.HasKey() }

// Namespace implements conductor.Gate.
func (restGate) Namespace(ctx context.Context) (fsm.Namespace, string) {
	return gate.NamespaceOf(ctx), gate.NamespaceNameOf(ctx)
}

// Caller implements conductor.Gate.
func (restGate) Caller(ctx context.Context) *access.Caller { return gate.CallerOf(ctx) }

// Authenticate implements conductor.Gate.
func (r restGate) Authenticate(ctx context.Context, token string) (*access.Caller, error) {
	return r.g.Authenticate(ctx, token)
}

// Rules implements conductor.Gate.
func (r restGate) Rules(ctx context.Context) (*access.Rules, error) { return r.g.Rules(ctx) }

// LocalRules implements conductor.Gate.
func (r restGate) LocalRules(ctx context.Context) *access.Rules { return r.g.CurrentRules(ctx) }

// Allows implements conductor.Gate.
func (r restGate) Allows(ctx context.Context, p access.Permission, name string) bool {
	return r.g.Allows(ctx, p, name)
}

// Require implements conductor.Gate.
func (r restGate) Require(ctx context.Context, p access.Permission, name string) error {
	return r.g.Require(ctx, p, name)
}

// RequireResult implements conductor.Gate.
func (r restGate) RequireResult(ctx context.Context, definition string) error {
	return r.g.RequireResult(ctx, definition)
}

// RequireTask implements conductor.Gate.
func (r restGate) RequireTask(ctx context.Context, v fsm.View, id fsm.TaskID) error {
	return r.g.RequireTask(ctx, v, id)
}

// Authorize implements conductor.Gate.
func (r restGate) Authorize(ctx context.Context, body fsm.Body) error {
	return r.g.Authorize(ctx, body)
}
