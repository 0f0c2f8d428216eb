package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// AccessControl is the State version from which commands may carry an AccessStamp, and State stores accounts,
// tokens, roles, bindings, providers and the audit log.
const AccessControl = Version9

// WaitingTasks is the entry of Stamp.Queues that matches tasks that wait for an external result: WAIT,
// HUMAN and similar tasks, and asynchronous calls. No pattern of a binding may start with a $.
const WaitingTasks = "$waiting"

// AccessStamp records the decision that admitted a command. The API boundary decides, and the state machine
// only checks that the decision is still current. The meaning of roles is therefore no part of the log.
//
// The zero value marks a command of the cluster itself, or any command in a cluster without a key. Like
// Command.Proof, a Stamp may differ when a request is repeated.
type AccessStamp struct {
	Namespace access.Namespace
	// RulesAt is the revision of the access rules that admitted the command.
	RulesAt uint64
	// Credential is the caller's token, or 0 for another kind of credential.
	Credential access.TokenID
	// Queues restricts a command about tasks to the queues that match a pattern. Empty means no restriction.
	Queues []string
	// Operation and Source are the API call and the caller's address, for the audit log.
	Operation, Source string
}

// fields continues the fields of a Command.
func (x *AccessStamp) fields(f *store.Codec) {
	store.Num(f, 15, &x.Namespace)
	store.Num(f, 16, &x.RulesAt)
	store.Num(f, 17, &x.Credential)
	store.Each(f, 18, &x.Queues, store.Str)
	store.Str(f, 19, &x.Operation)
	store.Str(f, 20, &x.Source)
}

func (x *AccessStamp) validate() *Rejection {
	if slices.Contains(x.Queues, "") {
		return badField("queues", "must not contain an empty pattern")
	}
	return first(checkNamespace(x.Namespace), checkName("operation", x.Operation, false), checkName("source", x.Source, false))
}

func checkNamespace(n access.Namespace) *Rejection {
	if n != access.DefaultNamespace {
		return badField("namespace", "must be ", access.DefaultNamespaceName)
	}
	return nil
}

// checkStamp rejects a command whose admission is outdated, or that concerns a task outside its queues.
// It runs before every other check, because other rejections describe the task and its lease.
func (s *State) checkStamp(c *Command) *Rejection {
	x := &c.Stamp
	if x.RulesAt == 0 {
		return nil
	}
	if x.RulesAt != s.settingsOfAccess().revision() {
		return reject(Reconsider, "the permissions have changed since the request was admitted")
	}
	if x.Credential != 0 {
		if t, ok := s.apiTokens.Get(x.Credential); !ok || t.Disabled {
			return reject(Reconsider, "the token was revoked after the request was admitted")
		}
	}
	if len(x.Queues) == 0 {
		return nil
	}
	return s.checkQueues(c.Body, x.Queues)
}

// checkQueues leaves the rejection of an unknown task to the command.
func (s *State) checkQueues(b Body, patterns []string) *Rejection {
	if !IsWorkerReport(b) {
		return nil
	}
	if c, ok := b.(*UpdateTask); ok { // it may name a step that has no task yet
		if t, _ := s.taskToUpdate(c); t != nil && !s.taskAllowed(t, patterns) {
			return forbiddenTask(t.id)
		} else if t == nil && s.keepsUpdate(c) && !slices.Contains(patterns, WaitingTasks) {
			return reject(Forbidden, "step ", quote(c.Ref), " is not in a queue that the caller may work on")
		}
		return nil
	}
	refs := tasksOf(b.(taskReferrer))
	for _, x := range refs.leases {
		if rej := s.checkQueueOf(x.Task, patterns); rej != nil {
			return rej
		}
	}
	return s.checkQueueOf(refs.id, patterns)
}

func (s *State) checkQueueOf(id TaskID, patterns []string) *Rejection {
	if t, ok := s.tasks.Get(id); !ok || s.taskAllowed(t, patterns) {
		return nil
	}
	if _, visible := s.findTask(id); !visible {
		return nil
	}
	return forbiddenTask(id)
}

// forbiddenTask does not name the task's queue, which the caller may not read.
func forbiddenTask(id TaskID) *Rejection {
	rej := reject(Forbidden, "task ", id.String(), " is not in a queue that the caller may work on")
	rej.Task = id
	return rej
}

func (s *State) taskAllowed(t *task, patterns []string) bool {
	// Only the tasks of workers have a queue without a $, so their reports need no lookup of the step.
	if q, ok := s.queues.Get(t.queue); ok && !strings.HasPrefix(string(q.name), "$") {
		return access.MatchAny(patterns, string(q.name))
	}
	return waitsForCaller(s.nodeOf(s.execOf(t), t.node)) && slices.Contains(patterns, WaitingTasks)
}

// waitsForCaller reports whether a call from outside is the normal way for the tasks of a step to finish.
func waitsForCaller(n *def.Node) bool {
	switch n.Kind {
	case def.Wait, def.Human, def.Yield, def.AwaitWebhook:
		return true
	case def.Call:
		return n.Async
	}
	return false
}

// TaskAllowed reports whether a task exists and matches the patterns, by the rule for Stamp.Queues.
func (v View) TaskAllowed(id TaskID, patterns []string) bool {
	t, ok := stateOf(v).findTask(id)
	return ok && stateOf(v).taskAllowed(t, patterns)
}
