package fsm

import "strings"

// blockedDomainSuffix keeps a task out of a build's queue if its explicit domain has the name of that build.
const blockedDomainSuffix = " (domain)"

// BuildQueue returns a build's version of a queue: BUILD:NAME for NAME, and BUILD@DOMAIN:NAME for DOMAIN:NAME.
func BuildQueue(build string, plain Queue) Queue {
	if domain, name, ok := strings.Cut(string(plain), ":"); ok {
		return inBuild(build, domain, name)
	}
	return inBuild(build, "", string(plain))
}

// inBuild returns the queue for a build and a domain, both of which may be empty.
func inBuild(build, domain, name string) Queue {
	switch plain := usesPlainQueues(build); {
	case plain && domain == "":
		return Queue(name)
	case plain:
		return Queue(join(domain, ":", name))
	case domain == "":
		return Queue(join(build, ":", name))
	}
	return Queue(join(build, "@", domain, ":", name))
}

// buildPrefix returns the part of a queue's name that would be its build, or "".
func (q Queue) buildPrefix() string {
	if domain, _, ok := strings.Cut(string(q), ":"); ok {
		build, _, _ := strings.Cut(domain, "@")
		return build
	}
	return ""
}

// plainName returns the name of a build's queue without the build.
func (q *queue) plainName() Queue { return q.name[len(q.build)+1:] }

func (q *queue) hasTasks() bool { return q.ready > 0 || q.delayed > 0 || q.leased > 0 }

// isBuildDomain reports whether the queues of a domain belong to a build.
func (s *State) isBuildDomain(domain string) bool {
	build, _, _ := strings.Cut(domain, "@")
	return s.buildCode.Has(build)
}

// claimQueues assigns the queues that were only polled so far to a new build. It rejects the build if a domain with the
// same name has had a task.
func (s *State) claimQueues(build string) *Rejection {
	s.spend(s.queues.Len() / tasksReadPerUnit)
	for _, q := range s.queuesWhere(func(q *queue) bool { return q.build == "" && q.name.buildPrefix() == build }) {
		if q.limit != "" {
			return reject(Conflict, "cannot register build ", quote(build), ": queue ", quote(string(q.name)), " uses that name as a domain; set PAWL_BUILD to another name")
		}
		s.assignQueue(q, build)
	}
	return nil
}

func (s *State) queuesWhere(matches func(*queue) bool) (list []*queue) {
	for _, q := range s.queues.All() {
		if matches(q) {
			list = append(list, q)
		}
	}
	return list
}

// assignQueue records the build of a queue, which from then on follows the pause of its plain name.
func (s *State) assignQueue(q *queue, build string) *queue {
	if q.build != "" || usesPlainQueues(build) {
		return q
	}
	q = s.queues.Mut(q)
	if q.build = build; s.plainNameIsPaused(q) {
		q.paused, q.pausedWithAll, q.pausedWithPlain = true, false, true
	}
	return q
}

func (s *State) plainNameIsPaused(q *queue) bool {
	plain, ok := s.findQueue(q.plainName())
	return ok && plain.paused && !plain.pausedWithAll
}

// pauseWithBuilds pauses or resumes a queue and its versions in all builds. A version that was paused under its own
// name stays paused.
func (s *State) pauseWithBuilds(name Queue, paused bool) (Result, *Rejection) {
	if q, ok := s.findQueue(name); ok && q.build != "" {
		if !paused && s.plainNameIsPaused(q) {
			return Result{}, reject(Conflict, "queue ", quote(string(q.plainName())), " is paused in all builds; run `pawl queue resume ", string(q.plainName()), "`")
		}
		s.mutQueue(q.id).pausedWithPlain = false
	}
	for _, q := range s.queuesWhere(func(q *queue) bool { return q.build != "" && q.plainName() == name }) {
		if s.internQueue(name, ""); q.paused && !q.pausedWithAll && !q.pausedWithPlain {
			continue
		}
		if _, rej := s.setQueuePaused(q.name, paused); rej != nil {
			return Result{}, rej
		}
		s.mutQueue(q.id).pausedWithPlain = paused
	}
	return s.setQueuePaused(name, paused)
}

// unindexDeletedQueues runs at the end of an entry, because a rollback would not restore queueIDs.
func (s *State) unindexDeletedQueues() {
	for _, q := range s.queues.Gone() {
		if _, exists := s.findQueue(q.name); !exists {
			delete(s.queueIDs, q.name)
		}
	}
}
