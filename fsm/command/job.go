package command

import (
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// FinishJob answers a job of the server itself: a script, a jq program, a time in a
// named zone. Only the lease under which the job was handed out may answer it.
type FinishJob struct {
	Task  types.TaskID
	Lease Lease
	// Result is JSON: of a script its value, of jq the list of all results, of a time
	// the instant in milliseconds since 1970. Empty when Failure is set.
	Result  []byte
	Failure JobFailure
	Message string // of a failure, at most MaxReason bytes
	Line    int32  // of the script that failed, from 1; 0 when it is not known
}

func (c *FinishJob) tasks() taskRefs { return taskRefs{ID: c.Task} }
func (c *FinishJob) maxBytes() int   { return MaxCommandBytes + min(len(c.Result), MaxPayload) }

func (c *FinishJob) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	f.Bytes(3, &c.Result)
	store.Num(f, 4, &c.Failure)
	store.Str(f, 5, &c.Message)
	store.Signed(f, 6, &c.Line)
}

func (c *FinishJob) validate() *Rejection {
	switch {
	case c.Failure >= JobLost:
		return BadField("failure", "is not known")
	case c.Failure != JobDone && len(c.Result) > 0:
		return BadField("result", "must be empty when there is a failure")
	case c.Line < 0:
		return BadField("line", "must not be negative")
	case len(c.Message) > MaxReason:
		return BadField("message", "has ", Itoa(int64(len(c.Message))), " bytes; at most ", Itoa(MaxReason), " are allowed")
	case !utf8.ValidString(c.Message):
		return BadField("message", "must be valid UTF-8")
	}
	if c.Failure == JobDone {
		if err := expr.Check(c.Result); err != nil {
			return BadField("result", err.Error())
		}
	}
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease))
}

// JobFailure says why a job has no result.
type JobFailure uint8

// The failures of jobs.
const (
	JobDone      JobFailure = iota // none: there is a result
	JobThrew                       // the source threw, or has a result that cannot be kept
	JobTimedOut                    // it did not end within its time
	JobDied                        // it took too much memory or stack, or its process ended
	JobMalformed                   // its source does not parse
	JobLost                        // no worker answered; never sent
)
