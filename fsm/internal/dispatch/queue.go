package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// QueueFor selects the queue of a task. Of several domains, it uses the first that was recently polled, or else the last.
// Without a domain, it uses the task's build. The caller may change e.
func QueueFor(s *state.State, e *state.Execution, t *state.Task, n *def.Node, tt *def.TaskType) state.QueueID {
	base := n.Queue()
	if n.Kind == def.Call { // for workers of the server itself
		return InternQueue(s, command.Queue(base), n.Name).ID
	}
	suffix := ""
	if tt.Namespace != "" {
		suffix = command.Join("@", tt.Namespace)
	}
	if tt.Isolation != "" {
		suffix = command.Join(suffix, "-", tt.Isolation)
	}
	buildName := build.Route(s, e, t, n)
	intern := func(name command.Queue, buildName string) state.QueueID {
		return build.AssignQueue(s, InternQueue(s, name, n.Name), buildName).ID
	}
	if domain := s.OptionsOfTask(e, t).Domain; domain != "" {
		return intern(build.QueueInDomain(s, buildName, domain, base, suffix))
	}
	for rest := state.DomainFor(e.Domains, base); rest != ""; {
		var first string
		first, rest = state.NextDomain(rest)
		if s.NoDomain(first) {
			break
		}
		if first == "" {
			continue
		}
		name, servedBy := build.QueueInDomain(s, buildName, first, base, suffix)
		q, known := s.FindQueue(name)
		if rest == "" || known && s.RecentlyPolled(q) {
			return intern(name, servedBy)
		}
	}
	build.RecordOutsideCall(s, e, buildName)
	return intern(build.QueueName(buildName, "", command.Join(base, suffix)), buildName)
}

// QueuesAreCollected is the State version from which queues record their last use, and the unused queues of domains
// are deleted.
const QueuesAreCollected = command.Version19

// usedResolution is the precision of Queue.Used. It limits the writes to a busy queue.
const usedResolution types.Millis = 60_000

// MarkQueueUsed postpones the collection of a queue, and returns the queue. Every queue that a task gets must pass
// through it, unless another task of the same execution already has that queue.
func MarkQueueUsed(s *state.State, q *state.Queue) *state.Queue {
	if s.Now-q.Used >= usedResolution && s.Since(QueuesAreCollected) {
		q = s.Queues.Mut(q)
		q.Used = s.Now
	}
	return q
}

// InternQueue returns the queue with a name, and creates it if necessary. It marks the queue as used.
func InternQueue(s *state.State, name command.Queue, limit string) *state.Queue {
	if q, ok := s.FindQueue(name); ok {
		switch {
		case limit == "" || q.Limit == limit || q.Shared:
		case q.Limit == "":
			q = s.Queues.Mut(q)
			q.Limit = limit
		default: // one more type than the limit that is counted
			q = mutQueue(s, q.ID)
			q.Shared = true
		}
		return MarkQueueUsed(s, q)
	}
	if s.QueueIDs == nil { // a fork of a view
		s.QueueIDs = map[command.Queue]state.QueueID{}
		for id, q := range s.Queues.All() {
			s.QueueIDs[q.Name] = id
		}
	}
	s.NextQueue++
	paused := s.DispatchPaused && !name.OnlyComputes()
	q := MarkQueueUsed(s, s.Queues.Insert(&state.Queue{ID: s.NextQueue, Name: name, Limit: limit, Paused: paused, PausedWithAll: paused, Owner: ownerOfQueue(s, name)}))
	s.QueueIDs[name] = q.ID
	if buildName := name.BuildPrefix(); s.BuildCode.Has(buildName) {
		return build.AssignQueue(s, q, buildName)
	}
	return q
}

// mutQueue makes a queue ours to change and notes that its counts are to be told.
func mutQueue(s *state.State, id state.QueueID) *state.Queue {
	q, ok := s.Queues.Get(id)
	if !ok {
		panic("fsm: task in an unknown queue")
	}
	s.TouchedQueues = append(s.TouchedQueues, id)
	return s.Queues.Mut(q)
}

// MarkQueueSeen notes that a worker polled the queue of a domain or a function.
func MarkQueueSeen(s *state.State, name command.Queue) {
	if name == "" || len(name) > 2*command.MaxName {
		return
	}
	q := s.Queues.Mut(InternQueue(s, name, ""))
	q.Seen = s.Now
}

// RecordPoll records that a worker had a free slot for a queue, or for the steps of one caller in that queue.
func RecordPoll(s *state.State, p command.Poll) {
	if q, ok := s.FindQueue(p.Queue); ok && p.Caller != 0 {
		recordCallerPoll(s, q, p)
	} else if ok && s.Since(limitsOrderQueues) && p.At > q.Polled {
		s.Queues.Mut(q).Polled = min(p.At, s.Now)
	}
}

