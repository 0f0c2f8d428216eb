package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// AllQueues is the queue name with which the API pauses and resumes all dispatch.
const AllQueues Queue = "*"

var featureDispatchPause = &Feature{KeysSurviveRestores, "all queues can be paused at once only after all nodes are upgraded"}

// PauseDispatch pauses every queue whose tasks can have an external effect, including queues that are created later.
// A restore applies it to a backup of any State version, so it checks no version itself.
type PauseDispatch struct {
	// Resume undoes the pause. Queues that were paused by name stay paused.
	Resume bool
}

func (c *PauseDispatch) auditAction() string {
	if c.Resume {
		return "queue.resume_all"
	}
	return "queue.pause_all"
}

func (c *PauseDispatch) fields(f *store.Codec) { f.Flag(1, &c.Resume) }

func (*PauseDispatch) validate() *Rejection { return nil }

func (s *State) doPauseDispatch(c *PauseDispatch) (Result, *Rejection) {
	var names []Queue
	for _, q := range s.queues.All() {
		if c.Resume && q.pausedWithAll || !c.Resume && !q.paused && !q.name.onlyComputes() {
			names = append(names, q.name)
		}
	}
	s.dispatchPaused = !c.Resume
	for _, name := range names {
		if _, rej := s.setQueuePaused(name, !c.Resume); rej != nil {
			return Result{}, rej
		}
		q, _ := s.findQueue(name)
		s.mutQueue(q.id).pausedWithAll = !c.Resume
	}
	return Result{}, nil
}

// DispatchPaused reports whether a PauseDispatch is in effect.
//
//go:noinline
func (v View) DispatchPaused() bool { return stateOf(v).dispatchPaused }

// onlyComputes reports whether the queue holds the server's own jobs, which have no external effect.
func (q Queue) onlyComputes() bool {
	return q == def.ScriptQueue || q == def.JqQueue || q == def.TimeQueue || q == RecallQueue
}
