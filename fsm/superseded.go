package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// A rerun keeps the id of a task, as in Conductor, and Conductor's workers report without a lease. Only
// the worker id distinguishes a late report for the earlier run from the result of the new one.

// lateReportsAreIgnored is the version from which a task remembers the workers of its earlier runs.
const lateReportsAreIgnored = Version8

// maxSuperseded bounds the workers that a task remembers; the oldest is dropped first.
const maxSuperseded = 8

// supersede returns the state of the next run of a task: the workers whose reports it must ignore.
func (s *State) supersede(t *task) *rareState {
	names := t.supersededWorkers()
	if s.since(lateReportsAreIgnored) && t.worker != "" && !ownWorker(t.worker) && t.doneIndex == 0 {
		names = append(slices.Clip(names[max(0, len(names)+1-maxSuperseded):]), t.worker)
	}
	if len(names) == 0 {
		return nil
	}
	return &rareState{superseded: &names}
}

// supersedes reports whether a worker had only an earlier run of the task.
func (t *task) supersedes(worker string) bool {
	return worker != t.worker && slices.Contains(t.supersededWorkers(), worker)
}

func (t *task) supersededWorkers() []string {
	if t.rare == nil || t.rare.superseded == nil {
		return nil
	}
	return *t.rare.superseded
}

func (r *rareState) supersededFields(f *store.Codec) {
	if r.superseded == nil && f.Has(82) {
		r.superseded = new([]string)
	}
	if r.superseded != nil {
		store.Each(f, 82, r.superseded, store.Str)
	}
}
