package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// againSuffix marks the reference name of a wait that replaces a dropped one; see reopen.
const againSuffix = "__again"

// matcher finds the record of each call that a replay makes.
type matcher struct {
	groups map[groupKey]*group
	counts map[string]int // the highest number in the reference names of each name

	loaded        []*record // in the order of their ids
	loadedEntries uint32    // the highest entry among them
	newest        *record
	position      uint32 // the entry of the loaded result that was delivered last
	replaying     bool   // the running code has run before

	expected int       // unused records that the code can still call
	strays   []*record // records of undeclared steps, with the latest result last
	added    string    // the first new effect since a result was last delivered
	finding  string    // see AddedCall
	warned   bool
}

type groupKey struct {
	name         string
	kind         apiv1.CallKind
	compensation bool
}

// group holds the loaded records of one kind and name, oldest first.
type group struct {
	records  []*record
	byDigest map[uint64][]*record // built at the first call that differs from the oldest unused record
	taken    map[uint64]*record   // records that went to a call with other arguments
	stray    bool                 // the code neither declares this step nor has called it
	ignored  bool                 // an unused record says nothing about the function's progress
}

func keyOf(r *apiv1.RecordedCall) groupKey { return groupKey{r.Name, r.Kind, r.Compensation} }

// isEffect reports whether repeating a call of this kind can be observed outside the execution.
func isEffect(kind apiv1.CallKind) bool {
	return kind >= apiv1.CallKind_CALL_KIND_STEP && kind <= apiv1.CallKind_CALL_KIND_START
}

// isInstant reports whether a call of this kind ends without an entry.
func isInstant(kind apiv1.CallKind) bool {
	return kind == apiv1.CallKind_CALL_KIND_VALUE || kind == apiv1.CallKind_CALL_KIND_STATE
}

// rank orders records by their results. A call without a result is last.
func (r *record) rank() uint32 { return cmp.Or(r.Entry, math.MaxUint32) }

func (m *Machine) load(calls []*apiv1.RecordedCall) {
	records := make([]record, len(calls))
	dropped := make(map[string]*record)
	m.loaded = make([]*record, 0, len(calls))
	m.size, m.replaying = len(calls), len(calls) > 0
	for i, c := range calls {
		r := &records[i]
		if old, again := strings.CutSuffix(c.Ref, againSuffix); again && dropped[old] != nil {
			r = dropped[old]
			r.RecordedCall = c
		} else {
			r.RecordedCall = c
			m.index(r)
		}
		switch {
		case c.Outcome == apiv1.RecordedCall_DROPPED:
			dropped[c.Ref] = r
		case c.Outcome == apiv1.RecordedCall_OPEN:
			m.open[c.Ref] = r
		case c.Entry > m.known:
			m.arrive(c.Entry)
		}
		m.loadedEntries = max(m.loadedEntries, c.Entry)
	}
	slices.SortStableFunc(m.strays, func(a, b *record) int { return cmp.Compare(a.rank(), b.rank()) })
}

func (m *Machine) index(r *record) {
	g := m.groups[keyOf(r.RecordedCall)]
	if g == nil {
		step := r.Kind == apiv1.CallKind_CALL_KIND_STEP
		g = &group{ignored: isInstant(r.Kind) || step && slices.Contains(m.config.Dropped, r.Name)}
		g.stray = step && !g.ignored && !m.config.Declared(r.Name)
		m.groups[keyOf(r.RecordedCall)] = g
	}
	g.records = append(g.records, r)
	switch {
	case g.stray && r.Outcome != apiv1.RecordedCall_DROPPED:
		m.strays = append(m.strays, r)
	case !g.stray && !g.ignored:
		m.expected++
	}
	m.loaded, m.newest = append(m.loaded, r), r
	m.counts[r.Name] = max(m.counts[r.Name], numberOf(r.Ref, r.Name))
}

// numberOf returns N for the reference name NAME__N, and otherwise 1.
func numberOf(ref, name string) int {
	digits, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(ref, name), "__"), "__")
	if n, err := strconv.Atoi(cmp.Or(digits, "1")); err == nil {
		return n
	}
	return 1
}

// newRef returns an unused reference name. A name that contains "__" always gets a number, so that
// it cannot collide with the second call of a shorter name.
func (m *matcher) newRef(name string) string {
	n := m.counts[name] + 1
	m.counts[name] = n
	if n == 1 && !strings.Contains(name, "__") {
		return name
	}
	return name + "__" + strconv.Itoa(n)
}

