package worker

import (
	"context"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// The receipt that leases a local step can be lost with its stream. The worker then does not know the lease, and sends
// its advance again on the next stream. The response repeats the receipt, so the node must not return the lease before
// that: the worker would start a step that another worker also runs. The node keeps the lease alive instead. It returns
// the lease only after the function's lease has ended, and a later heartbeat has shown that no receipt has arrived.

// adoptLocalSteps starts to renew the local steps that the worker does not know, but whose function it holds.
func (s *workerSession) adoptLocalSteps(v fsm.View) (err error) {
	defer fsm.CatchLost(&err)
	for _, function := range s.resumedFunctions() {
		steps, running := v.LocalSteps(function.Task, function.Lease)
		s.adopt(function, steps, running)
	}
	return nil
}

func (s *workerSession) resumedFunctions() (all []fsm.Extension) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for function := range s.resumed {
		all = append(all, function)
	}
	return all
}

func (s *workerSession) adopt(function fsm.Extension, steps []fsm.Leased, running bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	adopted, resumed := s.resumed[function]
	if !resumed || !running && len(adopted) == 0 {
		delete(s.resumed, function)
		return
	}
	for _, step := range steps {
		x := fsm.Extension{Task: step.Task, Lease: step.Lease}
		_, known := s.leases[x]
		if known || len(s.leases) >= maxAdopted || slices.ContainsFunc(adopted, func(l fsm.Leased) bool { return l.Lease == x.Lease }) {
			continue
		}
		s.leases[x] = sessionLease{length: leaseLength(step.ResponseMillis), confirmed: time.Now(), response: unsent, unreceived: true}
		adopted = append(adopted, step)
	}
	s.resumed[function] = adopted
}

// advanced records the response to an advance, which may have to wait for the writer. It sets a.unreceived.
func (s *workerSession) advanced(c *fsm.AdvanceFunction, a *reportAnswer) {
	released := a.advance.GetReleased() || a.err != nil && wire.Describe(a.err).Code == fsm.StaleLease
	if a.err != nil && !released {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trackLocalLocked(a, unsent, time.Now())
	function := fsm.Extension{Task: c.Task, Lease: c.Lease}
	adopted, resumed := s.resumed[function]
	if !resumed {
		return
	}
	delete(s.resumed, function)
	for _, r := range a.receipts { // A repeated receipt does not renew its lease.
		s.retryRenewalLocked(fsm.Extension{Task: fsm.TaskID{Exec: a.exec, Serial: r.ID}, Lease: r.Lease})
	}
	for _, step := range adopted {
		x := fsm.Extension{Task: step.Task, Lease: step.Lease}
		switch {
		case !s.leases[x].unreceived:
		case released && slices.ContainsFunc(c.Calls, func(call fsm.Call) bool { return call.Local && call.Ref == step.Ref }):
			a.unreceived = append(a.unreceived, x)
		default: // The worker does not wait for this receipt, so it may have begun the step and dropped it.
			delete(s.leases, x)
		}
	}
}

// returnUnreceived returns local steps to their queues, with the worker's permissions.
func (ws *workStream) returnUnreceived(ctx context.Context, leases []fsm.Extension) {
	for _, x := range leases {
		ws.node.Async(ctx, gate.Proposal{Body: &fsm.ReturnLease{Task: x.Task, Lease: x.Lease}}, func(_ fsm.Outcome, err error) {
			if err != nil {
				ws.node.Deps.Log.Debug("failed to return a lease", "task", x.Task.String(), "err", err)
			}
		})
	}
}
