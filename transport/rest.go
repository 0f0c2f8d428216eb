package transport

import (
	"context"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/trial"
)

// rest lends the server to Conductor's REST API.
type rest struct{ s *Node }

// restDeps returns the dependencies of the REST API that a node provides. The server must add Own, Ready and Figures.
func restDeps(n *Node) conductor.Deps {
	r := rest{n}
	return conductor.Deps{
		Changes: r, Views: r, Waits: r, Polls: r, Trials: r, Gate: restGate{n.gate}, Describe: restFault,
		Upcoming: n.deps.Upcoming, Node: n.clientAddr, PeerPolls: n.deps.PeerPolls, ClusterID: n.clusterID, Version: n.deps.Version, Log: n.deps.Log,
		Calls: &n.calls, Refusals: &n.refusals, Local: func() fsm.View { v, _ := n.gate.Stale(); return n.present(v) },
	}
}

// conductor builds Conductor's REST API.
func (s *Server) conductor() *conductor.API {
	d := restDeps(s.node)
	d.Own, d.Ready, d.Figures = checkPage, s.firstFailedCheck, s.figures
	return conductor.New(d)
}

// isREST reports whether a path belongs to Conductor's API. Such paths bypass http.ServeMux, which would redirect
// a doubled slash, and clients do not follow redirects.
func isREST(path string) bool {
	return strings.HasPrefix(path, "/api/") && !isDelivery(path) || path == "/health" || path == "/metrics" || path == "/api-docs" ||
		strings.HasPrefix(path, "/actuator/") || strings.HasPrefix(path, "/swagger-ui")
}

// isDelivery reports whether a path is that of a webhook or a callback, which have their own secrets.
func isDelivery(path string) bool {
	return strings.HasPrefix(path, "/webhooks/") || strings.HasPrefix(path, "/webhook/") || strings.HasPrefix(path, "/api/webhook/") ||
		strings.HasPrefix(path, callbackPrefix)
}

func restFault(err error) conductor.Fault {
	f := Describe(err)
	return conductor.Fault{
		Code: string(f.Code), Name: f.ConductorName, Status: f.HTTP, Message: f.Message, RetryAfter: f.RetryAfter, Rejection: f.Rejection,
	}
}

// Change proposes body and gives the machine's answer; a rejection is an error.
func (r rest) Change(ctx context.Context, id fsm.RequestID, body fsm.Body) (_ fsm.Outcome, err error) {
	if secret, ok := body.(*fsm.PutSecret); ok {
		if body, err = r.s.sealed(secret.Name, secret.Value); err != nil {
			return fsm.Outcome{}, err
		}
	}
	return r.s.propose(ctx, byREST, proposal{id: id, body: body})
}

// AwaitMembers implements conductor.Changes.
func (r rest) AwaitMembers(ctx context.Context, index uint64) []string {
	return r.s.awaitMembers(ctx, index)
}

// Parsed refuses a definition with scripts that no engine can parse.
func (r rest) Parsed(ctx context.Context, source []byte, mayBeEmpty bool) error {
	return r.s.parsed(ctx, source, mayBeEmpty)
}

// Faults finds the programs that no engine can parse.
func (r rest) Faults(ctx context.Context, programs []def.Program) ([]def.Problem, error) {
	return r.s.faults(ctx, programs)
}

// Linearizable gives a view with everything that was acknowledged before.
func (r rest) Linearizable(ctx context.Context) (v fsm.View, err error) {
	_, err = r.s.repeat(ctx, byREST, func() (fsm.Outcome, error) {
		v, err = r.s.gate.Linearizable(ctx)
		return fsm.Outcome{}, err
	})
	return r.s.present(v), err
}

// Past is where executions are that have left State.
func (r rest) Past(ctx context.Context, v fsm.View) fsm.Past { return r.s.meteredPast(ctx, v) }

// Reserve reserves memory for a read.
func (r rest) Reserve(ctx context.Context, payloadBytes int) error { return reserve(ctx, payloadBytes) }

// At gives a view that has an entry.
func (r rest) At(ctx context.Context, index uint64) (fsm.View, error) {
	return r.s.waiters.viewAt(ctx, index)
}

// Until follows an execution.
func (r rest) Until(ctx context.Context, id fsm.ExecID, from uint64, look func(fsm.View) ([]fsm.ExecID, bool)) (fsm.View, error) {
	return r.s.until(ctx, id, from, look)
}

// Poll leases tasks to a worker.
func (r rest) Poll(ctx context.Context, spec fsm.SlotSpec, wait time.Duration) ([]fsm.Leased, error) {
	return r.s.poll(ctx, spec, wait)
}

// HandBack gives back what did not reach its worker.
func (r rest) HandBack(ls []fsm.Leased) { r.s.handBack(ls) }

// Try runs an execution on a machine of its own.
func (r rest) Try(ctx context.Context, t *trial.Trial) (trial.Outcome, error) { return r.s.try(ctx, t) }

// firstFailedCheck returns the error of the first check that makes the node unready, or nil.
func (s *Server) firstFailedCheck(ctx context.Context) error {
	_, all := s.ready(ctx)
	for _, v := range all {
		if v.err != nil && !v.warns {
			return v.err
		}
	}
	return nil
}

// Polls returns the recent REST polls of this node.
func (s *Server) Polls() []conductor.PollData { return s.node.rest.Polls() }
