package wire

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// DefaultDeadline is given to calls that bring none: longer than an election.
	DefaultDeadline = 10 * time.Second
	// MaxWait bounds long polls and every deadline: what a proxy between keeps open.
	MaxWait = 60 * time.Second
	// WaitSlack lets an answer that took all of MaxWait still be sent.
	WaitSlack = 5 * time.Second
	// MaxRequestBytes bounds the body of a request that is no start or report.
	MaxRequestBytes = fsm.MaxCommandBytes
	// MaxMessageBytes bounds those, and one message of a stream, where one may end a batch.
	MaxMessageBytes = fsm.MaxLargeBytes + BatchBytes
)

const (
	// BatchTasks limits the tasks in one message, so that the first task of a burst does not wait for the last to be
	// encoded.
	BatchTasks = 256
	// BatchBytes limits the inputs of the tasks in one message, for the same reason as BatchTasks.
	BatchBytes = 1 << 20
)

// BodyTime bounds how long a client may take to send what is no stream.
const BodyTime = 30 * time.Second

// PollTimeout gives the time that a long poll may take: what the client asked for, less
// when its own deadline comes before, so that an empty answer still reaches it.
func PollTimeout(ctx context.Context, millis int32) time.Duration {
	d := time.Duration(millis) * time.Millisecond
	if end, ok := ctx.Deadline(); ok {
		d = min(d, time.Until(end)-AnswerTime)
	}
	return max(d, 0)
}

// AnswerTime is kept for the answer of a long poll: what was offered to it before its
// end is waited for.
const AnswerTime = 300 * time.Millisecond
