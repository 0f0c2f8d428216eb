package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// JobKind is work of the server itself that a record waits for: what takes a script
// engine, a jq program or the rules of time zones. It rides on the record, whose
// visible status does not change by it. Stored.
type JobKind uint8

// The values of JobKind.
const (
	JobNone JobKind = iota
	JobScript
	JobJq
	JobTime
	JobRecall
)

const (
	// OwnLease is how long a worker of the server may go without a sign of life. Its
	// node gives one for work that takes long, and scripts stop themselves long before:
	// so the node is lost, and what it worked on is handed out again.
	OwnLease types.Millis = 15_000
	// MaxTries bounds the leases of one job, or of one attempt at a task, that are lost
	// so: what takes its worker down each time is not handed out for ever.
	MaxTries = 3
	// MaxJobSteps bounds what is gathered for one job, to 16 MiB.
	MaxJobSteps = 1 << 16
)

// Queue returns the internal queue for jobs of this kind.
func (k JobKind) Queue() command.Queue {
	switch k {
	case JobScript:
		return def.ScriptQueue
	case JobJq:
		return def.JqQueue
	case JobRecall:
		return command.RecallQueue
	}
	return def.TimeQueue
}

// OwnQueue says whether a queue is of the server's own work, which has no domains.
func OwnQueue(name string) bool { return name != "" && name[0] == '$' }

// OwnWorker reports whether a worker's name is that of one of the server's internal workers.
func OwnWorker(name string) bool { return OwnQueue(name) }

// MayNeedJob reports whether tasks of a kind may wait for an internal job. Such tasks never go to a user's worker.
func MayNeedJob(k def.Kind) bool {
	switch k {
	case def.Switch, def.Join, def.DoWhile, def.Wait, def.Inline, def.Lambda, def.Jq, def.GetWorkflow, def.SubWorkflow, def.StartWorkflow, def.UpdateTask:
		return true
	}
	return false
}
