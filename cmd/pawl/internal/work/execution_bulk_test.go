package work

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// countingReview accepts all executions, and records how many each question covers.
type countingReview struct{ questions []int }

func (*countingReview) needs([]*apiv1.Execution) bool                     { return true }
func (*countingReview) inspect(context.Context, []*apiv1.Execution) error { return nil }

func (r *countingReview) confirm(inspected []*apiv1.Execution) ([]*apiv1.Execution, error) {
	r.questions = append(r.questions, len(inspected))
	return inspected, nil
}

func TestBulkRunHasNoLimitOnItsSizeOrDuration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pages = maxReadAhead/MaxIDs + 1
		g, cmd, review := &cli.Globals{Timeout: cli.DefaultTimeout}, &cobra.Command{}, &countingReview{}
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		from := selectIDs(make([]string, pages*MaxIDs))
		fetch := from.fetch
		from.fetch = func(ctx context.Context) ([]*apiv1.Execution, bool, error) {
			select {
			case <-time.After(g.Timeout / 2):
				return fetch(ctx)
			case <-ctx.Done():
				return nil, false, ctx.Err()
			}
		}
		cmd.Flags().Bool("dry-run", true, "") // A real run handles a signal, which synctest does not allow.
		b := &bulkRun{g: g, cmd: cmd, selection: from, review: review, report: &bulkReport{g: g, cmd: cmd, onlyIDs: true}}
		b.send = func(_ context.Context, batch []*apiv1.Execution) (reply bulkReply) {
			for range batch {
				reply.results = append(reply.results, &apiv1.BulkResult{})
			}
			return reply
		}
		if err := b.finish(t.Context(), b.run(t.Context())); err != nil || b.report.counts.Done != pages*MaxIDs {
			t.Errorf("got %+v and %v, want %d done", b.report.counts, err, pages*MaxIDs)
		}
		if q := review.questions; len(q) != 2 || q[0] != maxReadAhead {
			t.Errorf("got questions about %v executions, want %d and then %d", q, maxReadAhead, MaxIDs)
		}
	})
}

func TestLostOutcomeOfOneExecutionIsNotCountedAsARejection(t *testing.T) {
	r := &bulkReport{g: &cli.Globals{}, cmd: &cobra.Command{}}
	r.cmd.SetOut(io.Discard)
	r.add(bulkReply{results: []*apiv1.BulkResult{{}, {Error: &apiv1.ErrorDetail{Code: "conflict"}}, {Error: &apiv1.ErrorDetail{Code: "unknown_outcome"}}}})
	if want := (bulkCounts{Done: 1, Rejected: 1, Unknown: 1}); r.counts != want || cli.ExitCode(r.finish("")) != cli.ExitFailed {
		t.Errorf("got %+v, want %+v and a failure", r.counts, want)
	}
}

func TestBatchesShrinkWhileTheClusterIsSlow(t *testing.T) {
	const timeout = 30 * time.Second
	for _, c := range []struct {
		last int
		took time.Duration
		want int
	}{{1000, time.Second, 1000}, {1000, 12 * time.Second, 250}, {250, time.Second, 750}, {100, 29 * time.Second, minPacedSize}, {3, 0, 1000}} {
		if got := nextBatchSize(c.last, c.took, timeout); got != c.want {
			t.Errorf("after %d executions in %v: got %d, want %d", c.last, c.took, got, c.want)
		}
	}
}
