package verify

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// verifyDormant checks that the dormant table has exactly one row for each execution that waits to be archived.
func verifyDormant(s *state.State) error {
	resting := 0
	for _, e := range s.Executions.All() {
		if e.Dormant == 0 {
			continue
		}
		resting++
		if !s.Dormant.Has(state.DormantKey{Since: e.Dormant, Exec: e.ID}) || !e.Status.Terminal() {
			return state.InvariantError("execution ", e.ID.String(), ": rests without a row, or runs")
		}
	}
	if resting != s.Dormant.Len() {
		return state.InvariantError("a row of resting executions has none")
	}
	return nil
}

// verifyManifest checks that segments are ordered and bounded.
func verifyManifest(s *state.State) error {
	end := uint64(0)
	for from, x := range s.Manifest.All() {
		if from != x.From || from < end || x.To <= from || x.To > s.LastLeft || len(x.Groups) == 0 || len(x.Groups) > archive.MaxGroups+1 {
			return state.InvariantError("segment ", command.Itoa(int64(from)), " of the manifest overlaps another, is empty, or has too many groups")
		}
		end = x.To
	}
	return nil
}

// verifyRetention checks that each definition with a rule has an expiry cutoff for every terminal status.
func verifyRetention(s *state.State) error {
	for k := range s.Retention.All() {
		for st := types.Completed; st <= types.Terminated; st++ {
			if !s.Retention.Has(state.RetentionKey{Definition: k.Definition, Status: st}) {
				return state.InvariantError("rule of retention of ", k.Definition, ": what is gone is not known for ", st.String())
			}
		}
	}
	return nil
}
