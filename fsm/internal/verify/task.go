package verify

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// verifyTask checks one record and adds it to the recount.
func verifyTask(s *state.State, e *state.Execution, t *state.Task, c *recounted) error {
	n := s.NodeOf(e, t.Node)
	if t.Open() {
		c.openAll++
	}
	if t.Open() || n.Kind == def.Fork && flow.HasUnexpandedBranches(t, n) {
		if t.Loop == 0 {
			c.open++
		} else {
			c.loops[t.Loop]++
		}
	}
	key := stepKey{ref: t.Ref, loop: t.Loop, iteration: t.Iteration}
	if last, seen := c.byStep[key]; seen {
		prior := s.TaskAt(e, last)
		if t.RetriedOf != last || !prior.Retried || t.Retry <= prior.Retry {
			return state.InvariantError(t.ID.String(), ": attempts of ", t.Ref, " are not a chain")
		}
	} else if t.RetriedOf != 0 {
		return state.InvariantError(t.ID.String(), ": replaces an attempt that is not there")
	}
	c.byStep[key] = t.ID.Serial
	bad := t.Status.Terminal() && !t.Status.Successful()
	if bad && n.Permissive && !n.Optional && t.PassedOn && t.Settled && !t.Retried {
		c.permBad++
	}
	if s.Bad.Has(t.ID) != bad {
		return state.InvariantError(t.ID.String(), ": row of failures does not match ", t.Status.String())
	}
	if t.Loop != 0 && !s.Iterations.Has(state.IterationKey{Exec: e.ID, Loop: t.Loop, Iteration: t.Iteration, Serial: t.ID.Serial}) {
		return state.InvariantError(t.ID.String(), ": has no row in its iteration")
	}
	if t.Retried && !t.Status.Terminal() || t.Settled && !t.Status.Terminal() {
		return state.InvariantError(t.ID.String(), ": is open, and retried or settled")
	}
	if t.Job != state.JobNone {
		c.jobs++
	}
	return cmp.Or(verifyFork(s, e, t, n), verifyJob(s, e, t, n), verifyPlace(s, e, t, n), verifyShortLease(s, t))
}

func verifyPlace(s *state.State, e *state.Execution, t *state.Task, n *def.Node) error {
	id := t.ID.String()
	if t.Open() == (t.Place == state.PlaceNone) {
		return state.InvariantError(id, ": ", t.Status.String(), " does not go with its place")
	}
	if (t.Place == state.PlaceReady && !t.Limits().HasKey()) != s.Ready.Has(t.ReadyKey()) {
		return state.InvariantError(id, ": ready row does not match its place")
	}
	row, leased := s.Leases.Get(t.LeaseKey())
	if (t.Place == state.PlaceLeased) != leased || leased && row != t.Lease || (t.Lease != 0) != leased || t.Lease > t.Last {
		return state.InvariantError(id, ": lease does not match its place")
	}
	if t.Place == state.PlaceLeased && t.Lease >= state.NewLease(s.Index+1, s.Incarnation, 0) {
		return state.InvariantError(id, ": lease is from the future")
	}
	if t.Place != state.PlaceWaiting && s.Waits.Has(t.ID) {
		return state.InvariantError(id, ": has a row of waits and does not wait")
	}
	if n.Kind == def.PullMessages && t.Place == state.PlaceWaiting && !s.Inbox.Has(state.PullKey(t.ID)) && !toRun(s, e, t) {
		return state.InvariantError(id, ": waits for messages without a row in the inbox")
	}
	if n.Kind == def.AwaitWebhook && t.Place == state.PlaceWaiting && !t.IsInactive() && !toRun(s, e, t) {
		if err := verifyHook(s, t); err != nil {
			return err
		}
	}
	if t.RareState().Assigned != nil && (t.Open() && n.Kind != def.Human || !s.Since(command.Version4)) {
		return state.InvariantError(id, ": is assigned and cannot be")
	}
	if t.Due.At == 0 {
		if t.Place == state.PlaceDelayed && e.Status != types.Paused && !e.Status.Terminal() && !e.Stopped(t) {
			return state.InvariantError(id, ": is delayed and has no timer")
		}
		if _, count := dispatch.Deadlines(s, t, n, build.TypeOfTask(s, t, n)); count > 0 && registry.TimersAreExact(s, n) && t.Place != state.PlaceParked && e.Status == types.Running && e.Sweep == state.SweepNone && !e.Over(t) {
			return state.InvariantError(id, ": has a limit and no timer")
		}
		return nil
	}
	if o, ok := s.Due.Get(t.Due); !ok || o.Task != t.ID || !t.Open() {
		return state.InvariantError(id, ": timer row does not match")
	}
	list, count := dispatch.Deadlines(s, t, n, build.TypeOfTask(s, t, n))
	for _, d := range list[:count] {
		if t.Due.At <= d.At {
			continue
		}
		// Types are read live, so a limit may have become shorter, and the background pass may not have reached the task.
		if flow.LacksTaskType(s, n) && !registry.TaskTypeHasRevisions(s, n.Name) || registry.TimersAreExact(s, n) || d.What == dispatch.DueReady || d.What == dispatch.DueAnswer {
			return state.InvariantError(id, ": timer is later than its limit")
		}
	}
	return nil
}

