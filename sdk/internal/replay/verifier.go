package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// verifier checks that a replay has not guessed. It runs before anything is sent, because only the later
// calls of a run show whether an earlier match was right. It visits each call once.
type verifier struct {
	unverified     []callSite
	verifiedSerial uint64

	// These fields describe the calls that have been visited.
	lastOrdered   *record
	firstAdded    *record // the first new call that is not instant
	highestRecord *record // the loaded, ordered record with the highest place
	highestChange *record // the same among the records that were used by place
	doubtfulValue *record // a value whose call is followed by another call than its record
	warned        bool

	registeredByPlace bool // a registration has other arguments than its record

	waiting  map[string]*branch // by pathKey; built on first use in each verification
	failures []failurePoint
	failing  *failurePoint // the origin of the error that fails the function, until it has been verified
}

// callSite is a call, with the progress of the replay when it was made.
type callSite struct {
	future   *Future
	position uint32
	afterEnd bool // see reachedEnd
}

// verify returns the reason why the code does not fit the records, or "". succeeds is set if the function
// is about to return or continue.
func (m *Machine) verify(succeeds bool) string {
	if m.config.Offline != nil && !m.config.Offline.Verifies() {
		return ""
	}
	if r := m.guards.firstUnused(); r != nil {
		return fmt.Sprintf("the execution has recorded the guard %s as true, but this worker's code has not called Since(%q); "+
			"deploy the newer code, or add Dropped(%q) to the function if the guard was removed", r.Ref, strings.TrimPrefix(r.Name, GuardPrefix), r.Name)
	}
	if r := m.cleanups.firstUnused(); r != nil && succeeds {
		return m.skippedCleanup("returns", r)
	}
	sites := m.unverified
	m.unverified, m.verifiedSerial, m.waiting = sites[:0], m.serial, nil
	defer clear(sites)
	for i, site := range sites {
		if reason := m.verifyCall(site, sites[i+1:]); reason != "" {
			return reason
		}
	}
	if r := m.rejections.firstUnused(); r != nil {
		return changedAnswer("no longer rejects", r, "a rejection")
	}
	if reason := cmp.Or(m.verifyNotMovedInto(sites), m.verifyFailure()); reason != "" {
		return reason
	}
	for _, site := range sites {
		if f := site.future; f.byPlace && !f.implicit && f.call.Kind != kindSleep {
			m.noteChanged(f.record)
		}
		m.release(site.future.record)
	}
	return ""
}

func (m *Machine) verifyCall(site callSite, later []callSite) (reason string) {
	f, r := site.future, site.future.record
	ordered := r.ordered()
	switch {
	case r.place == 0:
		if reason = m.verifyNew(site); m.firstAdded == nil && !isInstant(r.Kind) {
			m.firstAdded = r
		}
	case f.isCorrection():
		reason = m.verifyNew(site)
	case ordered && m.highestChange != nil && r.place < m.highestChange.place:
		reason = movedAndChanged(m.highestChange, "it now precedes "+r.Ref)
	case f.byPlace:
		reason = m.verifyPlace(f)
		m.registeredByPlace = m.registeredByPlace || r.Kind == kindRegistration
	case ordered && r.Kind == kindValue:
		reason = m.verifyValue(r, later)
	}
	if ordered {
		if m.lastOrdered = r; r.place > placeOf(m.highestRecord) {
			m.highestRecord = r
		}
	}
	return reason
}

func placeOf(r *record) int {
	if r == nil {
		return 0
	}
	return r.place
}

