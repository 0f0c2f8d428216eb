package fsm

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// An event handler or a schedule starts executions without a proposer that could look up a key in the
// archive first. When it needs such a lookup, it changes nothing and waits in State. The leader finds
// it with PendingKeys, and answers with ResolveKeys.

const (
	// MaxKeyLookups bounds the keys in one ResolveKeys, and the handlers that it lets continue.
	MaxKeyLookups = 256
	// maxDeferredRuns bounds the runs of one schedule that wait. Later ones are recorded as failed.
	maxDeferredRuns = 4 * MaxPlanned
)

// KeyHolder is the newest archived execution with the key whose KeyTerm is Key. Exec is zero if there is none.
type KeyHolder struct {
	Key  uint64
	Exec ExecID
}

func (h *KeyHolder) fields(f *store.Codec) {
	store.Num(f, 1, &h.Key)
	execID(f, 2, &h.Exec)
}

// ResolveKeys gives waiting handlers and schedules the evidence for their keys. Those whose evidence is
// missing or outdated keep waiting, so the command can be repeated.
type ResolveKeys struct {
	At      uint64 // index of the View as of which the archive was read
	Holders []KeyHolder
}

func (c *ResolveKeys) fields(f *store.Codec) {
	store.Num(f, 1, &c.At)
	store.List(f, 2, &c.Holders, (*KeyHolder).fields)
}

func (c *ResolveKeys) validate() *Rejection {
	if len(c.Holders) > MaxKeyLookups {
		return badField("holders", "has ", itoa(int64(len(c.Holders))), " entries; at most ", itoa(MaxKeyLookups), " are allowed")
	}
	return nil
}

func (s *State) doResolveKeys(c *ResolveKeys) (Result, *Rejection) {
	s.scratch.holders, s.scratch.holdersAt = c.Holders, c.At
	answered := func(key StartKey) bool {
		term := key.Term()
		return slices.ContainsFunc(c.Holders, func(h KeyHolder) bool { return h.Key == term })
	}
	var schedules []string
	for name, d := range s.deferredRuns.All() {
		if len(schedules) < MaxKeyLookups && answered(d.key) {
			schedules = append(schedules, name)
		}
	}
	var deliveries []handledKey
	for k, row := range s.handled.From(handledKey{list: handledLookup}) {
		if len(deliveries) == MaxKeyLookups {
			break
		}
		if answered(row.keys[0]) {
			deliveries = append(deliveries, k)
		}
	}
	for i, name := range schedules {
		if i == 0 || s.scratch.steps > 0 {
			s.resumeRuns(name)
		}
	}
	for i, k := range deliveries {
		if i == 0 || s.scratch.steps > 0 {
			s.resumeDelivery(k)
		}
	}
	for range s.pendingKeys() {
		s.out.KeysPending = true
		break
	}
	return Result{}, nil
}

// PendingKeys returns the keys that schedules and handlers wait for, in the order in which ResolveKeys
// serves them. A key may occur several times.
//
//go:noinline
func (v View) PendingKeys() iter.Seq[StartKey] {
	return stateOf(v).pendingKeys()
}

// pendingKeys implements View.PendingKeys.
func (s *State) pendingKeys() iter.Seq[StartKey] {
	return func(yield func(StartKey) bool) {
		for _, d := range s.deferredRuns.All() {
			if !yield(d.key) {
				return
			}
		}
		for _, row := range s.handled.From(handledKey{list: handledLookup}) {
			for _, key := range row.keys {
				if !yield(key) {
					return
				}
			}
		}
	}
}

// deferDelivery lets a handler wait with a message for the key that it has just missed. The handler
// performs all its actions at once, so it also needs the keys that it missed before.
func (s *State) deferDelivery(d *delivery, name string) {
	x, _ := s.receivers.Get(receiverKey{list: receiveHandler, name: name})
	row := s.begun(d, x.handler, 0)
	row.revision, row.keys = x.revision, d.keys
	if !slices.Contains(row.keys, s.scratch.unsearched) {
		row.keys = append(slices.Clip(row.keys), s.scratch.unsearched)
	}
	s.handled.Put(handledKey{list: handledLookup, message: d.number, handler: name}, row)
	m, _ := s.published.Get(d.number)
	m.left++
	s.published.Put(d.number, m)
	s.out.KeysPending = true
}

func (s *State) resumeDelivery(k handledKey) {
	row, _ := s.handled.Get(k)
	s.spend(1)
	s.continueDelivery(k, row, judged{verdict: verdictYes})
}

// deferredRuns are the runs of a schedule that wait for the lookup of its key, oldest first.
type deferredRuns struct {
	key  StartKey
	runs []Occurrence
}

func deferredRunsFields(f *store.Codec, name *string, d *deferredRuns) {
	store.Str(f, 1, name)
	f.Message(2, d.key.fields)
	store.List(f, 3, &d.runs, (*Occurrence).fields)
}

// deferRun lets a run of a schedule wait for the key that it has just missed, unless too many wait.
func (s *State) deferRun(name string, o Occurrence) bool {
	d, _ := s.deferredRuns.Get(name)
	if len(d.runs) >= maxDeferredRuns {
		return false
	}
	s.deferredRuns.Put(name, deferredRuns{key: s.scratch.unsearched, runs: append(slices.Clip(d.runs), o)})
	s.out.KeysPending = true
	return true
}

func (s *State) resumeRuns(name string) {
	d, _ := s.deferredRuns.Get(name)
	s.deferredRuns.Drop(name)
	x, ok := s.schedules.Get(name)
	if !ok || x.paused {
		return
	}
	x = s.schedules.Mut(x)
	for _, o := range d.runs {
		s.spend(1)
		x = s.meet(x, o)
	}
}
