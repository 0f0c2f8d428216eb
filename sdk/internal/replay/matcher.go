package replay

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Options holds the properties of a call that affect matching and delivery.
type Options struct {
	// Was lists earlier names of the step, and CompensationWas those of its declared compensation.
	Was, CompensationWas []string
	// Strict forbids the use of a record with other arguments.
	Strict bool
	// NotStrict keeps the call from inheriting Config.Strict.
	NotStrict bool
	// Validate returns an error if the result of a request wait or a callback does not fit its type. It must not panic.
	Validate func(output string) error
	// Renamed returns the reason why the code would misread that result, or "". It is set together with Validate.
	Renamed func(*apiv1.RecordedCall) string
	// Arguments returns the declaration of the call's input, with its defaults. It may be nil.
	Arguments func() any
	// AutoReply answers a request with null when the code reads it.
	AutoReply bool
}

// Digest returns the hash by which a replay recognizes the arguments of a call.
func Digest(input string) uint64 {
	var buffer [1024]byte // A small input needs no allocation.
	sum := sha256.Sum256(append(buffer[:0], input...))
	return binary.BigEndian.Uint64(sum[:])
}

// matcher finds the record of each call that a replay makes. A match by place is provisional until
// verify has accepted it.
type matcher struct {
	index
	cursor      *record // the ordered record that was used last
	highest     int     // the highest place of an ordered record that has been used
	position    uint32  // the entry of the loaded result that was delivered last
	replaying   bool    // the running code has run before
	finding     string  // see Change
	hasNewField bool    // a call has used a record that lacks an optional field

	handles map[string]bool // the ids of the callbacks that this run has created
}

// match gives a call its record, and reports whether there is one.
func (m *Machine) match(f *Future) bool {
	if len(m.loaded) == 0 {
		return false
	}
	if f.call.Kind == kindCallback {
		if m.handles == nil {
			m.handles = make(map[string]bool)
		}
		m.handles[f.call.Key] = true
	}
	m.unverified = append(m.unverified, callSite{future: f, position: m.position, afterEnd: m.reachedEnd()})
	var same, extended, candidate, taken, wrong *record
	for i := -1; i < len(f.options.Was); i++ {
		g := m.groups[groupKey{f.name(i), f.call.Kind}]
		if g == nil {
			continue
		}
		m.declare(g, f.call.Kind)
		same, candidate = older(same, m.byIdentity(g, f.call)), older(candidate, m.byPlace(g, f.call.Kind))
		extended, wrong = older(extended, m.byDefaults(g, f)), older(wrong, m.correctable(g, f))
		if list := g.taken[f.call.Digest]; len(list) > 0 {
			taken = older(taken, list[0])
		}
	}
	if extended != nil && older(same, extended) == extended {
		same, extended.Digest = extended, f.call.Digest // The later checks treat the record as equal.
		m.hasNewField = true
	}
	switch same = m.preferOptional(f, same); {
	case taken != nil && older(same, taken) == taken && m.revoke(taken):
		f.record, taken.future = taken, f
		m.advanceCursor(taken)
		m.noteOrphan(f)
	case same != nil:
		m.use(f, same)
	case taken != nil && (taken.Kind != kindSleep || taken == m.cursor):
		m.mismatch(fmt.Sprintf("the function calls %s with the arguments of the recorded call %s, but an earlier call of %s with other arguments "+
			"has used that record; guard the added call with Since", f.call.Name, taken.Ref, f.call.Name))
		return false
	case wrong != nil:
		m.correct(f, wrong)
	case candidate != nil && candidate.Key == "" && !hasStepKey(f.call) && !(f.implicit && f.options.Strict) && m.allowsPlace(candidate):
		m.useByPlace(f, candidate)
	default:
		return false
	}
	return true
}

// name returns the name of a call for i = -1, and otherwise one of its earlier names.
func (f *Future) name(i int) string {
	if i < 0 {
		return f.call.Name
	}
	return f.options.Was[i]
}

// namesakes yields the keys of the groups that may hold the same work as the call.
func (f *Future) namesakes(yield func(groupKey) bool) {
	for i := -1; i < len(f.options.Was); i++ {
		if !yield(groupKey{f.name(i), f.call.Kind}) || !yield(groupKey{f.name(i), otherForm[f.call.Kind]}) {
			return
		}
	}
}

func (m *matcher) byDigest(g *group, call *apiv1.NewCall) *record {
	if g.removed && call.Kind == kindValue && isOrdered(call.Kind, call.Name) {
		return g.firstAfter(m.highest)
	}
	return g.withDigest(call.Digest)
}

