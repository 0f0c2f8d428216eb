// Package pipeline proposes commands that need data from outside the state machine: an access decision, a schema
// proof or an archive lookup. Each Step attaches one kind of data, and refreshes it if the state machine rejects the
// command. The API and the built-in workers propose through a Pipeline.
//
// A command is proposed again only after a rejection, which changes nothing. An error is never retried, because the
// command may still be applied.
package pipeline

import (
	"context"
	"errors"

	"github.com/pawlhq/pawl/fsm"
)

// ErrWouldBlock is the result of a Step.Prepare that needs to wait but may not.
var ErrWouldBlock = errors.New("preparing the command would block")

// Log appends commands to the replicated log. Its methods are safe for concurrent use.
type Log interface {
	// Propose returns once the command is applied. After an error, fsm.Definite reports whether the command is
	// certain not to be applied.
	Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error)
	// ProposeAsync does not wait. It calls done exactly once within a bounded time, possibly before it returns.
	// done must not block.
	ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error))
}

// Step attaches one kind of data to commands. Its functions are called concurrently. They must copy a command to
// change it. Prepare and Finish are optional.
type Step struct {
	// Prepare returns the command for the first attempt. If mayBlock is false, it returns ErrWouldBlock instead of waiting.
	Prepare func(ctx context.Context, c *fsm.Command, mayBlock bool) (*fsm.Command, error)
	// Handles reports whether a rejection belongs to this step. It must not block.
	Handles func(*fsm.Rejection) bool
	// Recover returns the command for the next attempt after such a rejection, or nil if the rejection is final.
	Recover func(ctx context.Context, c *fsm.Command, rejected fsm.Outcome) (*fsm.Command, error)
	// MaxRetries bounds the calls of Recover after one Prepare.
	MaxRetries int
	// Finish converts the outcome of the last attempt. It may block, so the fast path of ProposeAsync skips it.
	Finish func(ctx context.Context, out fsm.Outcome) (fsm.Outcome, error)
	// Go starts the blocking work of an asynchronous proposal in a goroutine, or returns an error. The context that it
	// passes to work has a deadline, and does not end with ctx.
	Go func(ctx context.Context, work func(context.Context)) error
}

// Pipeline passes commands through its steps to a Log. It is safe for concurrent use.
//
// A command visits the steps in order, and its outcome visits them in reverse order. When a step retries, all later
// steps prepare the command again, and their retry counts restart.
type Pipeline struct {
	log  Log
	step Step
	rest *Pipeline // the later steps; nil in a Pipeline without any step
}

// New returns a Pipeline with the given steps.
func New(log Log, steps ...Step) *Pipeline {
	if len(steps) == 0 {
		return &Pipeline{log: log}
	}
	return &Pipeline{step: steps[0], rest: New(log, steps[1:]...)}
}

// Propose returns the outcome of the last attempt, or the first error of a step or of the log.
func (p *Pipeline) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	if p.rest == nil {
		return p.log.Propose(ctx, c)
	}
	c, err := p.prepare(ctx, c, true)
	if err != nil {
		return fsm.Outcome{}, err
	}
	out, err := p.rest.Propose(ctx, c)
	if err != nil {
		return out, err
	}
	return p.retry(ctx, c, out)
}

// ProposeAsync is Propose without waiting. It calls done exactly once, possibly before it returns, and done must not
// block. The proposal continues when ctx ends.
//
// On the fast path, no step blocks or retries. It starts no goroutine, and commands reach the log in the order of the
// calls. A command that leaves the fast path can be overtaken by later ones.
func (p *Pipeline) ProposeAsync(ctx context.Context, c *fsm.Command, done func(fsm.Outcome, error)) {
	if p.rest == nil {
		p.log.ProposeAsync(c, done)
		return
	}
	switch prepared, err := p.prepare(context.Background(), c, false); {
	case errors.Is(err, ErrWouldBlock):
		p.inBackground(ctx, done, func(ctx context.Context) { done(p.Propose(ctx, c)) })
	case err != nil:
		done(fsm.Outcome{}, err)
	default:
		p.rest.ProposeAsync(ctx, prepared, func(out fsm.Outcome, err error) {
			if err != nil || !p.handles(out.Result.Rejection) {
				done(out, err)
				return
			}
			rejected := out // Capturing out itself would move it to the heap on the fast path too.
			p.inBackground(ctx, done, func(ctx context.Context) { done(p.retry(ctx, prepared, rejected)) })
		})
	}
}

// retry proposes a command again while the first step can recover from its rejection. out is the first outcome.
func (p *Pipeline) retry(ctx context.Context, c *fsm.Command, out fsm.Outcome) (_ fsm.Outcome, err error) {
	for n := 0; n < p.step.MaxRetries && p.handles(out.Result.Rejection); n++ {
		if c, err = p.step.Recover(ctx, c, out); err != nil {
			return fsm.Outcome{}, err
		}
		if c == nil {
			break
		}
		if out, err = p.rest.Propose(ctx, c); err != nil {
			return out, err
		}
	}
	if p.step.Finish == nil {
		return out, nil
	}
	return p.step.Finish(ctx, out)
}

func (p *Pipeline) prepare(ctx context.Context, c *fsm.Command, mayBlock bool) (*fsm.Command, error) {
	if p.step.Prepare == nil {
		return c, nil
	}
	return p.step.Prepare(ctx, c, mayBlock)
}

func (p *Pipeline) handles(r *fsm.Rejection) bool { return r != nil && p.step.Handles(r) }

func (p *Pipeline) inBackground(ctx context.Context, done func(fsm.Outcome, error), work func(context.Context)) {
	if err := p.step.Go(ctx, work); err != nil {
		done(fsm.Outcome{}, err)
	}
}
