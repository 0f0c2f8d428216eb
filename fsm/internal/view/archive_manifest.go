package view

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/types"
)

// Manifest lists the history that must exist as of the View and its time. The caller owns the result.
func (v View) Manifest() types.Manifest {
	s, expiry := StateOf(v), archive.GroupExpiry(StateOf(v))
	m := types.Manifest{Index: s.Index, Expired: v.Expiry().Expired}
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
	if !s.Since(command.HistoryManifest) && s.LastLeft != 0 {
		add(archive.OlderHistory(s).Segment)
	}
	for _, x := range s.Manifest.All() {
		add(x.Segment)
	}
	return m
}

// ManifestEpoch changes whenever an operator accepts a loss or the retention rules change. Otherwise the
// manifest changes only together with the history of every node that applies the log.
//
//go:noinline
func (v View) ManifestEpoch() uint64 { return StateOf(v).EvidenceFrom }

// InManifest reports whether executions that the entry at an index archived may exist. It is false if
// they have all expired, if their loss was accepted, or if the entry archived none.
//
//go:noinline
func (v View) InManifest(index uint64) bool {
	return StateOf(v).InManifest(index)
}

// LastLeft returns the index of the last entry that archived or restored an execution, or 0 if there was none. The
// View and an archive that is complete up to this index together contain every execution.
//
//go:noinline
func (v View) LastLeft() uint64 { return StateOf(v).LastLeft }
