package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// PressureKind is the workload that exhausts the memory of the nodes. It must run alone.
	PressureKind = "pressure"
	// PressureMemory is the memory in bytes that each node must be limited to.
	PressureMemory = 512 << 20
	// pressureBytes is the total size of the requests.
	pressureBytes = 3 * PressureMemory
	// pressureSenders is the number of concurrent large requests, and pressureTargets the number of executions for each source.
	pressureSenders, pressureTargets = 12, 16
	// pressureCallers is the number of concurrent small requests. It is high, so that many deletions share a commit.
	pressureCallers = 96
)

var pressure = kind{
	name: PressureKind, about: "send 1.5 GiB to nodes with 512 MiB of memory; runs alone, and only if named",
	documents: pressureDocuments, handle: handlePressure, checks: pressureChecks,
	script: func(ctx context.Context, c *client) error {
		f := &flood{client: c, targets: map[*source][]target{}}
		for _, phase := range []func(context.Context) error{f.prepare, f.fill, f.finishSmall, f.drain} {
			if err := phase(ctx); err != nil {
				return err
			}
		}
		return nil
	},
}

// flood is one run of the pressure workload.
type flood struct {
	*client
	targets map[*source][]target
	small   []target

	mu         sync.Mutex
	backlog    []target
	stored     []request // the acknowledged requests of sources with a remove RPC
	entities   []string  // the keys of the acknowledged entity states
	calledBack []string  // the targets with an acknowledged callback
}

// target is an execution that the workload must finish. Its definition is empty if it completes without a signal.
type target struct{ definition, id, task, key, callback string }

// concurrently calls do for each number below n. A goroutine stops at its first error.
func concurrently(n int, do func(i int) error) error {
	var next atomic.Int64
	var all sync.WaitGroup
	errs := make([]error, min(n, pressureCallers))
	for g := range errs {
		all.Go(func() {
			for i := int(next.Add(1)); i <= n && errs[g] == nil; i = int(next.Add(1)) {
				errs[g] = do(i - 1)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// prepare starts the targets, and checks that the cluster accepts every source while it has memory.
func (f *flood) prepare(ctx context.Context) (err error) {
	for _, name := range []string{pressureCalls, pressureInbox, pressureSmall, pressurePark, pressureStall} {
		forward := name == pressureStall
		if _, err := f.Functions().Register(ctx, &apiv1.RegisterFunctionRequest{Name: name, Version: 1, ForwardOnly: forward, Strict: forward}); err != nil {
			return err
		}
	}
	if _, err := f.Builds().Register(ctx, &apiv1.RegisterBuildRequest{Name: "pressure/first", Steps: []*apiv1.StepDefaults{{Name: "unused_step"}}}); err != nil {
		return err
	}
	if err := f.registerInteractions(ctx); err != nil {
		return err
	}
	if _, err := f.Schedules().Put(ctx, &apiv1.PutScheduleRequest{Source: `{"name":"pressure","cronExpression":"0 0 0 1 1 *","startWorkflowRequest":{"name":"pressure_note"}}`}); err != nil {
		return err
	}
	for _, handler := range pressureHandlers {
		if _, err := f.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: handler}); err != nil {
			return err
		}
	}
	if _, err := f.Access().PutAccount(ctx, &apiv1.PutAccountRequest{Name: "pressure"}); err != nil {
		return err
	}
	for i := range sources {
		s := &sources[i]
		if f.targets[s], err = f.startTargets(ctx, s); err != nil {
			return err
		}
		r := f.offer(ctx, s, 0)
		for r.code == "overloaded" {
			r = f.offer(ctx, s, 0)
		}
		if r.code != "" {
			return fmt.Errorf("send %s: %s: %s", cmp.Or(s.commands, s.path), r.code, r.Message)
		}
	}
	f.small, err = f.startTargets(ctx, &source{target: pressureSmall})
	return err
}

// startTargets returns empty targets if the source needs none.
func (f *flood) startTargets(ctx context.Context, s *source) ([]target, error) {
	targets := make([]target, pressureTargets)
	if s.target == "" {
		return targets, nil
	}
	return targets, concurrently(len(targets), func(i int) error {
		key := strconv.FormatInt(f.number(), 10)
		e, err := pawl.Definition[any, any]{Name: s.target, Version: 1}.Start(ctx, f.Client, struct{}{}, pawl.WithKey(key))
		if err != nil {
			return err
		}
		got, err := f.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID, Tasks: true})
		if err != nil || len(got.Tasks) == 0 {
			return errors.Join(fmt.Errorf("read the first task of %s", e.ID), err)
		}
		targets[i] = target{s.target, e.ID, got.Tasks[0].Id, key, ""}
		switch f.started(targets[i]); {
		case s.finished:
			err = e.Terminate(ctx, "it will run again")
		case s.paused:
			_, err = f.Executions().Pause(ctx, &apiv1.PauseExecutionRequest{ExecutionId: e.ID})
		case s.target == pressureSaga:
			err = f.end(ctx, e)
		case s.target == pressurePark, s.target == pressureStall:
			err = f.awaitParked(ctx, e.ID)
		case s.target == pressureHook:
			targets[i].callback, err = callbackPath(ctx, e.ID)
		}
		return err
	})
}

// awaitParked waits until an execution has a parked call.
func (f *flood) awaitParked(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, endWithin)
	defer cancel()
	for Pause(ctx, 20*time.Millisecond) == nil {
		got, err := f.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
		if err != nil || got.Execution.ParkedCalls > 0 {
			return err
		}
	}
	return errors.New("execution " + id + " has no parked call")
}