// match returns the record of a call, or nil if the call is new. was lists earlier names of a step.
func (m *Machine) match(call *apiv1.NewCall, was []string) *record {
	if len(m.groups) == 0 {
		return nil
	}
	var same, oldest, taken *record
	for i := -1; i < len(was); i++ {
		key := groupKey{call.Name, call.Kind, call.Compensation}
		if i >= 0 {
			key.name = was[i]
		}
		if g := m.groups[key]; g != nil {
			m.declare(g)
			same, oldest = older(same, g.withDigest(call.Digest)), older(oldest, g.oldest())
			taken = cmp.Or(taken, g.taken[call.Digest])
		}
	}
	if same == nil && taken != nil {
		m.Stall(fmt.Sprintf("the function calls %s with the arguments of the recorded call %s, but an earlier call of %s with other arguments "+
			"has used that record; guard the added call with Since", call.Name, taken.Ref, call.Name))
	}
	r := cmp.Or(same, oldest)
	if r == nil {
		return nil
	}
	g := m.groups[keyOf(r.RecordedCall)]
	if !g.ignored {
		m.expected--
	}
	if same == nil && isEffect(call.Kind) {
		m.noteChange(g, r)
	}
	return r
}

func (m *Machine) noteChange(g *group, r *record) {
	if g.taken == nil {
		g.taken = make(map[uint64]*record)
	}
	g.taken[r.Digest] = r
	if !m.warned && m.config.Changed != nil {
		m.warned = true
		m.config.Changed(r.Ref)
	}
}

// declare notes that the code calls the group's step, although this worker does not serve it.
func (m *matcher) declare(g *group) {
	if g.stray {
		g.stray = false
		m.expected += len(g.records)
	}
}

func older(a, b *record) *record {
	if a == nil || b != nil && b.Id < a.Id {
		return b
	}
	return a
}

// skipUsed removes the used records from the start of a list.
func skipUsed(records []*record) []*record {
	for len(records) > 0 && records[0].future != nil {
		records = records[1:]
	}
	return records
}

func (g *group) oldest() *record {
	if g.records = skipUsed(g.records); len(g.records) == 0 {
		return nil
	}
	return g.records[0]
}

func (g *group) withDigest(digest uint64) *record {
	if r := g.oldest(); r == nil || r.Digest == digest {
		return r
	}
	if g.byDigest == nil {
		g.byDigest = make(map[uint64][]*record, len(g.records))
		for _, r := range g.records {
			g.byDigest[r.Digest] = append(g.byDigest[r.Digest], r)
		}
	}
	records := skipUsed(g.byDigest[digest])
	if len(records) == 0 {
		delete(g.byDigest, digest)
		return nil
	}
	g.byDigest[digest] = records
	return records[0]
}

// strayAhead returns an unused record of an undeclared step that ended after the replay's position.
func (m *matcher) strayAhead() *record {
	for len(m.strays) > 0 && !m.groups[keyOf(m.strays[len(m.strays)-1].RecordedCall)].stray {
		m.strays = m.strays[:len(m.strays)-1]
	}
	if len(m.strays) == 0 || m.strays[len(m.strays)-1].rank() <= m.position {
		return nil
	}
	return m.strays[len(m.strays)-1]
}

// renamed returns the reason for a stall if a new call may be a recorded step under another name.
func (m *matcher) renamed() string {
	added := m.added
	m.added = ""
	if added == "" || m.strayAhead() == nil {
		return ""
	}
	i := slices.IndexFunc(m.strays, func(r *record) bool {
		return r.rank() > m.position && m.groups[keyOf(r.RecordedCall)].stray
	})
	r := m.strays[i]
	return fmt.Sprintf("the function makes the new call %s, but has not used the recorded call %s, whose step this worker does not declare; "+
		"add Was(%q) to the renamed step, or Dropped(%q) to the function", added, r.Ref, r.Name, r.Name)
}

// Replaying reports whether the running code has run before, or runs only because its branch is unloaded.
func (m *Machine) Replaying() bool { return m.stopping.Load() || m.repeating.Load() || m.replaying }

// Past reports whether the execution has recorded calls that this run has not reached yet.
func (m *matcher) Past() bool { return m.expected > 0 || m.strayAhead() != nil }

// AddedCall describes the first new call that the function made before it reached the end of its
// records, or returns "".
func (m *matcher) AddedCall() string { return m.finding }

func (m *matcher) noteAdded(call *apiv1.NewCall) {
	if isEffect(call.Kind) && m.added == "" {
		m.added = call.Ref
	}
	if m.finding != "" || isInstant(call.Kind) || !m.Past() {
		return
	}
	i := slices.IndexFunc(m.loaded, func(r *record) bool { return r.future == nil && !m.groups[keyOf(r.RecordedCall)].ignored })
	m.finding = fmt.Sprintf("the function makes the new call %s before the recorded call %s", call.Ref, m.loaded[i].Ref)
}
