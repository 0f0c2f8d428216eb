package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// Archive looks up archived executions for the state machine, which cannot read them itself.
type Archive interface {
	// Load loads an execution into State if it exists at or after an index. The evidence then names the
	// execution as Holder. A *fsm.Rejection means that the execution can never be loaded.
	Load(ctx context.Context, index uint64, id fsm.ExecID) (fsm.Outside, error)
	// Holder returns the evidence about an idempotency key as of a View.
	Holder(ctx context.Context, v fsm.View, key fsm.StartKey) (fsm.Outside, error)
}

const (
	// recallConcurrency is the number of steps for which a node runs lookups concurrently.
	recallConcurrency = 16
	// recallPause is the delay before a step retries after a failed read of the archive.
	recallPause = time.Second
)

// lookup is the input of a job of fsm.RecallQueue.
type lookup struct {
	Execution, Definition, Key string
	Evidence                   bool // the step reads the result, and asks again without one
	KeyOnly                    bool // the step does not need the holder of the key in State
}

// Recalls returns the Kind for steps that name an execution or a key that may be archived.
func Recalls(a Archive, views Views, log *slog.Logger) Kind {
	failure := func(l fsm.Leased, why string) fsm.Body { return finish(l, failed(fsm.JobThrew, why)) }
	return Kind{
		Queues: []fsm.Queue{fsm.RecallQueue}, Room: recallConcurrency, Failure: failure,
		Do: func(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
			var job struct{ Input lookup }
			if err := json.Unmarshal(l.Input, &job); err != nil {
				return failure(l, err.Error()), true
			}
			evidence, err := job.Input.run(ctx, a, views, l.Index)
			if errors.As(err, new(*fsm.Rejection)) {
				return failure(l, err.Error()), true
			}
			if err != nil {
				log.Debug("lookup in the archive failed; the task waits", "task", l.Task.String(), "err", err)
				if evidence = (fsm.Outside{}); !job.Input.Evidence || !syncx.Sleep(ctx, recallPause) {
					return nil, false
				}
			}
			return &fsm.FinishJob{Task: l.Task, Lease: l.Lease, Result: fsm.LookupResult(evidence)}, true
		},
	}
}

func (q *lookup) run(ctx context.Context, a Archive, views Views, index uint64) (fsm.Outside, error) {
	if q.Key == "" {
		id, _ := fsm.ParseExecID(q.Execution) // no execution has the zero id
		return a.Load(ctx, index, id)
	}
	here, _ := views.Stale()
	v, err := views.AtLeast(ctx, fsm.Position{Incarnation: here.Incarnation(), Index: index})
	if err != nil {
		return fsm.Outside{}, err
	}
	evidence, err := a.Holder(ctx, v, fsm.StartKey{Definition: q.Definition, Key: q.Key})
	if err == nil && !q.KeyOnly && !evidence.Holder.IsZero() {
		_, err = a.Load(ctx, v.Index(), evidence.Holder)
	}
	return evidence, err
}

// KeyLookups returns the leader job that looks up idempotency keys for waiting event handlers and schedules.
func KeyLookups(a Archive, proposer Proposer) Duty {
	return Duty{
		Name:  "look up idempotency keys in the archive",
		Asked: func(applied *fsm.Applied) bool { return applied.KeysPending },
		Do:    func(ctx context.Context, v fsm.View) error { return resolveKeys(ctx, v, a, proposer) },
	}
}

// resolveKeys resolves the first pending keys. A definition with an incomplete history does not block the others.
func resolveKeys(ctx context.Context, v fsm.View, a Archive, proposer Proposer) (failed error) {
	c := &fsm.ResolveKeys{At: v.Index()}
	seen, unavailable := map[fsm.StartKey]bool{}, map[string]bool{}
	for key := range v.PendingKeys() {
		if len(seen) == fsm.MaxKeyLookups {
			break
		}
		if seen[key] || unavailable[key.Definition] {
			continue
		}
		seen[key] = true
		evidence, err := a.Holder(ctx, v, key)
		if err != nil {
			failed, unavailable[key.Definition] = err, true
			continue
		}
		c.Holders = append(c.Holders, fsm.KeyHolder{Key: key.Term(), Exec: evidence.Holder})
	}
	if len(c.Holders) == 0 {
		return failed
	}
	return errors.Join(failed, ask(ctx, proposer, c))
}