// verifyJob checks that a record with a job is where its workers find it, and that
// nothing else is.
func verifyJob(s *state.State, e *state.Execution, t *state.Task, n *def.Node) error {
	id := t.ID.String()
	q, queued := s.Queues.Get(t.Queue)
	asked := t.Loops.Verdict == state.VerdictAsked
	if t.Job == state.JobNone {
		switch {
		case !n.Kind.Leased() && (t.Grants != 0 || t.Granted != 0):
			return state.InvariantError(id, ": has no job, and leases of one")
		case t.Grants > state.MaxTries || t.Place == state.PlaceLeased && state.OwnWorker(t.Worker) && (t.Grants == 0 || t.Granted == 0):
			return state.InvariantError(id, ": is with a worker of the server, and has no time for that")
		case asked:
			return state.InvariantError(id, ": asks its condition by no job")
		case state.MayNeedJob(n.Kind) && queued:
			return state.InvariantError(id, ": has no job, and is in queue ", string(q.Name))
		case t.Loops.Verdict != state.VerdictNone && t.Loops.Verdict != state.VerdictOver && !e.Status.Terminal() && !s.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldLoops, Serial: t.ID.Serial}):
			return state.InvariantError(id, ": has an answer to its condition that nobody takes up")
		}
		return nil
	}
	switch {
	case !state.MayNeedJob(n.Kind):
		return state.InvariantError(id, ": has a job, and is of a kind that has none")
	case t.Place != state.PlaceReady && t.Place != state.PlaceLeased:
		return state.InvariantError(id, ": has a job, and is where no worker finds it")
	case !queued || q.Name != t.Job.Queue():
		return state.InvariantError(id, ": has a job, and is in another queue")
	case t.Grants > state.MaxTries || (t.Place == state.PlaceLeased) != (t.Granted != 0 && t.Lease != 0):
		return state.InvariantError(id, ": leases of its job do not go with its place")
	case asked != (n.Kind == def.DoWhile):
		return state.InvariantError(id, ": its job is not about its condition")
	}
	return nil
}

func verifyShortLease(s *state.State, t *state.Task) error {
	if t.ShortLease != 0 && (t.Place != state.PlaceLeased || state.OwnWorker(t.Worker) || !s.Since(dispatch.ShortLeases)) {
		return state.InvariantError(t.ID.String(), ": has a short lease, but is not leased to an external worker")
	}
	if t.Response != 0 && t.Place != state.PlaceLeased {
		return state.InvariantError(t.ID.String(), ": has the response timeout of a lease, but is not leased")
	}
	if t.RareState().Lost && t.Open() {
		return state.InvariantError(t.ID.String(), ": is open although its worker was lost")
	}
	return nil
}

// toRun reports whether the flow has not executed the record yet.
func toRun(s *state.State, e *state.Execution, t *state.Task) bool {
	return e.Over(t) || e.Sweep != state.SweepNone || s.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldBatch, Serial: t.ID.Serial})
}