// verifyPlace checks a call that has used a record with other arguments.
func (m *Machine) verifyPlace(f *Future) string {
	r := f.record
	if !f.implicit && m.containsHandle(f.call.Input) {
		return fmt.Sprintf("the function passes a callback handle to %s with other arguments than the recorded call %s, so the handle "+
			"may have gone to another recipient; restore the order and the arguments, or guard the change with Since", f.call.Name, r.Ref)
	}
	if m.isStrict(f) && r.Held {
		return changedRetry(r)
	}
	if m.isStrict(f) && m.forwardOnly() {
		return fmt.Sprintf("the function calls the strict step %s with other arguments than the recorded call %s%s; restore the arguments, "+
			"or guard the change with Since%s", f.call.Name, r.Ref, changedField(f, r), m.correctionAdvice(r))
	}
	if m.isStrict(f) {
		return fmt.Sprintf("the function calls the strict step %s with other arguments than the recorded call %s; restore the arguments, "+
			"guard the change with Since, or add Dropped(%q) to the function if the recorded call was removed%s", f.call.Name, r.Ref, r.Name, changedField(f, r))
	}
	for _, other := range [...]*record{skipRemoved(r.previous, backward), skipRemoved(r.next, forward), r.group.live.firstUnused()} {
		if other != nil && other.future == nil {
			return movedAndChanged(r, "the function has not made the recorded call "+other.Ref)
		}
	}
	switch {
	case m.lastOrdered != nil && m.lastOrdered.place == 0:
		return movedAndChanged(r, "it follows the new call "+m.lastOrdered.Ref)
	case m.doubtfulValue != nil:
		return movedAndChanged(r, "the recorded value "+m.doubtfulValue.Ref+" may belong to another call")
	}
	if r.group.doubtful = r; r.place > placeOf(m.highestChange) {
		m.highestChange = r
	}
	return ""
}

func movedAndChanged(r *record, evidence string) string {
	return fmt.Sprintf("the function calls %s with other arguments than the recorded call %s, and the order of calls has changed too: %s; "+
		"guard the change with Since, or list removed calls in Dropped", r.Name, r.Ref, evidence)
}

// verifyValue checks the use of a recorded time, UUID or random number. Only its place identifies such a value.
func (m *Machine) verifyValue(r *record, later []callSite) string {
	next := slices.IndexFunc(later, func(s callSite) bool { return s.future.record.ordered() })
	if r.Orphaned && next >= 0 && later[next].future.record.Kind != kindValue && pathKey(r.future.call.Branch) == pathKey(r.Branch) {
		return "" // The record of its next call is missing or out of order.
	}
	if r.next != nil && (next < 0 || later[next].future.record != r.next) {
		m.doubtfulValue, r.group.doubtful = r, r
	}
	if user := r.following; user != nil && user.future != nil && !user.future.byPlace && user.future.serial > r.future.serial {
		return ""
	}
	var evidence string
	switch previous := skipRemoved(r.previous, backward); {
	case r.place < placeOf(m.highestRecord):
		evidence = "was made before " + m.highestRecord.Ref
	case r.Name == "uuid" && m.firstAdded != nil && !m.firstAdded.unsent && r.following != nil && r.following.future == nil:
		evidence = "was made before " + m.firstAdded.Ref // The next replay would load that call, and stall for the reason above.
	case previous != nil && previous.future == nil && r.following != nil && r.following.future == nil:
		evidence = "was made after " + previous.Ref
	default:
		return ""
	}
	return fmt.Sprintf("the function asks for a value of %s at another place than the recorded value %s, which %s; "+
		"guard an added value with Since, or add Dropped(%q) to the function if the recorded one was removed", r.Name, r.Ref, evidence, r.Name)
}

