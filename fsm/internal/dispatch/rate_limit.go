package dispatch

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RatePermits returns the permits that the window that ends now has left.
func RatePermits(s *state.State, l *state.Limit, r Rule) Permits {
	if r.Rate == 0 {
		return Unlimited
	}
	free, needed := int64(r.Rate), int64(max(1, r.Reserve))
	for _, g := range slices.Backward(l.Grants) {
		if g.At <= s.Now-r.Window {
			break
		}
		if free -= int64(g.N); free < needed {
			return Permits{Why: state.WhyRate, Until: g.At + r.Window}
		}
	}
	return Permits{Free: int(free / needed)}
}

// UnitsUsed returns the leases, starts or units in the window that ends now.
func UnitsUsed(s *state.State, l *state.Limit, r Rule) (used int64) {
	for _, g := range l.Grants {
		if g.At > s.Now-r.Window {
			used += int64(g.N)
		}
	}
	return used
}

// MaxGrants bounds the grants that a limit remembers one by one. With up to
// MaxExact leases a window each is remembered and the limit is exact; above that
// those of one slice of the window count as if they were made at the last of them, so
// that a window never has more than allowed and waits at most a slice too long.
const (
	MaxExact  = 64
	MaxGrants = MaxExact + 2
)

// noteGrant records a lease or a start in the window of a policy's limit.
func noteGrant(s *state.State, l *state.Limit, r Rule) { noteUnits(s, l, r, max(1, r.Reserve)) }

func noteUnits(s *state.State, l *state.Limit, r Rule, units uint32) {
	if r.Rate == 0 {
		return
	}
	for len(l.Grants) > 0 && l.Grants[0].At <= s.Now-r.Window {
		l.Grants = l.Grants[1:]
	}
	l.Grants = AddGrant(l.Grants, s.Now, units, r.Rate, r.Window)
}

// AddGrant returns a copy of grants with more units at now. A View may see the original.
func AddGrant(grants []state.Granted, now types.Millis, units uint32, most int, window types.Millis) []state.Granted {
	out := append(make([]state.Granted, 0, min(len(grants)+1, MaxGrants+1)), grants...)
	if n := len(out); n > 0 && sameSlice(out[n-1].At, now, most, window) {
		out[n-1].At, out[n-1].N = now, addUnits(out[n-1].N, units)
	} else {
		out = append(out, state.Granted{At: now, N: units})
	}
	if len(out) <= MaxGrants {
		return out
	}
	if out[0].At > now-window { // limits were changed: keep it, as if it were younger
		out[1].N, out[1].ReservedFrom = addUnits(out[1].N, out[0].N), cmp.Or(out[0].ReservedFrom, out[1].ReservedFrom)
	}
	return out[1:]
}

// addUnits saturates at twice the highest limit, so refunds cannot bring a saturated grant below its limit.
func addUnits(a, b uint32) uint32 { return a + min(b, math.MaxUint32-a) }

// sameSlice says whether two leases are remembered as one.
func sameSlice(a, b types.Millis, most int, window types.Millis) bool {
	if most <= MaxExact {
		return a == b
	}
	return a == b || int64(a)*MaxExact/int64(window) == int64(b)*MaxExact/int64(window)
}

// A rate with a cost counts units. Each lease reserves the same number of them, so a queue can compute its permits
// without reading its tasks. The completion of the task replaces the reservation with the real cost.

// reserve records the units that noteGrant has just added for the lease of a task.
func reserve(s *state.State, t *state.Task, l *state.Limit, r Rule) {
	if r.Cost == nil {
		return
	}
	if g := &l.Grants[len(l.Grants)-1]; g.ReservedFrom == 0 { // noteGrant has copied the list
		g.ReservedFrom = s.Now
	}
	t.SetReservations(append(slices.Clip(t.Reservations()), state.Reservation{Limit: l.Name, At: s.Now, Units: r.Reserve}))
}

// EndReservations runs before a task is leased again. The units of a lost lease stay in the window.
func EndReservations(s *state.State, t *state.Task) {
	for _, x := range t.Reservations() {
		if r := RuleOf(s, x.Limit); x.Renewable && r.Cost != nil {
			settleReservation(s, x, r, 0)
		}
	}
	t.SetReservations(nil)
}

// SettleCosts replaces the reservations of a task that is about to complete with its costs.
func SettleCosts(s *state.State, e *state.Execution, t *state.Task) {
	for _, x := range t.Reservations() {
		r := RuleOf(s, x.Limit)
		if r.Cost == nil {
			continue
		}
		cost, ok := costOf(s, e, t, r.Cost)
		if !ok {
			s.Emit(command.Event{Kind: command.PolicyCostInvalid, Ref: r.Policy.Name})
			continue
		}
		s.Emit(command.Event{Kind: command.PolicyCostSettled, Ref: r.Policy.Name, Retry: cost})
		settleReservation(s, x, r, cost)
	}
}

// settleReservation adds an excess at the current time, or removes a surplus from the grant that has the reservation.
func settleReservation(s *state.State, x state.Reservation, r Rule, cost uint32) {
	l := MutLimit(s, x.Limit)
	i := slices.IndexFunc(l.Grants, func(g state.Granted) bool { return g.ReservedFrom != 0 && g.ReservedFrom <= x.At && x.At <= g.At })
	if cost > x.Units {
		noteUnits(s, l, r, cost-x.Units)
	} else if i >= 0 {
		l.Grants = slices.Clone(l.Grants) // a View may see the list
		if l.Grants[i].N -= min(l.Grants[i].N, x.Units-cost); l.Grants[i].N == 0 {
			l.Grants = slices.Delete(l.Grants, i, i+1)
		}
	}
	refreshLimit(s, l, r)
}

// costEnv provides the data that a cost may read.
type costEnv struct {
	s *state.State
	e *state.Execution
	t *state.Task
}

// Get returns the task's output or input.
func (v *costEnv) Get(name string) (expr.Value, bool) {
	if name == "input" {
		return render.DataValue(v.s, v.e, v.t, state.InputOfTask(v.e, v.t, v.s.NodeOf(v.e, v.t.Node))), true
	}
	return render.DataValue(v.s, v.e, v.t, v.t.Output), name == "output"
}

// Range yields nothing, because a valid cost names its root.
func (*costEnv) Range(func(string, expr.Value) bool) {}

// costOf evaluates a cost and rounds it up. It returns false unless the value is a non-negative number.
func costOf(s *state.State, e *state.Execution, t *state.Task, cost *expr.Template) (uint32, bool) {
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	v, err := cost.Eval(expr.Composite(&costEnv{s, e, t}), &b)
	s.Spend((expr.MaxEvalSteps - b.Steps) / 1024)
	if err != nil || v.Missing() || v.Kind() != expr.Number {
		return 0, false
	}
	n, _ := strconv.ParseFloat(string(v.AppendJSON(nil)), 64) // an overflow returns infinity
	if !(n >= 0) {
		return 0, false
	}
	return uint32(min(math.Ceil(n), math.MaxUint32)), true
}
