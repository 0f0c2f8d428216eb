package view

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

// accessPath is where executions that satisfy a condition are: in the union of spans.
type accessPath struct {
	Spans []span
	Rows  int
	// exact says that the condition holds for all that is in the spans, and that
	// none is in two of them.
	exact bool
}

// span is a range of an index that holds executions in the order of their times, or a
// list of them.
type span struct {
	kind   spanKind
	status types.Status
	text   string            // definition name, correlation id
	exec   types.ExecID      // itself, or its parent
	stalls *state.StallGroup // nil for all stalled executions
	lo, hi types.Millis      // created within them, both included
}

type spanKind uint8

const (
	spanTime        spanKind = iota // ByTime
	spanType                        // ByType of a name
	spanStatus                      // ByStatus of a status and name
	spanStalled                     // StallIndex of a group
	spanCorrelation                 // ByCorrelation, sorted by time when opened
	spanChildren                    // ByParent, sorted by time when opened
	spanOne                         // one execution
)

// maxSpans bounds the spans of one walk; what needs more walks along time.
const maxSpans = 1024

// PlanSearch returns the narrowest index ranges that contain all executions that can match c. ofTasks means that c is a
// condition on tasks.
func PlanSearch(v View, c *search.Condition, ofTasks bool) accessPath {
	p := planner{v: v, tasks: ofTasks}
	if a, ok := p.access(c, state.FirstTime, state.LastTime); ok {
		return a
	}
	a := p.sized([]span{{kind: spanTime, lo: state.FirstTime, hi: state.LastTime}})
	a.exact = c.Op == query.And && len(c.Kids) == 0
	return a
}

// planner looks for access paths. For tasks it leaves alone what is said of the task:
// its times, id and status.
type planner struct {
	v     View
	tasks bool
}

// sized counts the rows of index ranges without walking them.
func (p *planner) sized(spans []span) accessPath {
	a := accessPath{Spans: spans, exact: true}
	for i := range spans {
		n, exact := p.v.spanRows(&spans[i])
		a.Rows += n
		a.exact = a.exact && exact
	}
	return a
}

// access gives a path for c; none when only a walk through all would do.
func (p *planner) access(c *search.Condition, lo, hi types.Millis) (accessPath, bool) {
	switch c.Op {
	case query.And:
		return p.both(c, lo, hi)
	case query.Or:
		return p.either(c, lo, hi)
	}
	if low, high, exact, ok := p.times(c); ok {
		a := p.sized([]span{{kind: spanTime, lo: max(lo, low), hi: min(hi, high)}})
		a.exact = exact
		return a, true
	}
	if c.RequiresStall() {
		return p.stalls([]search.Condition{*c}, lo, hi), true
	}
	spans, ok := p.leaf(c, lo, hi)
	if !ok {
		return accessPath{}, false
	}
	a := p.sized(spans)
	if len(spans) > 0 && spans[0].kind >= spanCorrelation && a.Rows > search.MaxScan {
		return accessPath{}, false // too many to be sorted by time
	}
	return a, true
}

// either unites the paths of all alternatives.
func (p *planner) either(c *search.Condition, lo, hi types.Millis) (accessPath, bool) {
	var out accessPath
	for i := range c.Kids {
		a, ok := p.access(&c.Kids[i], lo, hi)
		if !ok || len(out.Spans)+len(a.Spans) > maxSpans {
			return accessPath{}, false
		}
		out.Spans = append(out.Spans, a.Spans...)
		out.Rows += a.Rows
	}
	return out, true
}

