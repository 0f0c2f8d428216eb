package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// chunkedCommands is the State version that introduced commands split over several entries.
const chunkedCommands = fsm.Version5

const (
	// largeBytes bounds the commands that a node has under way in pieces.
	largeBytes = 128 << 20
	// largeTurns is how many of them send pieces at a time, so that others find room in the entries.
	largeTurns = 2
	// largePause is before another try, when State had no room for the pieces.
	largePause = 100 * time.Millisecond
)

// largeError is what propose says of a command that has to go in pieces.
type largeError struct{ size int }

func (e *largeError) Error() string {
	return fmt.Sprintf("the request has %d bytes; at most %d are allowed", e.size, fsm.MaxCommandBytes)
}

// admitLarge takes room for a large command, which inPieces gives back.
func (p *Proposer) admitLarge(c *fsm.Command, large *largeError) error {
	if err := fsm.Validate(c); err != nil {
		return err
	}
	if p.large.Add(int64(large.size)) > largeBytes {
		p.large.Add(-int64(large.size))
		return &fsm.OverloadedError{Reason: "too many large requests are in flight", RetryAfter: 500}
	}
	return nil
}

// inPieces takes a large command to the log.
func (p *Proposer) inPieces(ctx context.Context, c *fsm.Command, large *largeError, limit time.Time) (fsm.Outcome, error) {
	defer p.large.Add(-int64(large.size))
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
		select {
		case <-time.After(largePause):
		case <-ctx.Done():
			return fsm.Outcome{}, late
		}
	}
}

// stage proposes the pieces before the last. They do nothing by themselves, and no harm when they come twice.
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
