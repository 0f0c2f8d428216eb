package replay

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
	"strconv"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	kindStep         = apiv1.CallKind_CALL_KIND_STEP
	kindTask         = apiv1.CallKind_CALL_KIND_TASK
	kindChild        = apiv1.CallKind_CALL_KIND_CHILD
	kindStart        = apiv1.CallKind_CALL_KIND_START
	kindSleep        = apiv1.CallKind_CALL_KIND_SLEEP
	kindSignal       = apiv1.CallKind_CALL_KIND_SIGNAL
	kindValue        = apiv1.CallKind_CALL_KIND_VALUE
	kindState        = apiv1.CallKind_CALL_KIND_STATE
	kindRegistration = apiv1.CallKind_CALL_KIND_COMPENSATION
	kindCancellation = apiv1.CallKind_CALL_KIND_CANCELLATION
	kindRequest      = apiv1.CallKind_CALL_KIND_REQUEST
	kindReply        = apiv1.CallKind_CALL_KIND_REPLY
	kindCallback     = apiv1.CallKind_CALL_KIND_CALLBACK
	kindSend         = apiv1.CallKind_CALL_KIND_SEND

	kindCount = kindSend + 1
)

const (
	// GuardPrefix starts the name of the value that records a change guard.
	GuardPrefix = "since."
	// CallbackID is the name of the value that identifies a callback's handle.
	CallbackID = "callback.id"
	// againSuffix marks the reference name of a call that replaces a dropped one; see reopen and correct.
	againSuffix = "__again"
)

// record is a call that the server has recorded, or that is about to be sent.
type record struct {
	*apiv1.RecordedCall
	future  *Future // nil until the function makes the call in this run
	dropped bool    // by this run
	unsent  bool    // the call is in the outbox
	// orderFixed means that a wait has returned the result without yielding, so it must not be reordered.
	orderFixed bool

	// The remaining fields are set for records that were loaded before the run.
	group          *group
	place          int     // the position among the loaded records, from 1
	previous, next *record // the nearest ordered records
	following      *record // the nearest later record that is not instant

	// These fields are set only after a retry.
	gate     *record // must be passed before a call can use this record; see linkGates
	passed   bool
	consumed bool    // the wait has received a message for an error handler
	callback *record // for a CallbackID: the callback that it identifies
	user     *record // the next optional effect in the branch, which has probably received the result
}

// rank orders records by their results. A call without a result is last.
func (r *record) rank() uint32 { return cmp.Or(r.Entry, math.MaxUint32) }

// isEffect reports whether repeating a call of this kind can be observed outside the execution.
func isEffect(kind apiv1.CallKind) bool {
	return kind >= kindStep && kind <= kindStart || kind == kindSend
}

// isDetached reports whether an effect of this kind is delivered even if its function fails or does not wait for it.
func isDetached(kind apiv1.CallKind) bool { return kind == kindStart || kind == kindSend }

// readsInbox reports whether a call of this kind takes a message from the execution's inbox.
func readsInbox(kind apiv1.CallKind) bool { return kind == kindSignal || kind == kindRequest }

// WaitsForMessage reports whether a call of this kind waits for a signal, a request or a callback.
func WaitsForMessage(kind apiv1.CallKind) bool { return readsInbox(kind) || kind == kindCallback }

// isInstant reports whether a call of this kind ends without an entry.
func isInstant(kind apiv1.CallKind) bool {
	return kind >= kindValue && kind <= kindRegistration || kind == kindReply
}

// showsProgress reports whether an unused record of this kind shows that the execution is ahead of the running code.
func showsProgress(kind apiv1.CallKind) bool { return !isInstant(kind) || kind == kindReply }

// isOrdered reports whether a call defines the places of the calls around it.
func isOrdered(kind apiv1.CallKind, name string) bool {
	return !isInstant(kind) || kind == kindValue && !strings.HasPrefix(name, GuardPrefix) && name != "defaults"
}

// ordered is like isOrdered, but excludes a record that the code may skip after a retry.
func (r *record) ordered() bool { return !r.AfterFailure && isOrdered(r.Kind, r.Name) }

// classOf returns the same kind for all calls that refer to the same type of declaration.
func classOf(kind apiv1.CallKind) apiv1.CallKind {
	if kind == kindStart {
		return kindChild
	}
	return kind
}

// recordList is a list of loaded records from which used records are removed lazily.
type recordList []*record

// firstUnused returns the first record that no call has used, or nil.
func (l *recordList) firstUnused() *record {
	for len(*l) > 0 && (*l)[0].future != nil {
		*l = (*l)[1:]
	}
	if len(*l) == 0 {
		return nil
	}
	return (*l)[0]
}

type groupKey struct {
	name string
	kind apiv1.CallKind
}

