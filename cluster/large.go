package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// chunkedCommands is the State version that introduced commands split over several entries.
const chunkedCommands = fsm.Version5

const (
	// largeBytes bounds the total size of the chunked commands that a node has in flight.
	largeBytes = 128 << 20
	// largeTurns is the number of commands that send chunks at a time. It leaves space in the entries for others.
	largeTurns = 2
	// largePause is the delay before a retry when State had no capacity for the chunks.
	largePause = 100 * time.Millisecond
)

// largeError is returned by propose for a command that must be split into chunks.
type largeError struct{ size int }

func (e *largeError) Error() string {
	return fmt.Sprintf("the request has %d bytes; at most %d are allowed", e.size, fsm.MaxCommandBytes)
}

// admitLarge reserves capacity for a large command. proposeChunked releases it.
func (p *Proposer) admitLarge(c *fsm.Command, large *largeError) error {
	if err := fsm.Validate(c); err != nil {
		return err
	}
	if !p.large.reserve(large.size) {
		return errBuffersFull
	}
	return nil
}

// awaitLarge is admitLarge, but a worker's report waits for capacity, because Conductor's workers may drop a refused result.
func (p *Proposer) awaitLarge(ctx context.Context, c *fsm.Command, large *largeError, limit time.Time) error {
	err := p.admitLarge(c, large)
	for errors.Is(err, errBuffersFull) && fsm.IsWorkerReport(c.Body) && time.Now().Before(limit) && syncx.Sleep(ctx, largePause) {
		if p.large.reserve(large.size) {
			return nil
		}
	}
	return err
}

// proposeChunked proposes a large command in chunks.
func (p *Proposer) proposeChunked(ctx context.Context, c *fsm.Command, large *largeError, limit time.Time) (fsm.Outcome, error) {
	defer p.large.release(large.size)
	ctx, cancel := context.WithDeadline(ctx, limit)
	defer cancel()
	late := &fsm.OverloadedError{Reason: "a large request was not committed in time", RetryAfter: 500}
	if known, err := p.knows(ctx, chunkedCommands); err != nil {
		return fsm.Outcome{}, late
	} else if !known {
		return fsm.Outcome{}, &fsm.Rejection{Code: fsm.TooLarge, Message: large.Error() + " until all nodes are upgraded"}
	}
	select {
	case p.largeTurns <- struct{}{}:
		defer func() { <-p.largeTurns }()
	case <-ctx.Done():
		return fsm.Outcome{}, late
	}
	for {
		var upload fsm.RequestID
		_, _ = rand.Read(upload[:]) // it never fails
		pieces := c.Pieces(upload)
		last := len(pieces) - 1
		staged, err := p.stage(ctx, pieces[:last])
		switch {
		case staged:
			return p.Propose(ctx, pieces[last])
		case err != nil && ctx.Err() == nil:
			return fsm.Outcome{}, err
		}
		if !syncx.Sleep(ctx, largePause) {
			return fsm.Outcome{}, late
		}
	}
}

// stage proposes all chunks but the last. They have no effect on their own, and duplicates are harmless.
func (p *Proposer) stage(ctx context.Context, pieces []*fsm.Command) (staged bool, err error) {
	for _, piece := range pieces {
		out, err := p.Propose(ctx, piece)
		for errors.Is(err, fsm.ErrUnknown) && ctx.Err() == nil {
			out, err = p.Propose(ctx, piece)
		}
		if err != nil || out.Result.Rejection != nil {
			return false, err
		}
	}
	return true, nil
}
