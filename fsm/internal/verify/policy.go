package verify

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Policies checks policies, their scopes, and every row that is derived from the limits of tasks.
func Policies(s *state.State) error {
	sweeping, pending := false, map[state.LimitKey]bool{}
	var waking []state.LimitKey
	for _, i := range s.Agenda.All() {
		switch i.Kind {
		case state.ItemOpenSweep:
			sweeping = true
		case dispatch.ItemWakeLimits:
			waking = append(waking, state.LimitKey(i.Reason))
		case dispatch.ItemFailWaiting, dispatch.ItemAdmitMore:
			pending[state.LimitKey(i.Cursor)] = true
		}
	}
	if sweeping != (s.OpenSweep != nil) {
		return state.InvariantError("the sweep over open work and its agenda item do not match")
	}
	if err := cmp.Or(verifyScopes(s), verifyTaskLimits(s)); err != nil {
		return err
	}
	for k, l := range s.Limits.All() {
		late := l.Due.At != 0 && l.Due.At <= s.Now
		if pending[k] || late || slices.ContainsFunc(waking, k.HasPrefix) {
			continue
		}
		if err := verifyLimitIsSettled(s, l); err != nil {
			return state.InvariantError("limit ", k.String(), ": ", err.Error())
		}
	}
	return nil
}

func verifyScopes(s *state.State) error {
	listed, targets := 0, 0
	for k, sc := range s.Scopes.All() {
		if sc.Pending && s.OpenSweep == nil || len(sc.Policies) == 0 && !sc.Pending && sc.Inherited == "" || len(sc.Policies) > dispatch.MaxPoliciesOfType {
			return state.InvariantError("scope of ", k.Name, ": is pending without a sweep, or has too few or too many policies")
		}
		if p, ok := s.Policies.Get(sc.Inherited); sc.Inherited != "" && (!ok || !p.Parsed.Fair) {
			return state.InvariantError("scope of ", k.Name, ": inherits from a policy that is not fair")
		}
		for i, name := range sc.Policies {
			p, ok := s.Policies.Get(name)
			if !ok || k.Workflow != (p.Parsed.Workflows != nil) || !slices.Contains(p.Parsed.Targets(), k.Name) || i > 0 && (p.Parsed.Fair || k.Workflow) {
				return state.InvariantError("scope of ", k.Name, ": lists policy ", name, " wrongly")
			}
			listed++
		}
	}
	for name, p := range s.Policies.All() {
		targets += len(p.Parsed.Targets())
		if p.Recounting && s.OpenSweep == nil {
			return state.InvariantError("policy ", name, ": is recounting without a sweep")
		}
		if ends := p.Hold != nil && p.Hold.Until != 0; ends != s.Due.Has(p.Due) {
			return state.InvariantError("policy ", name, ": its hold and its timer do not match")
		}
	}
	if listed != targets {
		return state.InvariantError("a policy is missing from the scope of a target")
	}
	return nil
}

// waitlistKey identifies a waitlist in a recount.
type waitlistKey struct {
	limit state.LimitKey
	lane  uint64
}

// limitRecount holds the counts that the limits of all tasks add up to.
type limitRecount struct {
	inflight, waiting                   map[state.LimitKey]uint32
	ready, own                          map[waitlistKey]uint32
	keyed                               map[uint64]uint32
	members, subqueued, moved, failFast int
}

