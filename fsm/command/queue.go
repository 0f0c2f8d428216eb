package command

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Queue names where tasks wait: [domain:]type.
type Queue string

// BuildPrefix returns the part of a queue's name that would be its build, or "".
func (q Queue) BuildPrefix() string {
	if domain, _, ok := strings.Cut(string(q), ":"); ok {
		build, _, _ := strings.Cut(domain, "@")
		return build
	}
	return ""
}

// OnlyComputes reports whether the queue holds the server's own jobs, which have no external effect.
func (q Queue) OnlyComputes() bool {
	return q == def.ScriptQueue || q == def.JqQueue || q == def.TimeQueue || q == RecallQueue
}

// HasFunctionVersion reports whether q has the form NAME.vVERSION. It does not check that the function exists.
func (q Queue) HasFunctionVersion() bool {
	_, _, ok := def.ParseFunctionQueue(string(q))
	return ok
}

// RecallQueue holds the tasks that wait for an archive lookup.
const RecallQueue Queue = "$recall"

// PauseQueue stops the hand-out of a queue's tasks.
type PauseQueue struct{ Queue Queue }

func (c *PauseQueue) auditTarget() string { return string(c.Queue) }

func (c *PauseQueue) fields(f *store.Codec) { store.Str(f, 1, &c.Queue) }

func (c *PauseQueue) validate() *Rejection { return CheckName("queue", string(c.Queue), true) }

// ResumeQueue undoes PauseQueue.
type ResumeQueue struct{ Queue Queue }

func (c *ResumeQueue) auditTarget() string { return string(c.Queue) }

func (c *ResumeQueue) fields(f *store.Codec) { store.Str(f, 1, &c.Queue) }

func (c *ResumeQueue) validate() *Rejection { return CheckName("queue", string(c.Queue), true) }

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

// QueueReady is the number of tasks of a queue that could be leased if its type has
// permits: 0 while the queue is paused.
type QueueReady struct {
	Queue Queue
	Type  string // the limit that applies
	Ready int
	Begun int   // how many of the first ones are of started executions, up to a bound; 0 if the first is a forward-only retry
	First int64 // rank of the first one, to be compared with that of other queues: the least goes first
	// PolicyBacklog means that tasks with a policy wait in the queue. The leader then reports its polls in Entry.Polls.
	PolicyBacklog bool
	// Callers lists the own steps of functions, and the retries of stalled calls. Ready includes these tasks, but Begun and
	// First do not.
	Callers []CallerReady
}

// CallerReady is the part of a QueueReady that not every offer accepts.
type CallerReady struct {
	Caller       CallerID // 0 if any worker may run the tasks
	Stalled      bool     // the tasks are retries of stalled calls
	Ready, Begun int
	First        int64
}

// LimitFree is the number of free permits of a task type; negative means no limit.
type LimitFree struct {
	Type string
	Free int
}

// DefinitionHint lists task types that can become ready when the definition starts.
// Queues is empty for a definition that was removed.
type DefinitionHint struct {
	Name    string
	Version int32
	Latest  bool
	Queues  []Queue
}
