package work

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// MaxIDs is the number of executions that one request accepts.
	MaxIDs = 1000
	// minPacedSize limits the number of requests if even a small batch is slow.
	minPacedSize = 50
	// maxReadAhead limits the executions that wait in memory, and therefore those that one question covers.
	maxReadAhead = 100_000
	// maxConcurrentRequests lets requests for single executions share the disk writes of the cluster.
	maxConcurrentRequests = 32
	// countLeftWithin limits how long a stopped command counts the remaining executions before it exits.
	countLeftWithin = 3 * time.Second
)

// errDeclined ends a command whose question the user has answered with no.
var errDeclined error = &cli.CodedError{Code: cli.ExitFailed, Err: errors.New("nothing was changed")}

// bulkRun applies an operation to a selection. It reads a page, applies it and prints it before it reads the next one.
type bulkRun struct {
	g         *cli.Globals
	cmd       *cobra.Command
	selection *selection
	review    reviewer // optional
	report    *bulkReport
	// readAhead selects many pages before the first change, for an operation that changes the matches of later pages.
	readAhead bool
	// send applies the operation to a batch. It sets the timeout of each request.
	send func(ctx context.Context, batch []*apiv1.Execution) bulkReply
	// batchSize returns the number of pending executions in the next batch. If it is nil, a batch has up to MaxIDs.
	batchSize func(pending []*apiv1.Execution) int

	bar     progressBar
	pending []*apiv1.Execution // selected, but not sent yet
	// pacedSize is the result of nextBatchSize for the last batch, or 0.
	pacedSize int
}

// bulkReply is the outcome of a batch. If err is set, the executions in neither results nor unknown are unchanged.
type bulkReply struct {
	results  []*apiv1.BulkResult
	unknown  []string
	position string
	err      error
}

// reviewer lets the user check executions before they are changed.
type reviewer interface {
	// needs reports whether a page must be inspected.
	needs(page []*apiv1.Execution) bool
	inspect(ctx context.Context, page []*apiv1.Execution) error
	// confirm prints the findings since its last call, and returns the executions that the user accepts.
	confirm(inspected []*apiv1.Execution) ([]*apiv1.Execution, error)
}

// run returns the error that stopped it, or nil if every execution has a result. The caller must then call finish.
func (b *bulkRun) run(ctx context.Context) (err error) {
	if !cli.IsDryRun(b.cmd) { // A reader that exits early, such as head, must not leave the operation half done.
		brokenPipe := make(chan os.Signal, 1)
		signal.Notify(brokenPipe, syscall.SIGPIPE)
		defer signal.Stop(brokenPipe)
	}
	b.bar = newProgressBar(b.g, b.cmd, b.selection)
	stop := b.bar.start(ctx)
	defer stop()
	for err == nil && (len(b.pending) > 0 || !b.selection.exhausted) {
		b.bar.draw("", b.report.processed())
		switch {
		case ctx.Err() != nil:
			err = ctx.Err()
		case len(b.pending) == 0:
			err = b.selectMore(ctx)
		default:
			err = b.sendBatch(ctx)
		}
	}
	return err
}

// selectMore reads the next page. If that page needs a review, it reads ahead, so that one question covers many pages.
func (b *bulkRun) selectMore(ctx context.Context) error {
	page, err := b.selection.next(ctx, b.g)
	reviewing := b.review != nil && b.review.needs(page)
	if err != nil || !reviewing && !b.readAhead {
		b.pending = page
		return err
	}
	for len(page) > 0 {
		b.bar.draw("checking ", b.report.processed()+len(b.pending))
		for _, e := range page { // The other fields would use much memory.
			b.pending = append(b.pending, &apiv1.Execution{Id: e.Id, Status: e.Status})
		}
		if reviewing {
			err = b.review.inspect(ctx, page)
		}
		if err != nil || len(b.pending) >= maxReadAhead {
			break
		}
		page, err = b.selection.next(ctx, b.g)
	}
	if err != nil || !reviewing {
		return err
	}
	return b.confirmPending()
}

// confirmPending removes the pending executions that the user does not accept.
func (b *bulkRun) confirmPending() error {
	if b.bar.clear(); !b.selection.exhausted {
		cli.PrintNote(b.g, b.cmd, fmt.Sprintf("This review covers %d executions. Any others are reviewed afterwards.", len(b.pending)))
	}
	accepted, err := b.review.confirm(b.pending)
	if err == nil {
		b.report.counts.Skipped += len(b.pending) - len(accepted)
		b.pending = accepted
	}
	return err
}

func (b *bulkRun) sendBatch(ctx context.Context) error {
	size := min(len(b.pending), cmp.Or(b.pacedSize, MaxIDs))
	if b.batchSize != nil {
		size = b.batchSize(b.pending)
	}
	began := time.Now()
	reply := b.send(ctx, b.pending[:size])
	if cli.FlagText(b.cmd, "request-id") == "" { // A repeated command must send the same batches.
		b.pacedSize = nextBatchSize(size, time.Since(began), b.g.Timeout)
	}
	b.pending = b.pending[size:]
	b.report.counts.Left += size - len(reply.results) - len(reply.unknown)
	b.bar.clear()
	b.report.add(reply)
	return reply.err
}