// verifyTaskLimits recounts limits, waitlists and lanes from the tasks.
func verifyTaskLimits(s *state.State) error {
	c := limitRecount{
		inflight: map[state.LimitKey]uint32{}, waiting: map[state.LimitKey]uint32{},
		ready: map[waitlistKey]uint32{}, own: map[waitlistKey]uint32{}, keyed: map[uint64]uint32{},
	}
	for id, t := range s.Tasks.All() {
		if err := recountLimits(s, t, &c); err != nil {
			return state.InvariantError(id.String(), ": ", err.Error())
		}
	}
	if c.members != s.WaitlistMembers.Len() || c.subqueued != s.Subqueued.Len() || c.moved != s.MovedSubqueues.Len() || c.failFast != s.FailFast.Len() {
		return state.InvariantError("a row of a waitlist or a subqueue has no ready task")
	}
	offered, fronts := map[uint64]uint32{}, 0
	for k, l := range s.Limits.All() {
		if (k.Kind() == state.LimitOfTasks || k.Kind() == dispatch.LimitOfFunctions) && l.Inflight != c.inflight[k] || l.Waiting != c.waiting[k] {
			return state.InvariantError("limit ", k.String(), ": its counts differ from a recount")
		}
		for i := range l.Waitlists {
			x := &l.Waitlists[i]
			at := waitlistKey{k, state.LaneGroup(x.Queue, x.Lane)}
			if x.Ready != c.ready[at] || x.Own != c.own[at] || x.Ready+x.Own == 0 || x.Offered > x.Ready || (x.Tag != 0) != (x.Own > 0) {
				return state.InvariantError("limit ", k.String(), ": a waitlist differs from a recount")
			}
			if limit, ok := s.Fronts.Get(dispatch.FrontOf(s, x)); ok != (x.Offered > 0) || ok && limit != k {
				return state.InvariantError("limit ", k.String(), ": a waitlist and its front do not match")
			}
			offered[at.lane] += x.Offered
			fronts += int(min(x.Offered, 1))
		}
	}
	if fronts != s.Fronts.Len() {
		return state.InvariantError("a front has no waitlist")
	}
	for id, q := range s.Queues.All() {
		for _, l := range q.Lanes {
			if group := state.LaneGroup(id, l.N); l.Keyed != c.keyed[group] || l.Offered != offered[group] {
				return state.InvariantError("queue ", string(q.Name), ": the waitlists of ", l.Limit, " differ from a recount")
			}
		}
	}
	return nil
}

func recountLimits(s *state.State, t *state.Task, c *limitRecount) error {
	running := t.Place == state.PlaceLeased || t.Awaited()
	switch {
	case t.Limits() != "" && !running && t.Place != state.PlaceReady:
		return state.InvariantError("has limits, but is neither ready nor running")
	case s.OpenSweep == nil && dispatch.HasStaleLimits(s, t) && !s.ExecOf(t).Faulted:
		return state.InvariantError("has the limits of an earlier policy, and no sweep runs")
	}
	for x := range dispatch.EachLimit(t.Limits()) {
		if _, ok := s.Limits.Get(x.Name); !ok {
			return state.InvariantError("counts against a limit without a row")
		}
		if running {
			c.inflight[x.Name]++
			continue
		}
		if c.waiting[x.Name]++; x.FailsFast != s.FailFast.Has(state.FailFastKey{Limit: x.Name, Task: t.ID}) {
			return state.InvariantError("its row for failing fast does not match")
		} else if x.FailsFast {
			c.failFast++
		}
	}
	if running || !t.Limits().HasKey() {
		return nil
	}
	return recountWaitlist(s, t, c)
}

// recountWaitlist checks that a ready task is on exactly one waitlist.
func recountWaitlist(s *state.State, t *state.Task, c *limitRecount) error {
	k := t.SubqueuedKey()
	home, keyed := dispatch.HomeLimit(t.Limits())
	place, moved := dispatch.PlaceOfSubqueue(s, k.SubqueueKey)
	c.keyed[k.Lane]++
	c.ready[waitlistKey{place.Limit, k.Lane}]++
	if home.Fair {
		c.own[waitlistKey{home.Name, k.Lane}]++
	}
	l, ok := s.Limits.Get(place.Limit)
	if !ok || l.WaitlistIndex(t.Queue, t.Lane) < 0 {
		return state.InvariantError("is on a waitlist that does not exist")
	}
	if keyed > 1 {
		if c.subqueued++; !s.Subqueued.Has(k) {
			return state.InvariantError("is missing from its subqueue")
		}
		if first, _ := dispatch.FirstSubqueued(s, k.SubqueueKey); first != k {
			return nil
		}
	}
	if c.members++; moved {
		c.moved++
	}
	if !s.WaitlistMembers.Has(place.Member(l.Waitlists[l.WaitlistIndex(t.Queue, t.Lane)].ID, k)) {
		return state.InvariantError("is missing from its waitlist")
	}
	return nil
}

