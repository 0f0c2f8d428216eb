package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// CodeOptions holds the options that code declares for a step.
type CodeOptions struct {
	Build  string // "" for workers without a build
	Source []byte // a read-only task type document, or nil if the code declares no options
}

// DeclaredOptions implements View.DeclaredOptions.
func DeclaredOptions(s *state.State, step string) (list []CodeOptions) {
	owner, _ := s.Applications.Get(s.OwnerOf(state.CodeName{Name: step, Step: true}))
	if source := plainOptions(s, step); source != nil && (UsesPlainQueues(owner.Current) || plainQueueIsUsed(s, step)) {
		list = append(list, CodeOptions{Source: source})
	}
	for name, code := range s.BuildCode.All() {
		if x, ok := code.Step(step); ok && mayRunSteps(s, name, step) {
			list = append(list, CodeOptions{Build: name, Source: x.Source()})
		}
	}
	rank := func(o CodeOptions) int {
		a, _ := s.Applications.Get(ApplicationOf(o.Build))
		return slices.Index([]bool{o.Build != "" && o.Build == owner.Current, o.Build == "", o.Build == a.Current, o.Build == a.Canary, true}, true)
	}
	slices.SortStableFunc(list, func(a, b CodeOptions) int { return rank(a) - rank(b) })
	return list
}

// HasTaskTypeDocument reports whether a task type from a document replaces the options in the code of a step.
func HasTaskTypeDocument(s *state.State, step string) bool {
	_, r := s.CurrentRevision(state.DocumentTaskType, step)
	return r.Source.Size() > 0 && !r.InCode
}

// plainOptions returns the options that a worker without a build registered last, even if a document has replaced them.
func plainOptions(s *state.State, step string) []byte {
	for k, r := range s.Revisions.Before(state.RevisionKey{Kind: state.DocumentTaskType, Name: step, Number: 1<<64 - 1}) {
		if k.Kind != state.DocumentTaskType || k.Name != step || r.Source.Size() == 0 {
			break
		}
		if r.InCode {
			return r.Source.Given()
		}
	}
	return nil
}

func plainQueueIsUsed(s *state.State, step string) bool {
	q, ok := s.FindQueue(command.Queue(step))
	return ok && (q.HasTasks() || s.RecentlyPolled(q))
}

// mayRunSteps is false for a replaced build that has no work left for a step.
func mayRunSteps(s *state.State, name, step string) bool {
	b, _ := s.Builds.Get(name)
	q, queued := s.FindQueue(QueueName(name, "", step))
	return b.Promoted == 0 || IsPromoted(s, name) || CountExecutions(s, name) > 0 || queued && q.HasTasks()
}
