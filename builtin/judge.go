package builtin

import (
	"context"
	"sync"

	"github.com/pawlhq/pawl/fsm"
)

// Judge is the duty to find out whether the conditions of event handlers hold that the
// machine cannot evaluate by itself.
func Judge(p *Pool, proposer Proposer) Duty {
	return Duty{
		Name: "evaluate conditions of event handlers",
		Asked: func(a *fsm.Applied) bool {
			for i := range a.Events {
				if a.Events[i].Kind == fsm.ConditionAsked {
					return true
				}
			}
			return false
		},
		Do: func(ctx context.Context, v fsm.View) error { return judge(ctx, v, p, proposer) },
	}
}

// judge answers the questions of a view, as many at a time as the pool has children. It
// ends with the first that it cannot answer; those behind it are asked again.
func judge(ctx context.Context, v fsm.View, p *Pool, proposer Proposer) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	room := make(chan struct{}, p.Children())
	var running sync.WaitGroup
	for q := range v.Questions() {
		select {
		case room <- struct{}{}:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			break
		}
		running.Go(func() {
			defer func() { <-room }()
			answer, err := verdict(ctx, v.Namespace(), &q, p)
			if err == nil {
				err = ask(ctx, proposer, answer)
			}
			if err != nil {
				stop(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// verdict judges one condition. What its source does wrong is part of the answer.
func verdict(ctx context.Context, n fsm.Namespace, q *fsm.Question, p *Pool) (*fsm.AnswerCondition, error) {
	a := &fsm.AnswerCondition{Number: q.Number, Handler: q.Handler, Revision: q.Revision}
	if q.Source == "" {
		return a, nil
	}
	o, err := p.Evaluate(ctx, Job{Language: q.Language, Source: q.Source, Input: q.Input, Now: int64(q.Now), namespace: n})
	if err != nil {
		return nil, err
	}
	a.Failure, a.Message, a.Line = o.Failure, o.Message, o.Line
	a.Holds = o.Failure == fsm.JobDone && fsm.Truth(o.Result)
	return a, nil
}
