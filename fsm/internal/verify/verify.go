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
	return inEachNamespace(s, verifyTouched)
}

func inEachNamespace(s *state.State, check func(*state.State) error) error {
	for _, x := range s.AllNamespaces() {
		if err := check(s.In(x.Namespace)); err != nil {
			return err
		}
	}
	return nil
}

func verifyTouched(s *state.State) error {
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
	return cmp.Or(inEachNamespace(s, verifyNamespace), verifyUploads(s), s.VerifySeeds(), verifyManifest(s), verifyAccess(s))
}

func verifyNamespace(s *state.State) error {
	for _, e := range s.Executions.All() {
		if e.ID.Namespace() != s.Namespace {
			return state.InvariantError("execution ", e.ID.String(), " is stored in another namespace")
		}
		if err := verifyExecution(s, e); err != nil {
			return err
		}
	}
	for _, table := range &archive.OwnedTables {
		if err := table.Verify(s); err != nil {
			return err
		}
	}
	return cmp.Or(verifyQueues(s), verifyRows(s), verifyIndexes(s), verifyPlans(s), verifyDigest(s), verifyBounds(s),
		verifySharedKeys(s), verifyRevisions(s), Policies(s), verifyTracing(s), verifyTools(s), verifyReservations(s),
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