// verifyNew checks that a new call is not a recorded call that was edited, moved or renamed.
func (m *Machine) verifyNew(site callSite) string {
	f, call := site.future, site.future.call
	if g := m.groups[groupKey{call.Name, call.Kind}]; g != nil && g.doubtful != nil && !site.afterEnd {
		return fmt.Sprintf("the function makes the new call %s, and the recorded call %s may belong to it or to an earlier call of %s; "+
			"guard the added call with Since", call.Ref, g.doubtful.Ref, call.Name)
	}
	if call.Rejects {
		return m.verifyRejection(call)
	}
	if !isEffect(call.Kind) && call.Kind != kindRegistration {
		return ""
	}
	if r := m.cleanups.firstUnused(); r != nil && isEffect(call.Kind) {
		return m.skippedCleanup("makes the new call "+call.Ref, r)
	}
	if r := m.callbacks.firstUnused(); r != nil && isEffect(call.Kind) {
		return fmt.Sprintf("the function makes the new call %s without the recorded callback %s, whose answer may forbid it; "+
			"guard the change with Since, or add Dropped(%q) to the function if it is safe to continue", call.Ref, r.Ref, r.Name)
	}
	if reason := m.verifyKey(f); reason != "" {
		return reason
	}
	m.markPossibleRepeat(f)
	if r := m.unusedNamesake(f); r != nil {
		return fmt.Sprintf("the function makes the new call %s, but has not used the recorded call %s, which may be the same call; "+
			"guard the change with Since%s", call.Ref, r.Ref, m.advice(fmt.Sprintf(", or add Dropped(%q) to the function if the recorded call was removed", r.Name), ""))
	}
	if call.Kind == kindRegistration {
		return cmp.Or(m.verifyNotReregistered(f), m.verifyNotRenamed(site, kindRegistration), m.verifyRegistration(f))
	}
	return cmp.Or(m.verifyNotRenamed(site, kindStep), m.verifyNotRenamed(site, classOf(call.Kind)), m.verifyNotSkipped(site))
}

// otherForm maps a kind to the kind that runs the same work in another way.
var otherForm = [kindCount]apiv1.CallKind{kindStep: kindTask, kindTask: kindStep, kindChild: kindStart, kindStart: kindChild}

// unusedNamesake returns an unused record of the same step, task type or workflow as f, or nil.
func (m *Machine) unusedNamesake(f *Future) (r *record) {
	for key := range f.namesakes {
		if g := m.groups[key]; g != nil {
			r = older(r, g.live.firstUnused())
		}
	}
	return r
}

func (m *Machine) verifyNotRenamed(site callSite, class apiv1.CallKind) string {
	if !m.hasStray(class, site.position) {
		return ""
	}
	strays := m.strays[class]
	r := strays[slices.IndexFunc(strays, func(r *record) bool { return r.rank() > site.position && r.group.stray })]
	lacksWas := class == kindChild || class == kindTask || class == kindSend || site.future.call.Child
	if m.forwardOnly() {
		return m.replacedCall(site.future.call, r, !lacksWas && site.future.call.Kind == r.Kind)
	}
	if lacksWas {
		return fmt.Sprintf("the function makes the new call %s, but has not used the recorded call %s, whose name this worker does not declare; "+
			"guard the change with Since, or add Dropped(%q) to the function if both calls should run", site.future.call.Ref, r.Ref, r.Name)
	}
	return fmt.Sprintf("the function makes the new call %s, but has not used the recorded call %s, whose step this worker does not declare; "+
		"add Was(%q) to the renamed step, or Dropped(%q) to the function", site.future.call.Ref, r.Ref, r.Name, r.Name)
}

func (m *Machine) skippedCleanup(action string, r *record) string {
	return fmt.Sprintf("the function %s without the recorded call %s, which ran just before a stall and may have undone earlier work; "+
		"use `pawl execution cancel --force`%s, or add Dropped(%q) to the function if it is safe to continue", action, r.Ref, m.advice(" or a rerun", ""), r.Name)
}

// noteChanged reports an accepted match by place to the server, the log and Change.
func (m *Machine) noteChanged(r *record) {
	if !r.ChangedArguments {
		m.notes = append(m.notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_CHANGED_ARGUMENTS})
	}
	if m.warned {
		return
	}
	m.warned, m.finding = true, cmp.Or(m.finding, "the call "+r.Ref+" has other arguments than its record, and uses the record")
	if m.config.Changed != nil {
		m.config.Changed(r.Ref)
	}
}