// both takes the narrowest path of the parts. Bounds of time narrow every path, and a
// status together with a type have a path of their own.
func (p *planner) both(c *search.Condition, lo, hi types.Millis) (accessPath, bool) {
	covered, found := 0, false // parts that the bounds of time say in full
	for i := range c.Kids {
		if low, high, exact, ok := p.times(&c.Kids[i]); ok {
			lo, hi, found = max(lo, low), min(hi, high), true
			if exact {
				covered++
			}
		}
	}
	best := p.sized([]span{{kind: spanTime, lo: lo, hi: hi}})
	best.exact = best.exact && covered == len(c.Kids)
	if requiresStall(c) {
		if best, found = p.stalls(c.Kids, lo, hi), true; best.exact {
			return best, true
		}
	}
	for i := range c.Kids {
		if _, _, _, timed := p.times(&c.Kids[i]); timed {
			continue
		}
		for j := i; j < len(c.Kids); j++ {
			a, ok := p.pair(&c.Kids[i], &c.Kids[j], lo, hi)
			if !ok {
				continue
			}
			parts := 1
			if j > i {
				parts = 2
			}
			a.exact = a.exact && covered+parts == len(c.Kids)
			if !found || a.Rows < best.Rows || a.Rows == best.Rows && a.exact {
				best, found = a, true
			}
		}
	}
	return best, found
}

// pair gives the path of one part, or of a status and a type together.
func (p *planner) pair(a, b *search.Condition, lo, hi types.Millis) (accessPath, bool) {
	if a == b {
		return p.access(a, lo, hi)
	}
	if a.Field == search.WorkflowType && b.Field == search.Status {
		a, b = b, a
	}
	if p.tasks || a.Field != search.Status || b.Field != search.WorkflowType {
		return accessPath{}, false
	}
	statuses, ok := statusesOf(a)
	names, named := p.names(b)
	if !ok || !named || len(statuses)*len(names) > maxSpans {
		return accessPath{}, false
	}
	var spans []span
	for _, status := range statuses {
		for _, name := range names {
			spans = append(spans, span{kind: spanStatus, status: status, text: name, lo: lo, hi: hi})
		}
	}
	return p.sized(spans), true
}

// times reads a condition on the time of the start. Exact says that the bounds are all
// that it says.
func (p *planner) times(c *search.Condition) (lo, hi types.Millis, exact, ok bool) {
	lo, hi = state.FirstTime, state.LastTime
	if p.tasks || c.Field != search.Start || len(c.Values) == 0 || !c.Values[0].Whole {
		return lo, hi, false, false
	}
	at := types.Millis(c.Values[0].Num)
	switch c.Op {
	case query.Equal:
		return at, at, true, true
	case query.Less:
		return lo, max(at, state.FirstTime+1) - 1, at > state.FirstTime, true
	case query.LessOrEqual:
		return lo, at, true, true
	case query.Greater:
		return min(at, state.LastTime-1) + 1, hi, at < state.LastTime, true
	case query.GreaterOrEqual:
		return at, hi, true, true
	case query.Between:
		if c.Values[1].Whole {
			return at, types.Millis(c.Values[1].Num), true, true
		}
	}
	return lo, hi, false, false
}

// leaf gives the ranges of a condition that an index answers.
func (p *planner) leaf(c *search.Condition, lo, hi types.Millis) (spans []span, ok bool) {
	if c.Field == search.WorkflowType {
		names, ok := p.names(c)
		for _, name := range names {
			spans = append(spans, span{kind: spanType, text: name, lo: lo, hi: hi})
		}
		return spans, ok
	}
	if c.Field == search.Status && !p.tasks {
		statuses, ok := statusesOf(c)
		for _, status := range statuses {
			names := p.v.statusNames(status)
			if len(spans)+len(names) > maxSpans {
				return nil, false
			}
			for _, name := range names {
				spans = append(spans, span{kind: spanStatus, status: status, text: name, lo: lo, hi: hi})
			}
		}
		return spans, ok
	}
	texts, ok := textsOf(c)
	if !ok || len(texts) > maxSpans {
		return nil, false
	}
	for _, text := range texts {
		s := span{text: text, lo: lo, hi: hi}
		switch id, err := types.ParseExecID(text); {
		case text == "":
			return nil, false // whatever has none
		case c.Field == search.Correlation:
			s.kind = spanCorrelation
		case c.Field == search.WorkflowID || c.Field == search.Parent:
			if err != nil {
				continue // no execution has it
			}
			s.exec, s.kind = id, spanOne
			if c.Field == search.Parent {
				s.kind = spanChildren
			}
		case c.Field == search.TaskID:
			task, err := types.ParseID(text)
			if err != nil {
				continue
			}
			s.exec, s.kind = task.Exec, spanOne
		default:
			return nil, false
		}
		spans = append(spans, s)
	}
	return spans, true
}

