package fsm

import (
	"math"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A rate with a cost counts units. Each lease reserves the same number of them, so a queue can compute its permits
// without reading its tasks. The completion of the task replaces the reservation with the real cost.

// RateCosts is the State version from which the rate of a policy can have a cost.
const RateCosts = Version17

// reservation records the units that the latest lease of an open task has added to a window. The task stores it,
// because the policy may change before the task completes.
type reservation struct {
	limit limitKey
	at    Millis
	units uint32
	// renewable means that the worker has postponed the task. The next lease replaces the reservation, so a task that
	// polls does not use up the budget.
	renewable bool
}

func (x *reservation) fields(f *store.Codec) {
	store.Str(f, 1, &x.limit)
	store.Signed(f, 2, &x.at)
	store.Num(f, 3, &x.units)
	f.Flag(4, &x.renewable)
}

func (c *PutPolicy) feature() *Feature {
	if p, _ := def.ParsePolicy(c.Source); p != nil && p.HasCost() {
		return featureRateCosts
	}
	return featurePolicies
}

func (s *State) parsePolicy(source []byte) (*def.Policy, []def.Problem) {
	if s.since(RateCosts) {
		return def.ParsePolicy(source)
	}
	return def.ParsePolicyWithoutCosts(source)
}

func (t *task) reservations() []reservation {
	if t.rare == nil || t.rare.reservations == nil {
		return nil
	}
	return *t.rare.reservations
}

func (r *rareState) reservationFields(f *store.Codec) {
	if r.reservations == nil && f.Has(99) {
		r.reservations = new([]reservation)
	}
	if r.reservations != nil {
		store.List(f, 99, r.reservations, (*reservation).fields)
	}
}

// setReservations replaces the reservations of a task that the caller may change.
func (t *task) setReservations(list []reservation) {
	if len(list) > 0 {
		t.changeRare(func(r *rareState) { r.reservations = new(list) })
	} else if len(t.reservations()) > 0 {
		t.changeRare(func(r *rareState) { r.reservations = nil })
	}
}

// reserve records the units that noteGrant has just added for the lease of a task.
func (s *State) reserve(t *task, l *limit, r rule) {
	if r.cost == nil {
		return
	}
	if g := &l.grants[len(l.grants)-1]; g.reservedFrom == 0 { // noteGrant has copied the list
		g.reservedFrom = s.now
	}
	t.setReservations(append(slices.Clip(t.reservations()), reservation{limit: l.name, at: s.now, units: r.reserve}))
}

// postponeReservations makes the reservations of a task renewable.
func (t *task) postponeReservations() {
	list := slices.Clone(t.reservations())
	for i := range list {
		list[i].renewable = true
	}
	t.setReservations(list)
}

// endReservations runs before a task is leased again. The units of a lost lease stay in the window.
func (s *State) endReservations(t *task) {
	for _, x := range t.reservations() {
		if r := s.ruleOf(x.limit); x.renewable && r.cost != nil {
			s.settleReservation(x, r, 0)
		}
	}
	t.setReservations(nil)
}

// settleCosts replaces the reservations of a task that is about to complete with its costs.
func (s *State) settleCosts(e *execution, t *task) {
	for _, x := range t.reservations() {
		r := s.ruleOf(x.limit)
		if r.cost == nil {
			continue
		}
		cost, ok := s.costOf(e, t, r.cost)
		if !ok {
			s.emit(Event{Kind: PolicyCostInvalid, Ref: r.policy.name})
			continue
		}
		s.emit(Event{Kind: PolicyCostSettled, Ref: r.policy.name, Retry: cost})
		s.settleReservation(x, r, cost)
	}
}

// settleReservation adds an excess at the current time, or removes a surplus from the grant that has the reservation.
func (s *State) settleReservation(x reservation, r rule, cost uint32) {
	l := s.mutLimit(x.limit)
	i := slices.IndexFunc(l.grants, func(g granted) bool { return g.reservedFrom != 0 && g.reservedFrom <= x.at && x.at <= g.at })
	if cost > x.units {
		s.noteUnits(l, r, cost-x.units)
	} else if i >= 0 {
		l.grants = slices.Clone(l.grants) // a View may see the list
		if l.grants[i].n -= min(l.grants[i].n, x.units-cost); l.grants[i].n == 0 {
			l.grants = slices.Delete(l.grants, i, i+1)
		}
	}
	s.refreshLimit(l, r)
}

// costEnv provides the data that a cost may read.
type costEnv struct {
	s *State
	e *execution
	t *task
}

// Get returns the task's output or input.
func (v *costEnv) Get(name string) (expr.Value, bool) {
	if name == "input" {
		return v.s.dataValue(v.e, v.t, inputOfTask(v.e, v.t, v.s.nodeOf(v.e, v.t.node))), true
	}
	return v.s.dataValue(v.e, v.t, v.t.output), name == "output"
}

// Range yields nothing, because a valid cost names its root.
func (*costEnv) Range(func(string, expr.Value) bool) {}

// costOf evaluates a cost and rounds it up. It returns false unless the value is a non-negative number.
func (s *State) costOf(e *execution, t *task, cost *expr.Template) (uint32, bool) {
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	v, err := cost.Eval(expr.Composite(&costEnv{s, e, t}), &b)
	s.spend((expr.MaxEvalSteps - b.Steps) / 1024)
	if err != nil || v.Missing() || v.Kind() != expr.Number {
		return 0, false
	}
	n, _ := strconv.ParseFloat(string(v.AppendJSON(nil)), 64) // an overflow returns infinity
	if !(n >= 0) {
		return 0, false
	}
	return uint32(min(math.Ceil(n), math.MaxUint32)), true
}

// unitsUsed returns the leases, starts or units in the window that ends now.
func (s *State) unitsUsed(l *limit, r rule) (used int64) {
	for _, g := range l.grants {
		if g.at > s.now-r.window {
			used += int64(g.n)
		}
	}
	return used
}

// costText explains a rate with a cost that has no permit.
func (x *explainer) costText(l *limit, r rule, until Millis) string {
	earlier := ""
	if l.inflight > 0 {
		earlier = ", or earlier if running tasks use less than they have reserved"
	}
	return join(itoa(x.s.unitsUsed(l, r)), " of ", itoa(int64(r.rate)), " units per ", itoa(int64(r.window/1000)), " s are used or reserved, and a task reserves ",
		itoa(int64(r.reserve)), ". The next task starts", x.in(until), earlier, ".")
}

// verifyReservations checks that only open tasks have reservations, and at most one for each policy.
func (s *State) verifyReservations() error {
	for id, t := range s.tasks.All() {
		for _, x := range t.reservations() {
			if !t.open() || len(t.reservations()) > MaxPoliciesOfType || x.limit.kind() != limitOfTasks || x.units == 0 || x.at > s.now {
				return broken("task ", id.String(), ": has an invalid reservation for ", x.limit.String())
			}
		}
	}
	return nil
}