// group holds the loaded records of one kind and name, oldest first.
type group struct {
	records         recordList
	live            recordList            // effects and registrations that no earlier run has dropped
	unpassed        recordList            // values and state changes; see firstAfter
	byDigest        map[uint64]recordList // built at the first call that differs from the oldest unused record
	taken           map[uint64][]*record  // records that went to a call with other arguments
	byKey, byBranch map[string]*group     // built on first use
	lastPlain       map[uint64]int        // the highest place of each digest without AfterNewField; see isSeparate

	removed  bool    // the name is in Config.Dropped, or this is an optionalGroup
	stray    bool    // the code neither declares this name nor has called it
	counted  bool    // unused records count in index.expected
	doubtful *record // a record that may belong to another call than the one that has used it
}

func (g *group) withDigest(digest uint64) *record {
	if r := g.records.firstUnused(); r == nil || r.Digest == digest {
		return r
	}
	if g.byDigest == nil {
		g.byDigest = make(map[uint64]recordList, len(g.records))
		for _, r := range g.records {
			g.byDigest[r.Digest] = append(g.byDigest[r.Digest], r)
		}
	}
	records, ok := g.byDigest[digest]
	r := records.firstUnused()
	if ok {
		g.byDigest[digest] = records
	}
	return r
}

// withKey returns the part of the group whose records have this key, or no key if it is empty.
func (g *group) withKey(key string) *group {
	return g.part(&g.byKey, key, func(r *record) string { return r.Key })
}

// inBranch returns the part of the group whose records have this pathKey.
func (g *group) inBranch(path string) *group {
	return g.part(&g.byBranch, path, func(r *record) string { return pathKey(r.Branch) })
}

func (g *group) part(parts *map[string]*group, key string, keyOf func(*record) string) *group {
	if *parts == nil {
		for _, r := range g.records {
			part := ensure(parts, keyOf(r))
			part.records = append(part.records, r)
		}
	}
	return ensure(parts, key)
}

// ensure returns the value of a key. It creates the map and the value if they are missing.
func ensure[K comparable, V any](m *map[K]*V, key K) *V {
	if *m == nil {
		*m = make(map[K]*V)
	}
	if (*m)[key] == nil {
		(*m)[key] = new(V)
	}
	return (*m)[key]
}

// firstAfter returns the oldest unused record after a place, or nil. The place must not decrease between calls.
func (g *group) firstAfter(place int) *record {
	for len(g.unpassed) > 0 && g.unpassed[0].place < place {
		g.unpassed = g.unpassed[1:]
	}
	return g.unpassed.firstUnused()
}

// index holds the records that were loaded before the run.
type index struct {
	groups map[groupKey]*group
	counts map[string]int // the highest number in the reference names of each name

	// These fields are empty unless the execution was retried.
	optional  map[groupKey]*optionalGroup
	schedules map[batchKey]*schedule
	possibleRepeats

	loaded        []*record // in the order of their ids
	loadedEntries uint32    // the highest entry among them
	firstOrdered  *record
	lastRequired  *record // the newest record that is not optional
	lastKept      *record // the newest record that is neither optional nor removed
	lastAwaited   *record // the newest record that is neither instant nor removed
	expected      int     // unused records that the code can still call

	strays        [kindCount][]*record   // by class, with the latest result last
	protected     [kindCount][]*record   // in the same order; see isProtected
	guards        recordList             // change guards that are true
	effects       recordList             // steps, tasks and children
	cleanups      recordList             // records with the note CLEANUP
	callbacks     recordList             // callbacks that are not dropped
	rejections    recordList             // replies that reject a request
	registrations map[*record]recordList // by the ordered record before them
}

func (m *Machine) load(calls []*apiv1.RecordedCall) {
	records := make([]record, len(calls))
	dropped := make(map[string]*record)
	m.loaded = make([]*record, 0, len(calls))
	for i, c := range calls {
		r := &records[i]
		r.RecordedCall = c
		if c.Undecided { // It has never run, so the code may skip it.
			c.AfterFailure, c.Handler = true, true
		}
		m.retriedInBranch = m.retriedInBranch || c.Retried && len(c.Branch) > 0
		name := refName(c.Kind, c.Name)
		if c.Kind != kindCancellation {
			m.counts[name] = max(m.counts[name], numberOf(c.Ref, name))
		}
		if c.Entry > m.known {
			m.arrive(c.Entry)
		}
		m.loadedEntries = max(m.loadedEntries, c.Entry)
		switch old, again := strings.CutSuffix(c.Ref, againSuffix); {
		case c.Compensation: // The server, or a protocol 1 worker, made this call.
			continue
		case c.Refused:
			ensure(&m.refusals, signature{groupKey{c.Name, kindChild}, c.Digest}).RecordedCall = c
		case c.Kind == kindCancellation:
			heap.Push(&m.results, r)
		case again && dropped[old] != nil:
			r = dropped[old]
			r.RecordedCall = c
		default:
			m.loaded = append(m.loaded, r)
		}
		switch c.Outcome {
		case apiv1.RecordedCall_DROPPED:
			dropped[c.Ref] = r
		case apiv1.RecordedCall_OPEN:
			m.open[c.Ref] = r
		}
	}
	m.link()
	for _, r := range m.loaded {
		m.addToGroup(r)
	}
	if m.optional != nil {
		m.linkGates()
		m.loadCandidates()
	}
	m.size, m.replaying = len(calls), m.lastRequired != nil
	m.loadSchedules()
	byRank := func(a, b *record) int { return cmp.Compare(a.rank(), b.rank()) }
	for class := range kindCount {
		slices.SortStableFunc(m.strays[class], byRank)
		slices.SortStableFunc(m.protected[class], byRank)
	}
}

