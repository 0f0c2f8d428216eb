package pawl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Chunk is one value in the stream of an execution. Tasks append chunks with Emit.
type Chunk struct {
	// Cursor is the position in the stream: 1, 2, 3 and so on. Pass it to Stream to continue after
	// this chunk.
	Cursor uint64
	// Task is the id of the task that emitted the chunk, and Ref is the reference name of its step.
	Task, Ref string
	Attempt   int // from 1
	// First marks the first chunk of one run of a step. Earlier chunks with the same Ref come from
	// an earlier run, such as a failed attempt, so most clients discard them.
	First bool
	// Missed is the number of chunks just before this one that were deleted before they were read.
	// The cluster keeps the newest 16 MiB of a stream.
	Missed uint64
	Time   time.Time // cluster time
	Data   json.RawMessage
}

// Decode decodes the chunk's JSON value into v.
func (c Chunk) Decode(v any) error {
	if err := fit(string(c.Data), v); err != nil {
		return fmt.Errorf("decode chunk %d: %w", c.Cursor, err)
	}
	return nil
}

// Stream iterates over the chunks of the execution whose cursor is above after; 0 starts at the
// oldest chunk. It waits for new chunks, and continues across failovers without a gap or a
// duplicate. The iteration ends after the last chunk of a finished execution, whatever its status.
// It also ends with an error: the error of ctx, or ErrNotFound if the execution does not exist or
// is deleted.
func (e *Execution[Out]) Stream(ctx context.Context, after uint64) iter.Seq2[Chunk, error] {
	return func(yield func(Chunk, error) bool) {
		cursor := after
		err := e.client.reconnecting(ctx, func() (heard, done bool, err error) {
			return e.client.readStream(ctx, e.ID, &cursor, yield)
		})
		if err != nil {
			yield(Chunk{}, fmt.Errorf("stream of execution %s: %w", e.ID, err))
		}
	}
}

// readStream yields the chunks of one connection, and advances the cursor. Its results are those
// that reconnecting expects.
func (c *Client) readStream(ctx context.Context, id string, cursor *uint64, yield func(Chunk, error) bool) (heard, done bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := c.executions.Stream(ctx, &apiv1.StreamExecutionRequest{ExecutionId: id, After: *cursor})
	if err != nil {
		return false, false, err
	}
	defer conn.Close()
	for conn.Receive() {
		msg := conn.Msg()
		heard = true
		for _, x := range msg.Chunks {
			*cursor = x.Cursor
			chunk := Chunk{
				Cursor: x.Cursor, Task: x.TaskId, Ref: x.Ref, Attempt: int(x.Attempt), First: x.First, Missed: x.Missed,
				Time: x.Time.AsTime(), Data: json.RawMessage(x.Data),
			}
			if !yield(chunk, nil) {
				return true, true, nil
			}
		}
		if msg.Status == "DELETED" {
			return true, false, &Error{Code: "not_found", Message: "the execution was deleted", ExecutionID: id, Definite: true}
		}
		if msg.Ended || msg.GoElsewhere != nil {
			return true, msg.Ended, nil
		}
	}
	return heard, false, streamError(conn.Err())
}

// reconnecting calls read until it reports done, and then returns nil. read handles one connection
// of a server stream, and reports whether it received a message. reconnecting returns the error of
// ctx, or an error of read that a retry cannot fix.
func (c *Client) reconnecting(ctx context.Context, read func() (heard, done bool, err error)) error {
	pause := backoff{first: reconnectFirst, most: reconnectMost}
	lost, renewed := time.Now(), false
	for {
		credentials := c.credentials.get()
		heard, done, err := read()
		if done {
			return nil
		}
		if errors.Is(err, ErrUnauthenticated) && (heard || !renewed) && c.credentials.renewed(credentials) {
			renewed = true
			continue
		}
		if heard {
			pause.reset()
			lost = time.Now()
		}
		var broken *Error
		if err == nil || errors.As(err, &broken) && broken.passes() {
			if ctx.Err() == nil {
				c.outage.complain(lost, err)
			}
			err = sleep(ctx, pause.next(0))
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// streamError returns nil for the regular end of a stream.
func streamError(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