// byPlace returns the record that a call with other arguments may use, or nil.
func (m *matcher) byPlace(g *group, kind apiv1.CallKind) *record {
	r := g.records.firstUnused()
	switch {
	case g.removed, kind == kindReply:
		return nil
	case kind == kindState:
		return g.firstAfter(m.highest)
	case kind == kindSleep && r != nil:
		if r = m.firstOrdered; m.cursor != nil {
			r = m.cursor.next
		}
		r = skipRemoved(r, forward)
	}
	if r == nil || r.group != g || r.future != nil || r.place < m.highest {
		return nil
	}
	return r
}

func forward(r *record) *record  { return r.next }
func backward(r *record) *record { return r.previous }

// skipRemoved skips the unused records whose name is in Config.Dropped.
func skipRemoved(r *record, step func(*record) *record) *record {
	for r != nil && r.future == nil && r.group.removed {
		r = step(r)
	}
	return r
}

func (m *Machine) use(f *Future, r *record) {
	f.record, r.future = r, f
	if r.group.counted {
		m.expected--
	}
	if r.pass(); r.AfterFailure {
		m.useOptional(f, r)
	}
	f.scope.highest = max(f.scope.highest, r.place)
	m.advanceCursor(r)
	m.queueResult(r)
	m.noteOrphan(f)
}

func (m *Machine) useByPlace(f *Future, r *record) {
	m.use(f, r)
	if r.Kind == kindState {
		return
	}
	g := r.group
	if g.taken == nil {
		g.taken = make(map[uint64][]*record)
	}
	f.byPlace, g.taken[r.Digest] = true, append(g.taken[r.Digest], r)
}

func (m *matcher) advanceCursor(r *record) {
	if r.ordered() {
		m.cursor, m.highest = r, max(m.highest, r.place)
	}
}

// revoke turns the call that has used r by place into a new call, and reports whether that was still possible.
// Unchanged code needs this after a rerun has deleted the record of one of several parallel calls.
func (m *Machine) revoke(r *record) bool {
	f := r.future
	if f.serial <= m.verifiedSerial || r.dropped || f.ended > 0 && r.Kind != kindRegistration {
		return false
	}
	f.byPlace, r.group.taken[r.Digest] = false, r.group.taken[r.Digest][1:]
	m.add(f)
	m.restoreOrder()
	m.noteAdded(f.call, r)
	return true
}

// declare notes that the code makes the group's calls, although this worker does not serve them.
func (m *matcher) declare(g *group, kind apiv1.CallKind) {
	if g.stray && kind == kindStep {
		g.counted = true
		m.expected += len(g.records)
	}
	g.stray = false
}

func older(a, b *record) *record {
	if a == nil || b != nil && b.place < a.place {
		return b
	}
	return a
}

// hasStray reports whether a record of the class has an unknown name, and is open or ended after position.
func (m *matcher) hasStray(class apiv1.CallKind, position uint32) bool {
	strays := m.strays[class]
	for len(strays) > 0 && !strays[len(strays)-1].group.stray {
		strays = strays[:len(strays)-1]
	}
	m.strays[class] = strays
	return len(strays) > 0 && strays[len(strays)-1].rank() > position
}

// reachedEnd reports whether the run has made the last recorded call that is not instant.
func (m *matcher) reachedEnd() bool { return m.lastAwaited == nil || m.lastAwaited.future != nil }

// Replaying reports whether the running code has run before, or runs only because its branch is unloaded.
func (m *Machine) Replaying() bool {
	return m.stopping.Load() || m.repeating.Load() || m.config.Offline == nil && m.replaying
}

// Past reports whether the execution has recorded calls that this run has not reached yet.
func (m *matcher) Past() bool { return m.expected > 0 || m.hasStray(kindStep, m.position) }

// Change describes the first difference between the code and the records that does not stall the function:
// a new call before the end of the records, or changed arguments. It returns "" if there is none.
func (m *matcher) Change() string { return m.finding }

// noteAdded notes a new call that precedes a record. If before is nil, it uses the first unused record.
func (m *matcher) noteAdded(call *apiv1.NewCall, before *record) {
	if m.finding != "" || isInstant(call.Kind) || before == nil && !m.Past() {
		return
	}
	if before == nil {
		before = m.loaded[slices.IndexFunc(m.loaded, func(r *record) bool { return r.future == nil && showsProgress(r.Kind) && !r.group.removed })]
	}
	m.finding = fmt.Sprintf("the function makes the new call %s before the recorded call %s", call.Ref, before.Ref)
}
