package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// State lists the history that must exist, so that a node can check its files against State. The
// list has one row for each segment of the log. See docs/decisions/state-lists-the-history.md.

const (
	// historyManifest is the version from which State keeps the manifest.
	historyManifest = Version8

	// A segment ends after segmentRecords executions and tombstones, or after segmentSpan. It is the
	// unit in which history is checked and in which a loss is reported.
	segmentRecords        = 16_384
	segmentSpan    Millis = 3_600_000
	// maxGroups bounds the groups of a segment that name a definition. One more holds all others.
	maxGroups = 32
)

// segment is a row of the manifest. Its key is From. Groups is replaced, never changed in place.
type segment struct {
	types.Segment
	opened  Millis
	records uint32 // executions and tombstones written so far
}

func segmentFields(f *store.Codec, from *uint64, x *segment) {
	store.Num(f, 1, from)
	store.Num(f, 2, &x.To)
	store.Num(f, 3, &x.Changed)
	f.Flag(4, &x.Unverified)
	f.Flag(5, &x.Lost)
	store.List(f, 6, &x.Groups, groupFields)
	store.Signed(f, 7, &x.opened)
	store.Num(f, 8, &x.records)
	if f.Reading() {
		x.From = *from
	}
}

func groupFields(g *types.Group, f *store.Codec) {
	store.Str(f, 1, &g.Definition)
	store.Num(f, 2, &g.Status)
	store.Num(f, 3, &g.Live)
	store.Num(f, 4, &g.Checksum)
	store.Num(f, 5, &g.Tombstones)
	store.Signed(f, 6, &g.First)
	store.Signed(f, 7, &g.Last)
}

// archivedCopy describes one copy of an execution in the archive.
type archivedCopy struct {
	exec       ExecID
	index      uint64 // Kept.Left
	at         Micros // Kept.LeftAt
	definition string
	status     Status
	keyTerm    uint64 // 0 without an idempotency key
}

func (s *State) copyOf(e *execution, index uint64) archivedCopy {
	c := archivedCopy{exec: e.id, index: index, at: e.retainFrom, definition: s.planOf(e).Name, status: e.status}
	if e.holdsKey() {
		c.keyTerm = KeyTerm(c.definition, e.indexedKey())
	}
	return c
}

// addCopy records that the current entry archives an execution.
func (s *State) addCopy(c archivedCopy) {
	x, g := s.currentGroup(c)
	g.Live++
	g.Checksum += types.CopyChecksum(c.exec, c.index)
	s.manifest.Put(x.From, x)
	s.noteKeyChange(c.keyTerm)
}

// removeCopy writes the tombstone of an archived copy.
func (s *State) removeCopy(c archivedCopy) {
	if x, ok := s.segmentAt(c.index); ok {
		x.Groups, x.Changed = slices.Clone(x.Groups), s.index
		if i := x.GroupOf(c.definition, c.status); i >= 0 && x.Groups[i].Live > 0 {
			x.Groups[i].Live--
			x.Groups[i].Checksum -= types.CopyChecksum(c.exec, c.index)
		}
		s.manifest.Put(x.From, x)
	}
	x, g := s.currentGroup(c)
	g.Tombstones++
	s.manifest.Put(x.From, x)
	s.noteKeyChange(c.keyTerm)
	s.noteCopyRemoved(c.exec)
	s.out.Back = append(s.out.Back, c.exec)
	s.lastLeft = s.index
}

// segmentAt returns the segment that contains a log index.
func (s *State) segmentAt(index uint64) (segment, bool) {
	for _, x := range s.manifest.Before(index) {
		return x, index <= x.To
	}
	return segment{}, false
}

// currentGroup returns the segment of the current entry, extended by one record, and the group of a
// copy in it. The caller changes the group and stores the segment.
func (s *State) currentGroup(c archivedCopy) (segment, *types.Group) {
	x, ok := segment{}, false
	for _, x = range s.manifest.Backward() {
		ok = x.To == s.index || !x.Lost && !x.Unverified && x.records < segmentRecords && s.now < x.opened+segmentSpan
		break
	}
	if !ok {
		s.dropExpiredSegments()
		x = segment{Segment: types.Segment{From: s.index - 1}, opened: s.now}
		s.out.NewSegment = true
	}
	x.To, x.Changed, x.Groups = s.index, s.index, slices.Clone(x.Groups)
	x.records++
	i := x.GroupOf(c.definition, c.status)
	if i < 0 {
		g := types.Group{First: c.at}
		if i = len(x.Groups); i < maxGroups {
			g.Definition, g.Status = c.definition, c.status
		}
		x.Groups = append(x.Groups, g)
	}
	g := &x.Groups[i]
	g.First, g.Last = min(g.First, c.at), max(g.Last, c.at)
	return x, g
}

// dropExpiredSegments bounds the manifest by the retention of the history itself.
func (s *State) dropExpiredSegments() {
	expiry := s.groupExpiry()
	var expired []uint64
	for from, x := range s.manifest.All() {
		if !slices.ContainsFunc(x.Groups, func(g types.Group) bool { return !expiry(g).Expired }) {
			expired = append(expired, from)
		}
	}
	for _, from := range expired {
		s.manifest.Drop(from)
	}
}