// verifyLimitIsSettled checks a limit for which no background work is pending. Work that has a permit must be offered,
// work that waits for a time must have a timer, and an unused row must have a reason to exist.
func verifyLimitIsSettled(s *state.State, l *state.Limit) error {
	if !s.Since(dispatch.IdleLimitsAreRemoved) {
		return nil
	}
	r := dispatch.RuleOf(s, l.Name)
	switch at, needed := dispatch.NextLimitEvent(s, l, r); {
	case !needed:
		return state.InvariantError("is unused and was not removed")
	case at > s.Now && (l.Due.At == 0 || l.Due.At > at):
		return state.InvariantError("has no timer for ", command.Itoa(int64(at)))
	}
	free := dispatch.FreePermitsUnder(s, l, r).Free
	for _, x := range l.Waitlists {
		if (x.Offered > 0) != (l.Leasable(&x, free) > 0) {
			return state.InvariantError("a waitlist is offered without a permit, or has a permit and is not offered")
		}
	}
	if _, found := dispatch.FirstFailFast(s, l.Name); found && dispatch.FailsNow(s, l, r.Policy) {
		return state.InvariantError("tasks wait although they must fail fast")
	}
	if id, parked := dispatch.FirstParked(s, l.Name); parked && l.Name.OfPolicy() && dispatch.StartPermits(s, l, r, id).Free != 0 {
		return state.InvariantError("an execution waits although the limit has a permit")
	}
	if id := dispatch.KeyStateOf(l, r.Policy).Burst.Newest; !id.IsZero() {
		if e, ok := s.Executions.Get(id); !ok || e.Quota != l.Name || e.QuotaState != state.QuotaWaits || !e.TopLevel() {
			return state.InvariantError("the newest execution of its burst does not wait for it")
		}
	}
	return nil
}

// verifyReservations checks that only open tasks have reservations, and at most one for each policy.
func verifyReservations(s *state.State) error {
	for id, t := range s.Tasks.All() {
		for _, x := range t.Reservations() {
			if !t.Open() || len(t.Reservations()) > dispatch.MaxPoliciesOfType || x.Limit.Kind() != state.LimitOfTasks || x.Units == 0 || x.At > s.Now {
				return state.InvariantError("task ", id.String(), ": has an invalid reservation for ", x.Limit.String())
			}
		}
	}
	return nil
}

// verifyRevisions checks that the newest revision of each document matches the registry.
func verifyRevisions(s *state.State) error {
	deleted := 0
	for k, r := range s.Revisions.All() {
		if k.Kind == state.DocumentDeleted {
			if _, last := s.NewestRevision(r.Kind, r.Name); last.Deletion != k.Number {
				return state.InvariantError(r.Kind.String(), " ", r.Name, ": is listed as deleted, but its newest revision is no deletion")
			}
			deleted++
			continue
		}
		n, _ := s.NewestRevision(k.Kind, k.Name)
		if uint64(n)-k.Number >= dispatch.MaxRevisions {
			return state.InvariantError(k.Kind.String(), " ", k.Name, ": has too many revisions")
		}
		if uint64(n) == k.Number && string(r.Source.Given()) != string(RegisteredSource(s, k.Kind, k.Name)) {
			return state.InvariantError(k.Kind.String(), " ", k.Name, ": differs from its newest revision")
		}
	}
	if deleted > dispatch.MaxDeletedDocuments {
		return state.InvariantError("too many deleted documents have revisions")
	}
	return nil
}

// RegisteredSource returns the document of a registered policy or task type, or nil.
func RegisteredSource(s *state.State, kind state.DocumentKind, name string) []byte {
	if t, ok := s.TaskTypes.Get(name); ok && kind == state.DocumentTaskType {
		return t.Parsed.Source
	}
	if p, ok := s.Policies.Get(name); ok && kind == state.DocumentPolicy {
		return p.Parsed.Source
	}
	return nil
}
