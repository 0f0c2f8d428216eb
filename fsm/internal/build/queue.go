package build

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// BlockedDomainSuffix keeps a task out of a build's queue if its explicit domain has the name of that build.
const BlockedDomainSuffix = " (domain)"

// BuildQueue returns a build's version of a queue: BUILD:NAME for NAME, and BUILD@DOMAIN:NAME for DOMAIN:NAME.
func BuildQueue(build string, plain command.Queue) command.Queue {
	if domain, name, ok := strings.Cut(string(plain), ":"); ok {
		return QueueName(build, domain, name)
	}
	return QueueName(build, "", string(plain))
}

// QueueName returns the queue for a build and a domain, both of which may be empty.
func QueueName(build, domain, name string) command.Queue {
	switch plain := UsesPlainQueues(build); {
	case plain && domain == "":
		return command.Queue(name)
	case plain:
		return command.Queue(command.Join(domain, ":", name))
	case domain == "":
		return command.Queue(command.Join(build, ":", name))
	}
	return command.Queue(command.Join(build, "@", domain, ":", name))
}

// OwnsDomain reports whether the queues of a domain belong to a build.
func OwnsDomain(s *state.State, domain string) bool {
	build, _, _ := strings.Cut(domain, "@")
	return s.BuildCode.Has(build)
}

// QueueOwner implements View.QueueOwner.
func QueueOwner(s *state.State, queue string) string {
	app := s.OwnerOf(state.CodeName{Name: queue, Step: true})
	if function, _, ok := def.ParseFunctionQueue(queue); ok && app == "" {
		return s.OwnerOf(state.CodeName{Name: function})
	}
	return app
}

// ClaimQueues assigns the queues that were only polled so far to a new build. It rejects the build if a domain with the
// same name has had a task.
func ClaimQueues(s *state.State, build string) *command.Rejection {
	s.Spend(s.Queues.Len() / state.TasksReadPerUnit)
	for _, q := range QueuesWhere(s, func(q *state.Queue) bool { return q.Build == "" && q.Name.BuildPrefix() == build }) {
		if q.Limit != "" {
			return command.Reject(command.Conflict, "cannot register build ", command.Quote(build), ": queue ", command.Quote(string(q.Name)), " uses that name as a domain; set PAWL_BUILD to another name")
		}
		AssignQueue(s, q, build)
	}
	return nil
}

// QueuesWhere scans all queues, and returns those that match.
func QueuesWhere(s *state.State, matches func(*state.Queue) bool) (list []*state.Queue) {
	for _, q := range s.Queues.All() {
		if matches(q) {
			list = append(list, q)
		}
	}
	return list
}

// AssignQueue records the build of a queue, which from then on follows the pause of its plain name.
func AssignQueue(s *state.State, q *state.Queue, build string) *state.Queue {
	if q.Build != "" || UsesPlainQueues(build) {
		return q
	}
	q = s.Queues.Mut(q)
	if q.Build = build; PlainNameIsPaused(s, q) {
		q.Paused, q.PausedWithAll, q.PausedWithPlain = true, false, true
	}
	return q
}

// PlainNameIsPaused reports whether the queue with q's plain name was paused individually. A pause of all queues does
// not count.
func PlainNameIsPaused(s *state.State, q *state.Queue) bool {
	plain, ok := s.FindQueue(q.PlainName())
	return ok && plain.Paused && !plain.PausedWithAll
}

// UnindexDeletedQueues runs at the end of an entry, because a rollback would not restore QueueIDs.
func UnindexDeletedQueues(s *state.State) {
	for _, q := range s.Queues.Gone() {
		if _, exists := s.FindQueue(q.Name); !exists {
			delete(s.QueueIDs, q.Name)
		}
	}
}
