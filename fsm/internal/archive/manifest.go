package archive

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// State lists the history that must exist, so that a node can check its files against State. The
// list has one row for each segment of the log. See docs/decisions/state-lists-the-history.md.

const (
	// A segment ends after segmentRecords executions and tombstones, or after segmentSpan. It is the
	// unit in which history is checked and in which a loss is reported.
	segmentRecords              = 16_384
	segmentSpan    types.Millis = 3_600_000
	// MaxGroups bounds the groups of a segment that name a definition. One more holds all others.
	MaxGroups = 32
)

// Copy describes one copy of an execution in the archive.
type Copy struct {
	Exec       types.ExecID
	Index      uint64       // Kept.Left
	At         types.Micros // Kept.LeftAt
	Definition string
	Status     types.Status
	KeyTerm    uint64 // 0 without an idempotency key
}

func copyOf(s *state.State, e *state.Execution, index uint64) Copy {
	c := Copy{Exec: e.ID, Index: index, At: e.RetainFrom, Definition: s.PlanOf(e).Name, Status: e.Status}
	if e.HoldsKey() {
		c.KeyTerm = state.KeyTerm(c.Definition, e.IndexedKey())
	}
	return c
}

// scopedDefinition returns the name under which the manifest and the history list the copy.
func (c *Copy) scopedDefinition() string { return types.Scope(c.Exec.Namespace(), c.Definition) }

// AddCopy records that the current entry archives an execution.
func AddCopy(s *state.State, c Copy) {
	x, g := currentGroup(s, c)
	g.Live++
	g.Checksum += types.CopyChecksum(c.Exec, c.Index)
	s.Manifest.Put(x.From, x)
	noteKeyChange(s, c.KeyTerm)
}

// removeCopy writes the tombstone of an archived copy.
func removeCopy(s *state.State, c Copy) {
	if x, ok := s.SegmentAt(c.Index); ok {
		x.Groups, x.Changed = slices.Clone(x.Groups), s.Index
		if i := x.GroupOf(c.scopedDefinition(), c.Status); i >= 0 && x.Groups[i].Live > 0 {
			x.Groups[i].Live--
			x.Groups[i].Checksum -= types.CopyChecksum(c.Exec, c.Index)
		}
		s.Manifest.Put(x.From, x)
	}
	x, g := currentGroup(s, c)
	g.Tombstones++
	s.Manifest.Put(x.From, x)
	noteKeyChange(s, c.KeyTerm)
	noteCopyRemoved(s, c.Exec)
	s.Out.Back = append(s.Out.Back, c.Exec)
	s.LastLeft = s.Index
}

// currentGroup returns the segment of the current entry, extended by one record, and the group of a
// copy in it. The caller changes the group and stores the segment.
func currentGroup(s *state.State, c Copy) (state.Segment, *types.Group) {
	x, ok := state.Segment{}, false
	for _, x = range s.Manifest.Backward() {
		ok = x.To == s.Index || !x.Lost && !x.Unverified && x.Records < segmentRecords && s.Now < x.Opened+segmentSpan
		break
	}
	if !ok {
		dropExpiredSegments(s)
		x = state.Segment{Segment: types.Segment{From: s.Index - 1}, Opened: s.Now}
		s.Out.NewSegment = true
	}
	x.To, x.Changed, x.Groups = s.Index, s.Index, slices.Clone(x.Groups)
	x.Records++
	i := x.GroupOf(c.scopedDefinition(), c.Status)
	if i < 0 {
		g := types.Group{First: c.At}
		if i = len(x.Groups); i < MaxGroups {
			g.Definition, g.Status = c.scopedDefinition(), c.Status
		}
		x.Groups = append(x.Groups, g)
	}
	g := &x.Groups[i]
	g.First, g.Last = min(g.First, c.At), max(g.Last, c.At)
	return x, g
}

// dropExpiredSegments bounds the manifest by the retention of the history itself.
func dropExpiredSegments(s *state.State) {
	expiry := GroupExpiry(s)
	var expired []uint64
	for from, x := range s.Manifest.All() {
		if !slices.ContainsFunc(x.Groups, func(g types.Group) bool { return !expiry(g).Expired }) {
			expired = append(expired, from)
		}
	}
	for _, from := range expired {
		s.Manifest.Drop(from)
	}
}

// GroupExpiry returns a function that sets Expiring and Expired of a group.
func GroupExpiry(s *state.State) func(types.Group) types.Group {
	x := CurrentExpiry(s)
	earliest, latest := types.Micros(1<<63-1), types.Micros(0)
	for k, until := range x { // order does not matter
		n, _ := types.Unscope(k.Definition)
		if _, exists := s.NamespaceRow(n); exists { // The cutoff of a deleted namespace no longer advances.
			earliest = min(earliest, until)
		}
		latest = max(latest, until)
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

// OlderHistory is the segment of all that was archived before State had a manifest.
func OlderHistory(s *state.State) state.Segment {
	return state.Segment{Segment: types.Segment{To: s.LastLeft, Changed: s.LastLeft, Unverified: true, Groups: []types.Group{{Last: s.LeftAt}}}}
}

// BeginManifest is the migration to command.HistoryManifest.
func BeginManifest(s *state.State) {
	if s.LastLeft == 0 {
		return
	}
	s.Manifest.Put(0, OlderHistory(s))
	s.EvidenceFrom = s.LastLeft
	if s.LeftWithKey != 0 {
		s.LeftWithKey = s.LastLeft
	}
}

// AcceptLoss marks a range of the history as lost in the manifest, and invalidates all earlier evidence.
func AcceptLoss(s *state.State, c *command.AcceptLoss) (command.Result, *command.Rejection) {
	switch {
	case !s.Since(command.HistoryManifest):
		return command.Result{}, command.FeatureManifest.Unavailable()
	case c.To >= s.Index:
		return command.Result{}, command.BadField("to", "is not an applied log index")
	}
	var hit []state.Segment
	for _, x := range s.Manifest.Before(c.To) {
		if x.To <= c.From {
			break
		}
		if !x.Lost {
			hit = append(hit, x)
		}
	}
	for _, x := range hit {
		from, to := max(x.From, c.From), min(x.To, c.To)
		putRemnant(s, x, x.From, from, false)
		putRemnant(s, x, from, to, true)
		putRemnant(s, x, to, x.To, false)
	}
	s.EvidenceFrom = s.Index
	if len(hit) > 0 {
		dispatch.ChangeKeyHistory(s, func(h *state.KeyHistory) { h.Losses++ })
	}
	return command.Result{Repeated: len(hit) == 0}, nil
}

// putRemnant stores a part of a segment that has lost some of its range. State does not know which
// executions were in which part, so the counts of each part are only upper bounds.
func putRemnant(s *state.State, x state.Segment, from, to uint64, lost bool) {
	if from < to {
		x.From, x.To, x.Changed, x.Unverified, x.Lost = from, to, s.Index, true, lost
		s.Manifest.Put(from, x)
	}
}