// groupExpiry returns a function that sets Expiring and Expired of a group.
func (s *State) groupExpiry() func(types.Group) types.Group {
	x := s.expiry()
	earliest, latest := Micros(1<<63-1), Micros(0)
	note := func(k retentionKey) { earliest, latest = min(earliest, x[k]), max(latest, x[k]) }
	for status := Completed; status <= Terminated; status++ {
		note(retentionKey{status: status})
	}
	for k := range s.retention.All() {
		if k.status != 0 {
			note(k)
		}
	}
	return func(g types.Group) types.Group {
		if g.Mixed() {
			g.Expiring, g.Expired = g.First <= latest, g.Last <= earliest
		} else {
			g.Expiring, g.Expired = x.Expired(g.Definition, g.Status, g.First), x.Expired(g.Definition, g.Status, g.Last)
		}
		return g
	}
}

// olderHistory is the segment of all that was archived before State had a manifest.
func (s *State) olderHistory() segment {
	return segment{Segment: types.Segment{To: s.lastLeft, Changed: s.lastLeft, Unverified: true, Groups: []types.Group{{Last: s.leftAt}}}}
}

// beginManifest is the migration to historyManifest.
func (s *State) beginManifest() {
	if s.lastLeft == 0 {
		return
	}
	s.manifest.Put(0, s.olderHistory())
	s.evidenceFrom = s.lastLeft
	if s.leftWithKey != 0 {
		s.leftWithKey = s.lastLeft
	}
}

// Manifest lists the history that must exist as of the View and its time. The caller owns the result.
func (v View) Manifest() types.Manifest {
	s, expiry := stateOf(v), stateOf(v).groupExpiry()
	m := types.Manifest{Index: s.index, Expired: v.Expiry().Expired}
	add := func(x types.Segment) {
		x.Groups = slices.Clone(x.Groups)
		expired := true
		for i := range x.Groups {
			x.Groups[i] = expiry(x.Groups[i])
			expired = expired && x.Groups[i].Expired
		}
		if !expired {
			m.Segments = append(m.Segments, x)
		}
	}
	if !s.since(historyManifest) && s.lastLeft != 0 {
		add(s.olderHistory().Segment)
	}
	for _, x := range s.manifest.All() {
		add(x.Segment)
	}
	return m
}

// AcceptLoss gives up the history of the entries after From up to and including To. Calls no longer
// wait for it, every node drops the rest of it, and the idempotency keys of its executions are free.
type AcceptLoss struct{ From, To uint64 }

func (c *AcceptLoss) fields(f *store.Codec) {
	store.Num(f, 1, &c.From)
	store.Num(f, 2, &c.To)
}

func (c *AcceptLoss) validate() *Rejection {
	if c.From >= c.To {
		return badField("to", "must be greater than from")
	}
	return nil
}

func (s *State) doAcceptLoss(c *AcceptLoss) (Result, *Rejection) {
	switch {
	case !s.since(historyManifest):
		return Result{}, featureManifest.Unavailable()
	case c.To >= s.index:
		return Result{}, badField("to", "is not an applied log index")
	}
	var hit []segment
	for _, x := range s.manifest.Before(c.To) {
		if x.To <= c.From {
			break
		}
		if !x.Lost {
			hit = append(hit, x)
		}
	}
	for _, x := range hit {
		from, to := max(x.From, c.From), min(x.To, c.To)
		s.putRemnant(x, x.From, from, false)
		s.putRemnant(x, from, to, true)
		s.putRemnant(x, to, x.To, false)
	}
	s.evidenceFrom = s.index
	if len(hit) > 0 {
		s.changeKeyHistory(func(h *keyHistory) { h.losses++ })
	}
	return Result{Repeated: len(hit) == 0}, nil
}

// putRemnant stores a part of a segment that has lost some of its range. State does not know which
// executions were in which part, so the counts of each part are only upper bounds.
func (s *State) putRemnant(x segment, from, to uint64, lost bool) {
	if from < to {
		x.From, x.To, x.Changed, x.Unverified, x.Lost = from, to, s.index, true, lost
		s.manifest.Put(from, x)
	}
}

// verifyManifest checks that segments are ordered and bounded.
func (s *State) verifyManifest() error {
	end := uint64(0)
	for from, x := range s.manifest.All() {
		if from != x.From || from < end || x.To <= from || x.To > s.lastLeft || len(x.Groups) == 0 || len(x.Groups) > maxGroups+1 {
			return broken("segment ", itoa(int64(from)), " of the manifest overlaps another, is empty, or has too many groups")
		}
		end = x.To
	}
	return nil
}

// ManifestEpoch changes whenever an operator accepts a loss or the retention rules change. Otherwise the
// manifest changes only together with the history of every node that applies the log.
//
//go:noinline
func (v View) ManifestEpoch() uint64 { return stateOf(v).evidenceFrom }

// InManifest reports whether executions that the entry at an index archived may exist. It is false if
// they have all expired, if their loss was accepted, or if the entry archived none.
//
//go:noinline
func (v View) InManifest(index uint64) bool {
	return stateOf(v).inManifest(index)
}

// inManifest implements View.InManifest.
func (s *State) inManifest(index uint64) bool {
	x, ok := s.segmentAt(index)
	return ok && !x.Lost || !s.since(historyManifest)
}