func (f *flood) started(t target) {
	_ = f.op(Op{Do: doStart, Of: t.id, Value: t.definition}, func(*Op) error { return nil })
	f.mu.Lock()
	defer f.mu.Unlock()
	if t.definition != pressureSmall {
		f.backlog = append(f.backlog, t)
	}
}

// fill sends all sources in rounds until it has sent pressureBytes, and ignores Retry-After.
func (f *flood) fill(ctx context.Context) error {
	var round []*source
	for i, s := range sources {
		round = append(round, slices.Repeat([]*source{&sources[i]}, 1+s.extra)...)
	}
	var next, sent atomic.Int64
	previous := make([]atomic.Int64, len(round)) // the last target of each source without padding
	return concurrently(pressureSenders, func(int) error {
		for sent.Load() < pressureBytes && ctx.Err() == nil {
			i := int(next.Add(1))
			s, n := round[i%len(round)], i/len(round)
			if s.kib == 0 { // Most such requests work once for each target, so they are spread over the whole run.
				progress := sent.Load() * pressureTargets / pressureBytes
				if n = int(progress); previous[i%len(round)].Swap(progress) == progress {
					continue
				}
			}
			for range 1 + s.burst {
				sent.Add(int64(s.kib) << 10)
				if f.offer(ctx, s, n%pressureTargets).code != "" {
					break
				}
			}
		}
		return ctx.Err()
	})
}

// finishSmall repeats the starts of the small executions and completes them, before anything has freed memory.
func (f *flood) finishSmall(ctx context.Context) error {
	return concurrently(len(f.small), func(i int) error {
		t := f.small[i]
		_ = f.op(Op{Do: doRepeat, Of: t.id}, func(o *Op) error {
			r := f.post(ctx, "ExecutionService/Start", fmt.Sprintf(`"name":%q,"key":%q,"strategy":"RETURN_EXISTING"`, t.definition, t.key))
			o.Value, o.Code = r.ExecutionID, r.code
			return r.err()
		})
		return f.complete(ctx, t)
	})
}

// drain deletes the stored documents and finishes all executions. The cluster must then accept new executions.
func (f *flood) drain(ctx context.Context) (err error) {
	_ = concurrently(len(f.stored), func(i int) error {
		x := f.stored[i]
		_ = f.op(Op{Do: doRemove, Node: x.commands, Value: x.number}, func(o *Op) error { // checkStored reports a failure
			r := f.post(ctx, x.remove, `"name":"pressure_`+x.number+`"`+x.removeBody)
			o.Code = r.code
			return r.err()
		})
		return nil
	})
	if err := concurrently(len(f.backlog), func(i int) error { return f.complete(ctx, f.backlog[i]) }); err != nil {
		return err
	}
	if err := concurrently(len(f.entities), func(i int) error { return f.removeEntity(ctx, f.entities[i]) }); err != nil {
		return err
	}
	if f.small, err = f.startTargets(ctx, &source{target: pressureSmall}); err != nil {
		return err
	}
	return f.finishSmall(ctx)
}

// complete sends an execution the signals that it waits for, and waits for its end. A conflict means that the
// execution has already passed that point.
func (f *flood) complete(ctx context.Context, t target) error {
	e := pawl.Definition[any, any]{}.Execution(f.Client, t.id)
	if t.definition == pressureSaga {
		return f.end(ctx, e)
	}
	if t.definition == pressureHold || t.definition == pressurePark || t.definition == pressureStall {
		if err := e.Terminate(ctx, "the run is over"); !errors.Is(err, pawl.ErrConflict) {
			return err
		}
		return nil
	}
	return f.op(Op{Do: doFinish, Of: t.id, Value: t.definition}, func(*Op) error {
		var err error
		if t.definition == pressureHook {
			err = f.callBack(ctx, t.id)
		} else if t.definition != "" {
			err = e.Signal(ctx, "gate", numbered{})
		}
		if err == nil && t.definition == pressureInbox {
			err = e.Signal(ctx, "kept", numbered{})
		}
		if err != nil && !errors.Is(err, pawl.ErrConflict) {
			return err
		}
		return f.end(ctx, e)
	})
}

// request identifies one request of a source.
type request struct {
	*source
	number string
}

// offer sends one request of a source to one of its targets, and records the response.
func (f *flood) offer(ctx context.Context, s *source, index int) (r response) {
	t, number := f.targets[s][index], strconv.FormatInt(f.number(), 10)
	fill := strings.NewReplacer("$NODE", f.run.Addresses[0], "$N", number, "$ID", t.id, "$TASK", t.task, "$CALLBACK", t.callback, "$PAD", padding(s.kib))
	_ = f.op(Op{Do: doOffer, Node: cmp.Or(s.commands, s.path), Of: t.id, Value: number}, func(o *Op) error {
		r = f.post(ctx, fill.Replace(s.path), fill.Replace(s.body))
		o.Code = r.code
		return r.err()
	})
	switch {
	case r.code != "":
		return r
	case s.awaited:
		f.started(target{id: r.ExecutionID})
	case s.path == "ExecutionService/Start":
		f.started(target{definition: pressureGate, id: r.ExecutionID})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case s.remove != "":
		f.stored = append(f.stored, request{s, number})
	case s.entity:
		f.entities = append(f.entities, number)
	case s.target == pressureHook:
		f.calledBack = append(f.calledBack, t.id)
	}
	return r
}