// nextBatchSize returns the number of executions that a busy cluster can probably change in a tenth of the timeout,
// given the duration of the last batch.
func nextBatchSize(last int, took, timeout time.Duration) int {
	fitting := int64(last) * int64(timeout/10) / int64(max(took, time.Millisecond))
	return int(min(max(fitting, minPacedSize), MaxIDs))
}

// finish completes the output, and returns the error of the command. stopped is the result of run.
func (b *bulkRun) finish(ctx context.Context, stopped error) error {
	interrupted := ctx.Err() != nil
	switch {
	case stopped == nil:
		return b.report.finish(b.selection.none)
	case b.report.processed() > 0:
		b.countLeft(ctx)
		return b.report.finishEarly(stopped, interrupted)
	case interrupted:
		return &cli.CodedError{Code: cli.ExitFailed, Err: errors.New("interrupted; nothing was changed")}
	}
	return stopped
}

// countLeft counts the executions that were not sent. If it cannot read all pages, it estimates their number.
func (b *bulkRun) countLeft(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), countLeftWithin)
	defer cancel()
	counts := &b.report.counts
	for counts.Left += len(b.pending); !b.selection.exhausted; {
		page, err := b.selection.next(ctx, b.g)
		if counts.Left += len(page); err != nil {
			counts.Left, counts.LeftIs = max(counts.Left, int(b.selection.total.Load())-b.report.processed()), "about"
			if b.selection.total.Load() <= 0 {
				counts.LeftIs = "at least"
			}
			return
		}
	}
}

// reviewOne reviews the execution of a command that names only one. The reviewer may be nil.
func reviewOne(ctx context.Context, r reviewer, id string) error {
	one := []*apiv1.Execution{{Id: id}}
	if r == nil || !r.needs(one) {
		return nil
	}
	if err := r.inspect(ctx, one); err != nil {
		return err
	}
	_, err := r.confirm(one)
	return err
}

// sendEach runs an operation that Bulk does not have, with one concurrent request for each execution. A rejection is
// a result, and any other error stops the command.
func sendEach(ctx context.Context, g *cli.Globals, batch []*apiv1.Execution, send func(ctx context.Context, id string) (warning string, err error)) (reply bulkReply) {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	return sendConcurrently(ctx, g, batch, send)
}

// sendConcurrently is sendEach for a function that sends several requests, and sets the timeout of each.
func sendConcurrently(ctx context.Context, g *cli.Globals, batch []*apiv1.Execution, send func(ctx context.Context, id string) (warning string, err error)) (reply bulkReply) {
	results, errs := make([]*apiv1.BulkResult, len(batch)), make([]error, len(batch))
	var wg sync.WaitGroup
	for i, e := range batch {
		wg.Go(func() {
			warning, err := send(ctx, e.Id)
			results[i] = &apiv1.BulkResult{ExecutionId: e.Id, Warning: warning}
			if rejection, ok := errors.AsType[*pawl.Error](err); ok && rejection.Definite && ctx.Err() == nil {
				results[i].Error, err = &apiv1.ErrorDetail{Code: rejection.Code, Message: rejection.Message}, nil
			}
			errs[i] = g.ExplainTimeout(err)
		})
	}
	wg.Wait()
	for i, err := range errs {
		switch {
		case err == nil:
			reply.results = append(reply.results, results[i])
		case errors.Is(err, pawl.ErrUnknownOutcome):
			reply.unknown, reply.err = append(reply.unknown, batch[i].Id), err
		default:
			reply.err = cmp.Or(reply.err, err)
		}
	}
	return reply
}

// concurrentRoots returns the size of a batch for sendEach. Only executions that are known to have no parent share a
// batch, because a child must be processed after its parent.
func concurrentRoots(pending []*apiv1.Execution) int {
	pending = pending[:min(len(pending), maxConcurrentRequests)]
	mayBeChild := func(e *apiv1.Execution) bool { return e.Created == nil || e.ParentTaskId != "" }
	if i := slices.IndexFunc(pending, mayBeChild); i >= 0 {
		return max(i, 1)
	}
	return len(pending)
}

// batchRequestID derives the request id of a batch from that of the command, and from the number of executions before
// the batch. If a repeated command selects other executions, the cluster therefore rejects it and changes none twice.
func batchRequestID(command string, before int) string {
	if command == "" || before == 0 {
		return command
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append([]byte(command), before)))
}

// requestIDFor derives the request id for one execution from that of a command, which may be empty.
func requestIDFor(command, execution string) string {
	if command == "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(command+execution)))
}
