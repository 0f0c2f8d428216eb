package load

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const fanned = `{"name":"bench_fan","version":1,"schemaVersion":2,"outputParameters":{"done":true},"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"bench_1","forkTaskInputs":"${workflow.input.all}"}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}]}`

// Shapes reports the performance of workloads other than a steady stream of small executions.
type Shapes struct {
	Size int `json:"size"` // width of the wide fork, and length of the backlog
	// Steps per second of a fork with Size/10 branches, and of a fork with Size branches.
	NarrowFork float64 `json:"narrow_fork_steps_per_second"`
	WideFork   float64 `json:"wide_fork_steps_per_second"`
	// Seconds until a tenth of the backlog had finished, and until all of it had. With depth-first dispatch, the
	// first is a tenth of the second.
	BacklogTenth float64 `json:"backlog_tenth_seconds"`
	Backlog      float64 `json:"backlog_seconds"`
	Large        Load    `json:"large_payloads"` // payloads of LargePayload bytes
	Reading      Load    `json:"with_reads"`     // each execution is followed by a get and a list of ten
}

// LargePayload is the size of each input and output in Shapes.Large.
const LargePayload = 16 << 10

func (b *Bench) shapes(ctx context.Context, out *Figures) (err error) {
	if b.Size == 0 {
		return nil
	}
	fmt.Fprintf(b.Talk, "reads, large payloads, forks and a backlog of %d\n", b.Size)
	s, err := b.client.Session(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close(ctx)) }()
	x := &Shapes{Size: b.Size}
	if x.Reading, err = b.run(ctx, "reads-", usualLoad, func(ctx context.Context) error { return b.readBack(ctx, s) }); err != nil {
		return err
	}
	if x.NarrowFork, err = fork(ctx, s, max(1, b.Size/10)); err != nil {
		return err
	}
	if x.WideFork, err = fork(ctx, s, b.Size); err != nil {
		return err
	}
	if err := b.backlog(ctx, x); err != nil {
		return err
	}
	large := inputOf(LargePayload)
	x.Large, err = b.run(ctx, "large-", usualLoad, func(ctx context.Context) error {
		_, err := carry(ctx, s, "bench", large)
		return err
	})
	out.Shapes = x
	return err
}

func (b *Bench) readBack(ctx context.Context, s *pawl.Session) error {
	id, err := carry(ctx, s, "bench", input())
	if err != nil {
		return err
	}
	if _, err := b.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true}); err != nil {
		return err
	}
	_, err = b.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Definition: "bench", Limit: 10})
	return err
}

// fork runs one fork and returns its steps per second.
func fork(ctx context.Context, s *pawl.Session, width int) (float64, error) {
	began := time.Now()
	_, err := carry(ctx, s, "bench_fan", []byte(`{"all":[0`+strings.Repeat(",0", width-1)+`]}`))
	return float64(width) / time.Since(began).Seconds(), err
}

// backlog queues executions before their first step, and then releases all of them at once.
func (b *Bench) backlog(ctx context.Context, x *Shapes) error {
	const queue = "bench_1"
	if _, err := b.client.Queues().Pause(ctx, &apiv1.PauseQueueRequest{Name: queue}); err != nil {
		return err
	}
	if err := b.handOver(ctx, b.Size, "bench", input()); err != nil {
		return err
	}
	began := time.Now()
	if _, err := b.client.Queues().Resume(ctx, &apiv1.ResumeQueueRequest{Name: queue}); err != nil {
		return err
	}
	for left := int64(b.Size); left > 0; wait(ctx, 100*time.Millisecond) {
		res, err := b.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Definition: "bench", Status: apiv1.Execution_RUNNING, Limit: 1, Count: true})
		if err != nil {
			return err
		}
		left, x.Backlog = res.Total, time.Since(began).Seconds()
		if x.BacklogTenth == 0 && left <= int64(b.Size)*9/10 {
			x.BacklogTenth = x.Backlog
		}
	}
	return nil
}

// Search reports the median latency of queries over all executions of the run.
type Search struct {
	Executions int64   `json:"executions"` // as the list counts them
	List       float64 `json:"list_ms"`    // the newest hundred, with counts by status
	Text       float64 `json:"text_ms"`    // a search for a word without matches
	Partial    bool    `json:"text_partial"`
	Keyed      float64 `json:"keyed_start_ms"` // a start with an unused idempotency key
}

func (b *Bench) search(ctx context.Context) (x Search, err error) {
	const times = 3
	x.List, err = median(times, func() error {
		res, err := b.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Tally: true})
		x.Executions = 0
		for _, n := range res.GetStatuses() {
			x.Executions += n
		}
		return err
	})
	if err != nil {
		return x, err
	}
	n := 0
	x.Keyed, err = median(samples, func() error {
		n++
		_, err := b.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "bench_noop", Key: fmt.Sprint(n)})
		return err
	})
	if err != nil {
		return x, err
	}
	x.Text, err = median(times, func() error {
		res, err := b.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Text: "nowhere"})
		x.Partial = res.GetPartial()
		return err
	})
	return x, err
}
