package verify

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Level selects how much the function State checks.
type Level uint8

// The levels.
const (
	// Touched looks at the executions that the last entry changed.
	Touched Level = iota
	// Full looks at everything.
	Full
)

// State checks the invariants of s at a level, and returns the first violation. It only reads. Call it on the goroutine
// that applies entries, or on any goroutine for the State of a View.
func State(s *state.State, l Level) error {
	if l == Full {
		return All(s)
	}
	ids := slices.Clone(s.Touched)
	slices.SortFunc(ids, types.ExecID.Compare)
	for _, id := range slices.Compact(ids) {
		if e, ok := s.Executions.Get(id); ok {
			if err := verifyExecution(s, e); err != nil {
				return err
			}
		}
	}
	return verifyBounds(s)
}

// All checks every execution and every table, and returns the first violation.
func All(s *state.State) error {
	for _, e := range s.Executions.All() {
		if err := verifyExecution(s, e); err != nil {
			return err
		}
	}
	for _, table := range &archive.OwnedTables {
		if err := table.Verify(s); err != nil {
			return err
		}
	}
	return cmp.Or(verifyQueues(s), verifyRows(s), verifyIndexes(s), verifyPlans(s), verifyDigest(s), verifyBounds(s), verifyUploads(s),
		s.VerifySeeds(), verifyManifest(s), verifySharedKeys(s), verifyAccess(s), verifyRevisions(s), Policies(s), verifyTracing(s), verifyTools(s), verifyReservations(s),
		verifyEqualCalls(s), verifyKeyGenerations(s), VerifyCallOrder(s), verifyStalls(s), verifyTriggers(s), Entities(s), PendingRequests(s), verifyBuilds(s))
}

// maxTouched limits the executions that NoteTouched records. Any others are checked only at the level Full.
const maxTouched = 4096

// NoteTouched records the executions that the current entry has changed, for the level Touched. It must run before the
// tables clear their dirty rows.
func NoteTouched(s *state.State) {
	s.Touched = s.Touched[:0]
	for _, t := range s.Tasks.Dirty() {
		if n := len(s.Touched); n < maxTouched && (n == 0 || s.Touched[n-1] != t.ID.Exec) {
			s.Touched = append(s.Touched, t.ID.Exec)
		}
	}
	for _, e := range s.Executions.Dirty() {
		if len(s.Touched) < maxTouched {
			s.Touched = append(s.Touched, e.ID)
		}
	}
}