// link sets the place and the neighbours of each loaded record.
func (x *index) link() {
	var previous, following *record
	for i, r := range x.loaded {
		if r.place, r.previous = i+1, previous; r.ordered() {
			previous = r
		}
	}
	for _, r := range slices.Backward(x.loaded) {
		if r.next, r.following = x.firstOrdered, following; r.ordered() {
			x.firstOrdered = r
		}
		if !isInstant(r.Kind) && !r.AfterFailure {
			following = r
		}
	}
}

func (m *Machine) addToGroup(r *record) {
	if isEffect(r.Kind) && !isDetached(r.Kind) {
		m.effects = append(m.effects, r)
	}
	if r.AfterFailure {
		m.addOptional(r)
		return
	}
	g := m.groupOf(r)
	r.group, g.records, m.lastRequired = g, append(g.records, r), r
	if r.Kind == kindValue || r.Kind == kindState {
		g.unpassed = append(g.unpassed, r)
	}
	if g.removed {
		return
	}
	if m.lastKept = r; g.counted {
		m.expected++
	}
	if (isEffect(r.Kind) || r.Kind == kindRegistration) && r.Outcome != apiv1.RecordedCall_DROPPED {
		if g.live = append(g.live, r); g.stray {
			m.strays[classOf(r.Kind)] = append(m.strays[classOf(r.Kind)], r)
		}
	}
	if isEffect(r.Kind) && m.isProtected(r) {
		m.protected[classOf(r.Kind)] = append(m.protected[classOf(r.Kind)], r)
	}
	if r.Kind == kindCallback && r.Outcome != apiv1.RecordedCall_DROPPED {
		m.callbacks = append(m.callbacks, r)
	}
	if r.Cleanup {
		m.cleanups = append(m.cleanups, r)
	}
	switch {
	case !isInstant(r.Kind):
		m.lastAwaited = r
	case r.Kind == kindRegistration:
		if m.registrations == nil {
			m.registrations = make(map[*record]recordList)
		}
		m.registrations[r.previous] = append(m.registrations[r.previous], r)
	case r.Kind == kindReply && r.Digest == replyDigest(r.Request, true):
		m.rejections = append(m.rejections, r)
	case strings.HasPrefix(r.Name, GuardPrefix) && strings.Contains(r.Output, "true"):
		m.guards = append(m.guards, r)
	}
}

func (m *Machine) groupOf(r *record) *group {
	key := groupKey{r.Name, r.Kind}
	g := m.groups[key]
	if g == nil {
		name := r.Name
		if r.Kind == kindReply {
			name = strings.TrimPrefix(name, replyPrefix)
		}
		g = &group{removed: slices.Contains(m.config.Dropped, name)}
		g.stray = !g.removed && (isEffect(r.Kind) || r.Kind == kindRegistration) && !m.config.Declared(r.Kind, r.Name)
		g.counted = !g.removed && showsProgress(r.Kind) && !(g.stray && r.Kind == kindStep)
		m.groups[key] = g
	}
	return g
}

// refName returns the name from which the reference names of a call are derived.
func refName(kind apiv1.CallKind, name string) string {
	if kind == kindRegistration {
		return "compensate." + name
	}
	return name
}

// numberOf returns N for the reference name NAME__N, and otherwise 1.
func numberOf(ref, name string) int {
	digits, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(ref, name), "__"), "__")
	if n, err := strconv.Atoi(cmp.Or(digits, "1")); err == nil {
		return n
	}
	return 1
}

// NextRef returns the reference name that the next new call with this name will get. A name that contains
// "__" always gets a number, so that it cannot collide with the second call of a shorter name.
func (x *index) NextRef(name string) string {
	n := x.counts[name] + 1
	if n == 1 && !strings.Contains(name, "__") {
		return name
	}
	return name + "__" + strconv.Itoa(n)
}