// recordCallerPoll stores a poll, and deletes the expired ones.
func recordCallerPoll(s *state.State, q *state.Queue, p command.Poll) {
	kept := slices.DeleteFunc(slices.Clone(q.CallerPolls), func(x state.CallerPoll) bool { return x.Caller == p.Caller || s.Now-x.At >= PollLifetime })
	s.Queues.Mut(q).CallerPolls = append(kept, state.CallerPoll{Caller: p.Caller, At: min(p.At, s.Now)})
}

// isLanePolled reports whether a worker that may run the tasks of a lane has recently had a free slot.
func isLanePolled(s *state.State, q *state.Queue, l *state.Lane) bool {
	if q.ServedBy(l) == 0 {
		return q.Polled != 0 && s.Now-q.Polled < PollLifetime
	}
	return slices.ContainsFunc(q.CallerPolls, func(p state.CallerPoll) bool { return p.Caller == q.ServedBy(l) && s.Now-p.At < PollLifetime })
}

// PauseQueue stops the dispatch of tasks from a queue and from its versions in all builds.
func PauseQueue(s *state.State, c *command.PauseQueue) (command.Result, *command.Rejection) {
	return pauseWithBuilds(s, c.Queue, true)
}

// ResumeQueue reverses PauseQueue. A build's queue that was paused under its own name stays paused until it is resumed
// under that name.
func ResumeQueue(s *state.State, c *command.ResumeQueue) (command.Result, *command.Rejection) {
	return pauseWithBuilds(s, c.Queue, false)
}

// AllQueues is the queue name with which the API pauses and resumes all dispatch.
const AllQueues command.Queue = "*"

// PauseAllQueues applies the command PauseDispatch. A pause skips the queues that only compute. A resume affects only
// the queues that this command has paused.
func PauseAllQueues(s *state.State, c *command.PauseDispatch) (command.Result, *command.Rejection) {
	var names []command.Queue
	for _, q := range s.Queues.All() {
		if c.Resume && q.PausedWithAll || !c.Resume && !q.Paused && !q.Name.OnlyComputes() {
			names = append(names, q.Name)
		}
	}
	if c.Resume && s.DispatchPaused {
		beginCatchUp(s)
	}
	s.DispatchPaused = !c.Resume
	for _, name := range names {
		if _, rej := setQueuePaused(s, name, !c.Resume); rej != nil {
			return command.Result{}, rej
		}
		q, _ := s.FindQueue(name)
		mutQueue(s, q.ID).PausedWithAll = !c.Resume
	}
	return command.Result{}, nil
}

// pauseWithBuilds pauses or resumes a queue and its versions in all builds. A version that was paused under its own
// name stays paused.
func pauseWithBuilds(s *state.State, name command.Queue, paused bool) (command.Result, *command.Rejection) {
	if MayBeDeletedQueue(s, name) {
		InternQueue(s, name, "")
	}
	if q, ok := s.FindQueue(name); ok && q.Build != "" {
		if !paused && build.PlainNameIsPaused(s, q) {
			return command.Result{}, command.Reject(command.Conflict, "queue ", command.Quote(string(q.PlainName())), " is paused in all builds; run `pawl queue resume ", string(q.PlainName()), "`")
		}
		mutQueue(s, q.ID).PausedWithPlain = false
	}
	for _, q := range build.QueuesWhere(s, func(q *state.Queue) bool { return q.Build != "" && q.PlainName() == name }) {
		if InternQueue(s, name, ""); q.Paused && !q.PausedWithAll && !q.PausedWithPlain {
			continue
		}
		if _, rej := setQueuePaused(s, q.Name, paused); rej != nil {
			return command.Result{}, rej
		}
		mutQueue(s, q.ID).PausedWithPlain = paused
	}
	return setQueuePaused(s, name, paused)
}

func setQueuePaused(s *state.State, name command.Queue, paused bool) (command.Result, *command.Rejection) {
	q, ok := s.FindQueue(name)
	if !ok {
		return command.Result{}, command.Reject(command.NotFound, "queue ", command.Quote(string(name)), " not found")
	}
	if q.PausedWithAll { // from now on, only an operation on this queue changes it
		mutQueue(s, q.ID).PausedWithAll = false
	}
	if q.Paused == paused {
		return command.Result{Repeated: true}, nil
	}
	mutQueue(s, q.ID).Paused = paused
	kind := command.QueueResumed
	if paused {
		kind = command.QueuePaused
	}
	s.Emit(command.Event{Kind: kind, Queue: name, Ref: string(name)})
	return command.Result{}, nil
}