// names gives the definitions that a condition on the type allows: those it names, or
// those of executions that begin as it says.
func (p *planner) names(c *search.Condition) ([]string, bool) {
	if texts, ok := textsOf(c); ok {
		return texts, len(texts) <= maxSpans
	}
	prefix := ""
	switch {
	case c.Op == query.StartsWith:
		prefix = c.Values[0].Text
	case c.Op == query.Equal && len(c.Values[0].Parts) == 2 && c.Values[0].Parts[1] == "":
		prefix = c.Values[0].Parts[0]
	default:
		return nil, false
	}
	var names []string
	for next := prefix; ; {
		k, ok := p.v.firstType(next)
		if !ok || !strings.HasPrefix(k, prefix) {
			return names, true
		}
		if len(names) == maxSpans {
			return nil, false
		}
		names = append(names, k)
		next = command.Join(k, "\x00")
	}
}

// firstType is the first definition name of an execution at or after a text.
func (v View) firstType(name string) (string, bool) {
	for k := range StateOf(v).ByType.From(state.TypeKey{Name: name, Created: state.LastTime, Exec: state.NewestExec}) {
		return k.Name, true
	}
	return "", false
}

// statusNames gives the definitions that have executions of a status.
func (v View) statusNames(status types.Status) []string {
	var names []string
	for next := ""; len(names) <= maxSpans; {
		k, ok := v.firstOfStatus(status, next)
		if !ok {
			break
		}
		names = append(names, k)
		next = command.Join(k, "\x00")
	}
	return names
}

func (v View) firstOfStatus(status types.Status, name string) (string, bool) {
	for k := range StateOf(v).ByStatus.From(state.StatusKey{Status: status, Name: name, Created: state.LastTime, Exec: state.NewestExec}) {
		return k.Name, k.Status == status
	}
	return "", false
}

// spanRows counts a span, and says whether the count is exact for its bounds of time.
func (v View) spanRows(s *span) (rows int, exact bool) {
	if s.lo > s.hi {
		return 0, true
	}
	switch s.kind {
	case spanTime:
		t := StateOf(v).ByTime
		return t.Rank(state.TimeKey{Created: s.lo}) - t.Rank(state.TimeKey{Created: s.hi, Exec: state.NewestExec}), true
	case spanType:
		t := StateOf(v).ByType
		return t.Rank(state.TypeKey{Name: s.text, Created: s.lo}) - t.Rank(state.TypeKey{Name: s.text, Created: s.hi, Exec: state.NewestExec}), true
	case spanStatus:
		t := StateOf(v).ByStatus
		return t.Rank(state.StatusKey{Status: s.status, Name: s.text, Created: s.lo}) -
			t.Rank(state.StatusKey{Status: s.status, Name: s.text, Created: s.hi, Exec: state.NewestExec}), true
	case spanCorrelation:
		t := StateOf(v).ByCorrelation
		return t.Rank(state.CorrelationKey{Corr: s.text}) - t.Rank(state.CorrelationKey{Corr: s.text, Exec: state.NewestExec}), false
	case spanStalled:
		return StateOf(v).StallIndex.Count(s.stalls, s.lo, s.hi), true
	case spanChildren:
		t := StateOf(v).ByParent
		return t.Rank(state.ParentKey{Parent: s.exec, Exec: state.NewestExec}) - t.Rank(state.ParentKey{Parent: s.exec}), false
	}
	return 1, false
}
