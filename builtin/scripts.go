package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/redact"
)

// waitingJobs is how many jobs a node takes for each child, so that none is idle while
// a commit is under way. A job waits for one other at most, which is little against its
// lease.
const waitingJobs = 2

// Scripts is the kind of what definitions carry as source: the machine leases it as
// jobs, which p evaluates.
func Scripts(p *Pool, views Views, log *slog.Logger) Kind {
	s := &scripts{pool: p, views: views, log: log}
	return Kind{
		Queues: []fsm.Queue{"$script", "$jq", "$time"}, Room: waitingJobs * p.Children(), Do: s.do,
		Failure: func(l fsm.Leased, why string) fsm.Body { return finish(l, failed(fsm.JobThrew, why)) },
	}
}

type scripts struct {
	pool  *Pool
	views Views
	log   *slog.Logger
}

// do has a job evaluated. A secret that comes back in the result is stored by its name
// again, as it was in the input, and filled in where the result is used. While no child can
// be started it tries again, at the pace of the pool; ctx ends with the lease.
func (s *scripts) do(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
	j, err := jobOf(l)
	if err != nil {
		return finish(l, failed(fsm.JobThrew, err.Error())), true
	}
	// The source keeps the names of secrets: it may be about them.
	filled, err := Complete(ctx, s.views, fsm.Leased{Task: l.Task, Input: j.Input, Index: l.Index})
	if err != nil {
		s.log.Debug("failed to resolve secrets", "task", l.Task.String(), "err", err)
		return nil, false
	}
	j.Input = filled.Input
	for {
		o, err := s.pool.Evaluate(ctx, j)
		if err == nil {
			o.Result, o.Message = nameSecrets(filled, expr.Normal(o.Result)), redact.New(filled.Secrets).Strict().Text(o.Message)
			return finish(l, o), true
		}
		if ctx.Err() != nil || errors.Is(err, ErrPoolClosed) {
			return nil, false
		}
		s.log.Warn("failed to evaluate a script", "task", l.Task.String(), "err", err)
	}
}

func jobOf(l fsm.Leased) (j Job, err error) {
	if err := json.Unmarshal(l.Input, &j); err != nil {
		return j, fmt.Errorf("not a job: %w", err)
	}
	j.namespace = l.Task.Namespace()
	if j.Now == 0 {
		j.Now = int64(l.Scheduled)
	}
	return j, nil
}

// Answer does the job of a lease and gives what the machine is to be told of it. Its
// secrets are not filled in. The errors are those of Evaluate.
func (p *Pool) Answer(ctx context.Context, l fsm.Leased) (fsm.Body, error) {
	j, err := jobOf(l)
	if err != nil {
		return nil, err
	}
	o, err := p.Evaluate(ctx, j)
	if err != nil {
		return nil, err
	}
	return finish(l, o), nil
}

func finish(l fsm.Leased, o Outcome) fsm.Body {
	return &fsm.FinishJob{Task: l.Task, Lease: l.Lease, Result: o.Result, Failure: o.Failure,
		Message: o.Message, Line: o.Line}
}
