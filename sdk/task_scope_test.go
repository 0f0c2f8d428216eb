package pawl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
)

// slowTasks records checkpoints and log lines after a delay.
type slowTasks struct {
	apiv1client.TaskServiceClient
	delay   time.Duration
	refusal error
	stored  []string
}

func (s *slowTasks) Checkpoint(ctx context.Context, r *apiv1.CheckpointTaskRequest) (*apiv1.CheckpointTaskResponse, error) {
	if err := sleep(ctx, s.delay); err != nil {
		return nil, err
	}
	s.stored = append(s.stored, fmt.Sprint(r.Number, r.Value))
	return nil, s.refusal
}

func (s *slowTasks) AppendLogs(ctx context.Context, r *apiv1.AppendLogsRequest) (*apiv1.AppendLogsResponse, error) {
	for _, line := range r.Lines {
		s.stored = append(s.stored, line.Text)
	}
	return nil, sleep(ctx, s.delay)
}

// run executes body as a task, and returns its report. drain simulates the end of the drain timeout.
func (s *slowTasks) run(body func(ctx context.Context, drain func()) error) string {
	c := &Client{tasks: s, log: slog.New(slog.DiscardHandler)}
	c.features.Store(&[]string{featureCheckpoints, featureTaskLogs})
	j := &job{worker: NewWorker(c), task: leasedTask("t", "copy", "{}")}
	Handle(j.worker, "copy", func(ctx context.Context, _ *Task[any]) (any, error) {
		return nil, body(ctx, func() { j.cancel(errDrained) })
	})
	j.handler = j.worker.handlers["copy"]
	j.ctx, j.cancel = context.WithCancelCause(context.Background())
	return said(j.execute(j.ctx))
}

func TestNewestCheckpointIsStoredUnlessTheTaskCompletes(t *testing.T) {
	const both = ` [1{"result":0} 100{"result":99}]`
	for want, end := range map[string]func(drain func()) error{
		`t complete {} [1{"result":0}]`: func(func()) error { return nil },
		"t fail false busy" + both:      func(func()) error { return errors.New("busy") },
		"t progress 1" + both:           func(func()) error { return Snooze(time.Second) },
		"t progress 0" + both:           func(drain func()) error { drain(); return context.Canceled },
		"t complete {}" + both:          func(func()) error { pass(time.Second); return nil },
	} {
		bubble(t, func(t *testing.T) {
			tasks := &slowTasks{delay: 10 * time.Millisecond}
			report := tasks.run(func(ctx context.Context, drain func()) error {
				for i := range 100 {
					if err := Checkpoint(ctx, i); err != nil {
						return err
					}
					pass(time.Millisecond)
				}
				return end(drain)
			})
			if got := fmt.Sprint(report, " ", tasks.stored); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestStaleCheckpointCancelsTheStep(t *testing.T) {
	bubble(t, func(t *testing.T) {
		(&slowTasks{refusal: &Error{Code: "stale_lease"}}).run(func(ctx context.Context, _ func()) error {
			_ = Checkpoint(ctx, 1)
			<-ctx.Done()
			if err := Checkpoint(ctx, 2); !errors.Is(err, ErrLeaseLost) {
				t.Errorf("got %v, want ErrLeaseLost", err)
			}
			return nil
		})
	})
}

func TestTaskLogDropsTheOldestLinesAndDelaysTheResultOnlyBriefly(t *testing.T) {
	bubble(t, func(t *testing.T) {
		log := slog.New(NewTaskLogHandler(slog.NewTextHandler(io.Discard, nil))).With("table", "a").WithGroup("row")
		tasks, began := &slowTasks{delay: 1500 * time.Millisecond}, time.Now()
		report := tasks.run(func(ctx context.Context, _ func()) error {
			log.Info("without the context")
			log.DebugContext(ctx, "below the level")
			log.WarnContext(ctx, "first")
			pass(time.Millisecond)
			for i := range 1500 {
				log.InfoContext(ctx, "copied", "n", i)
			}
			return nil
		})
		want := []string{"level=WARN msg=first table=a", "the worker dropped 501 log lines", "level=INFO msg=copied table=a row.n=501"}
		if len(tasks.stored) != 1001 || !slices.Equal(tasks.stored[:3], want) {
			t.Errorf("got %d lines that start with %q, want 1001 and %q", len(tasks.stored), tasks.stored[:3], want)
		}
		if took := time.Since(began); report != "t complete {}" || took != time.Millisecond+lastFlushTime {
			t.Errorf("got %s after %v, want a completion after the flush timeout", report, took)
		}
	})
}
