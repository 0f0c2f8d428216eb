package pawl

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
	"github.com/pawlhq/pawl/sdk/internal/txcontext"
)

const (
	// maxCheckpoint is the cluster's limit, in bytes of JSON.
	maxCheckpoint = 64 << 10
	// checkpointInterval is the minimum time between two requests of an attempt. Each request costs one commit.
	checkpointInterval = 500 * time.Millisecond
)

// Checkpoint saves the progress of a step or handler, so that its next attempt can resume with LastCheckpoint. It also
// restarts the step's ProgressTimeout. value must encode as at most 64 KiB of JSON. The cluster masks secrets in it.
//
// Checkpoint does not block, and is safe for concurrent use. The worker sends the newest value within a second, and
// before it reports a failure or a Snooze. A crash can lose the unsent value; Flush waits until it is durable.
//
// Checkpoint returns ErrNoTask outside a running task, and ErrLeaseLost after the attempt has lost its lease. If the
// cluster rejects a checkpoint, for example with errors.ErrUnsupported, all later calls return that error.
//
// In a transactional step, value must be nil, and LastCheckpoint finds nothing.
func Checkpoint(ctx context.Context, value any) error {
	s := scopeOf(ctx)
	text, err := encodeValue(value, true)
	switch {
	case value != nil && txcontext.Active(ctx):
		err = stepbug.Mark(stepbug.Retry, Terminal(errors.New("a transactional step cannot save a checkpoint value, because a rollback would not undo it")))
	case s == nil:
		err = ErrNoTask
	case txcontext.Active(ctx):
		err = s.checkpoints.save(s.checkpoints.last())
	case err != nil:
	case len(text) > maxCheckpoint:
		err = fmt.Errorf("the JSON has %d bytes; at most %d are allowed", len(text), maxCheckpoint)
	case nestingOf(text) > maxNesting:
		err = fmt.Errorf("the value is nested deeper than %d levels", maxNesting)
	default:
		err = s.checkpoints.save(text)
	}
	if err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	return nil
}

// LastCheckpoint returns the newest checkpoint of this attempt or an earlier one. If there is none, it returns the zero
// value and false. It returns ErrNoTask outside a task, and an error if the checkpoint does not fit T.
func LastCheckpoint[T any](ctx context.Context) (value T, found bool, err error) {
	if s := scopeOf(ctx); s == nil {
		err = ErrNoTask
	} else if text := s.checkpoints.last(); text != "" && !txcontext.Active(ctx) {
		found, err = true, decodeValue(text, &value)
	}
	if err != nil {
		return value, false, fmt.Errorf("read the last checkpoint: %w", err)
	}
	return value, found, nil
}

// checkpointer sends the checkpoints of one lease. It keeps only the newest value.
type checkpointer struct {
	job    *job // nil for a local attempt, which sends nothing
	sender sender

	mu     sync.Mutex
	value  string
	number uint64 // of value, from 1
}

func (c *checkpointer) save(value string) error {
	c.mu.Lock()
	c.value, c.number = value, c.number+1
	c.mu.Unlock()
	switch {
	case c.job == nil:
		return nil
	case errors.Is(context.Cause(c.job.ctx), ErrLeaseLost):
		return ErrLeaseLost
	}
	err := c.sender.notify(c.job.ctx, checkpointInterval, c.send)
	if err == nil && errors.Is(context.Cause(c.job.ctx), errInvocationEnded) {
		return errInvocationEnded
	}
	return err
}

func (c *checkpointer) last() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

func (c *checkpointer) send(ctx context.Context) error {
	t, client := c.job.task, c.job.handler.client
	c.mu.Lock()
	req := &apiv1.CheckpointTaskRequest{TaskId: t.TaskId, Lease: t.Lease, Number: c.number, Value: c.value}
	c.mu.Unlock()
	err := client.require(ctx, featureCheckpoints)
	if err == nil {
		_, err = client.tasks.Checkpoint(ctx, req)
	}
	if errors.Is(err, ErrLeaseLost) || errors.Is(err, ErrNotFound) {
		c.job.cancel(ErrLeaseLost)
		return ErrLeaseLost
	}
	if err != nil && ctx.Err() == nil {
		c.job.handler.log.warn("failed to store a checkpoint", "execution", t.ExecutionId, "task", t.TaskId, "err", err)
	}
	return err
}
