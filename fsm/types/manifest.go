package types

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"
)

// Manifest lists the archived executions that must exist as of one log index and time. State is its
// only source; nodes and backups check their history against it.
//
// The segments are in log order and do not overlap. A range of the log outside all segments needs no
// history: nothing was archived there, or all of it has expired.
type Manifest struct {
	Index    uint64 // the manifest is as of this entry
	Segments []Segment
	// Expired reports whether an execution has expired, given its Kept.LeftAt. If it is nil, none has.
	Expired func(definition string, status Status, at Micros) bool
}

// Segment describes the executions that were archived, and the tombstones that were written, by the
// entries after From up to and including To.
type Segment struct {
	From, To uint64
	// Changed is the index of the last entry that added an execution to the segment or removed one
	// from it. An export of the range that is older than Changed is outdated.
	Changed uint64
	// Unverified means that counts and checksums are not known. That is so for history from before
	// State had a manifest, and for the rest of a segment that lost a part.
	Unverified bool
	// Lost means that an operator accepted the loss of the range. It must be empty on every node.
	Lost   bool
	Groups []Group
}

// Group describes the executions of a segment that have one definition and status. Retention rules
// select by these two, so a group expires as a whole, oldest first.
type Group struct {
	// Definition and Status are both zero in the group of all executions that fit no other group
	// of the segment.
	Definition string
	Status     Status
	// Live counts the executions that were archived and have no tombstone, expired or not. Checksum is
	// the sum of their CopyChecksum, so it does not depend on their order.
	Live, Checksum uint64
	// Tombstones counts those written in the segment. Their executions may be in earlier segments.
	Tombstones uint64
	// First and Last bound Kept.LeftAt of the executions and of the targets of the tombstones.
	First, Last Micros
	// Expiring means that some of the executions may have expired, and Expired that all have. State
	// does not store them: they follow from the retention rules and the time.
	Expiring, Expired bool
}

// CopyChecksum identifies the copy of an execution that the entry at an index archived.
func CopyChecksum(id ExecID, index uint64) uint64 {
	var b [24]byte
	binary.BigEndian.PutUint64(b[0:], id.Hi)
	binary.BigEndian.PutUint64(b[8:], id.Lo)
	binary.BigEndian.PutUint64(b[16:], index)
	return xxh3.Hash(b[:])
}

// Mixed reports whether the group may hold executions of any definition and status.
func (g *Group) Mixed() bool { return g.Status == 0 }

// GroupOf returns the position in Groups that counts a definition and status, or -1.
func (s *Segment) GroupOf(definition string, status Status) int {
	mixed := -1
	for i := range s.Groups {
		switch g := &s.Groups[i]; {
		case g.Status == status && g.Definition == definition:
			return i
		case g.Mixed():
			mixed = i
		}
	}
	return mixed
}

// Needs reports whether a complete history must hold a group of the segment.
func (s *Segment) Needs(g *Group) bool {
	return !s.Lost && !g.Expired && (g.Live > 0 || g.Tombstones > 0 || s.Unverified)
}

// Required reports whether a complete history must cover the range of the segment.
func (s *Segment) Required() bool {
	for i := range s.Groups {
		if s.Needs(&s.Groups[i]) {
			return true
		}
	}
	return false
}
