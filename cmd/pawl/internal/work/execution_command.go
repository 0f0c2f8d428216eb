package work

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/sdk"
)

// steering is a verb of the command line: what it asks for of one execution is what it
// asks for of many.
type steering struct {
	apiv1.BulkExecutionsRequest
	repairOptions
	task, taskInput string // rerun of one
	query           string
	tree            bool // delete descendants too
	force           bool // cancel a function without its consent
	yes             bool // do not ask; behave as in a script
	warned          bool // the confirmation has printed the warnings
	single          bool // the command names exactly one execution
}

// steer asks for a verb on one execution.
type steer func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error)

// verb is a command that steers executions.
type verb struct {
	name, short, long, example string
	done                       string // what it says of an execution afterwards
	kind                       apiv1.BulkExecutionsRequest_Verb
	// oldest takes what a query selects with parents before their children: the end of a
	// child would fail its parent. Verbs that run something again take the children first,
	// whose parents then go on with them.
	oldest bool
	flags  func(f *pflag.FlagSet, s *steering)
	one    steer
	// tries says that its call for one execution has a dry run; the others use that of Bulk.
	tries bool
	// traceless says that it leaves no intervention, and so takes no reason.
	traceless bool
	// retriesOnly is the field of the same name in the request.
	retriesOnly bool
}

const reasonUsage = `reason to record; "pawl execution trace" shows it`

// bulkLong is what the help of every verb says of many ids.
const bulkLong = `
With several ids or --query, each execution gets one line of output, and
--timeout applies to each request. The exit code is 1 if any was rejected. With
--query, --dry-run prints the ids, and reports rejections on standard error.`

func (v verb) command(g *cli.Globals) *cobra.Command {
	s := &steering{}
	s.Verb, s.RetriesOnly = v.kind, v.retriesOnly
	c := &cobra.Command{
		Use: v.name + " ID...", Short: v.short, Long: wrapParagraphs(v.short+". "+v.long) + "\n" + bulkLong,
		Example: v.example,
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			withResult := v.kind == apiv1.BulkExecutionsRequest_RERUN && cmd.Flags().Changed("result")
			switch {
			case len(args) == 0 && s.query == "" && s.TaskType == "":
				return cli.Usagef("%s takes at least one id, --key or --query; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			case len(args) > 0 && s.query != "":
				return cli.Usagef("query: cannot be combined with ids")
			case s.task != "" && (len(args) != 1 || s.query != ""):
				return cli.Usagef("from: a task belongs to one execution, so pass exactly one id")
			case s.taskInput != "" && s.task == "":
				return cli.Usagef("task-input: requires --from")
			case s.Once && s.force:
				return cli.Usagef("once: cannot be combined with --force")
			case s.Final && (s.Once || s.force):
				return cli.Usagef("final: cannot be combined with --force or --once; it is safe to repeat by itself")
			case withResult && s.task == "":
				return cli.Usagef("result: requires --from")
			}
			if err := s.prepareRepair(g, cmd, args); err != nil {
				return err
			}
			if err := s.read(cmd); err != nil {
				return err
			}
			s.single = len(args) == 1
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if err := cli.RequireFeature(ctx, c, withResult, "rerun_result", "result"); err != nil {
					return err
				}
				if err := checkCancelFlags(ctx, c, s); err != nil {
					return err
				}
				return v.run(cmd.Context(), g, cmd, c, args, s) // From here on, each request has its own timeout.
			})
		},
	}
	if v.flags != nil {
		v.flags(c.Flags(), s)
	}
	c.Flags().StringVar(&s.query, "query", "", "select the executions with a search query, instead of ids")
	if v.isRepair() {
		c.Long = strings.TrimSuffix(c.Long, bulkLong) + repairHelp + bulkLong
		c.Flags().BoolVarP(&s.yes, "yes", "y", false, "do not ask, and behave as in a script; this does not replace --confirm")
		target := "build"
		if v.kind == apiv1.BulkExecutionsRequest_UPGRADE {
			target = "build or named application"
		}
		c.Flags().StringVar(&s.Build, "build", "", "move the executions to this "+target+", without a replay check")
		c.Flags().StringVar(&s.digest, "confirm", "", "digest of the plan to accept, as printed by --dry-run; the repair is rejected if the plan has changed")
	}
	if !v.traceless {
		c.Flags().StringVar(&s.Reason, "reason", "", reasonUsage)
	}
	c.Flags().BoolVar(&s.DryRun, "dry-run", false, "show the effect or the rejection without making the change")
	c.Flags().StringVar(&s.RequestId, "request-id", "", cli.RequestIDUsage)
	return c
}

// wrapParagraphs wraps a help text, and keeps its blank lines.
func wrapParagraphs(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, p := range paragraphs {
		paragraphs[i] = cli.Wrap(p, 0, cli.HelpWidth)
	}
	return strings.Join(paragraphs, "\n\n")
}

// read gets the payloads that stand in files.
func (s *steering) read(cmd *cobra.Command) (err error) {
	for _, p := range []struct {
		flag string
		text *string
	}{{"input", &s.Input}, {"result", &s.Output}, {"task-input", &s.taskInput}} {
		if f := cmd.Flags().Lookup(p.flag); f != nil && f.Changed && err == nil {
			*p.text, err = cli.ReadPayload(cmd, p.flag, *p.text)
		}
	}
	return err
}

func (v verb) run(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, ids []string, s *steering) error {
	review := v.newRepairReview(g, cmd, c, s)
	if v.kind == apiv1.BulkExecutionsRequest_DELETE {
		review = &keyedChildReview{g: g, cmd: cmd, client: c, options: s}
	}
	if s.tree {
		return deleteTrees(ctx, g, cmd, c, v.selection(c, ids, s), review, s)
	}
	if !s.single || s.Once || s.DryRun && !v.tries {
		return v.steerMany(ctx, g, cmd, c, v.selection(c, ids, s), review, s)
	}
	if err := reviewOne(ctx, review, ids[0]); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	return v.steerOne(ctx, g, cmd, c, ids[0], s)
}

// selection returns the executions that the command line selects.
func (v verb) selection(c *pawl.Client, ids []string, s *steering) *selection {
	switch {
	case len(ids) > 0:
		return selectIDs(ids)
	case s.query != "":
		return selectQuery(c, s.query, v.oldest)
	}
	return selectWaitingForRetry(c, s.TaskType)
}

func (v verb) steerOne(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string, s *steering) error {
	res, err := v.one(ctx, c.Executions(), id, s)
	if err != nil {
		return s.explainUnconfirmed(err)
	}
	notes := resultNotes{preview: s.DryRun && !g.JSON(), json: g.JSON()}
	notes.add(s, asBulkResult(id, res))
	notes.print(cmd, s.command)
	if retried, ok := res.(*apiv1.RetryExecutionResponse); ok && !g.JSON() {
		printSkippedCalls(cmd, retried.Skipped)
	}
	if retried, ok := res.(*apiv1.RetryExecutionResponse); ok && retried.Plan == nil { // Only a classic retry has a plan.
		noteHangingStep(ctx, cmd, c, id)
	}
	if s.task != "" && s.Input != "" && s.taskInput == "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: --input replaces the execution's input, but a step of a JSON workflow keeps its recorded input "+
			"for the first attempt of a rerun from it, and only its retries read the new input; use --task-input to change all attempts")
	}
	if up, ok := res.(*apiv1.UpgradeExecutionResponse); ok && s.DryRun {
		return cli.PrintResult(g, cmd, res, wouldUpgrade(up, s.Build))
	}
	if s.DryRun {
		return cli.PrintResult(g, cmd, res, v.would())
	}
	if v.kind == apiv1.BulkExecutionsRequest_CANCEL {
		var incomplete incompleteCancellations
		incomplete.check(ctx, c, id)
		defer incomplete.print(cmd)
	}
	if canceled, ok := res.(*apiv1.CancelExecutionResponse); ok && canceled.MayContinue {
		return printCatchableCancellation(ctx, g, cmd, c, id, canceled)
	}
	return cli.PrintResult(g, cmd, res, v.result(asBulkResult(id, res)))
}

// result returns the text for an execution whose operation has succeeded.
func (v verb) result(r *apiv1.BulkResult) string {
	switch {
	case r.Warning == finishedWarning:
		return "already finished"
	case v.kind == apiv1.BulkExecutionsRequest_CANCEL && strings.Contains(r.Warning, " is already terminated"):
		return "already terminated"
	case r.SkippedCalls:
		return v.done + ", except for the skipped calls"
	}
	return v.done
}

func wouldUpgrade(res *apiv1.UpgradeExecutionResponse, build string) string {
	text := fmt.Sprintf("can be upgraded to version %d", res.Version)
	if cli.IsApplicationName(build) {
		text += " in application " + build
	} else if build != "" {
		text += " on build " + build
	}
	if len(res.Skipped) > 0 {
		text += ", skipping " + strings.Join(res.Skipped, ", ")
	}
	return text
}

func (v verb) steerMany(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, from *selection, review reviewer, s *steering) error {
	notes := resultNotes{preview: s.DryRun && !g.JSON(), json: g.JSON()}
	report := &bulkReport{g: g, cmd: cmd, operation: v, rejection: "were not " + v.participle(), onlyIDs: s.DryRun && from.none != ""}
	if s.DryRun {
		report.operation.done, report.rejection = v.would(), "would be refused"
	}
	b := &bulkRun{g: g, cmd: cmd, selection: from, review: review, report: report}
	b.readAhead = s.Force && !s.DryRun // A forced delete terminates children, which may then no longer match.
	sent, repeated, catchable := 0, repeatedCancellation{cmd: cmd, s: s}, catchableCancellations{g: g, cmd: cmd, client: c, s: s}
	var incomplete incompleteCancellations
	b.send = func(ctx context.Context, batch []*apiv1.Execution) bulkReply {
		if n := repeated.affected(batch); n > 0 {
			b.bar.clear()
			if err := repeated.handle(ctx, g, c, n); err != nil {
				return bulkReply{err: err}
			}
		}
		if sent == 0 && s.query != "" && !s.DryRun && v.kind == apiv1.BulkExecutionsRequest_TERMINATE {
			b.bar.clear()
			warnOfLostReasons(ctx, cmd, c, nil)
		}
		mayContinue := catchable.among(ctx, batch)
		reply := v.send(ctx, g, c, batch, s, batchRequestID(s.RequestId, sent))
		report.results = catchable.add(mayContinue, reply.results)
		sent += len(batch)
		if s.single && reply.err == nil && reply.results[0].Error != nil { // A dry run has the exit code of the operation.
			return bulkReply{err: cli.Refusalf(reply.results[0].Error.Code, "%s", reply.results[0].Error.Message)}
		}
		if v.kind == apiv1.BulkExecutionsRequest_RETRY {
			acceptFinished(ctx, g, c, batch, reply.results)
		}
		if v.kind == apiv1.BulkExecutionsRequest_CANCEL && !s.DryRun {
			incomplete.check(ctx, c, canceledFunctions(batch, reply.results)...)
		}
		notes.add(s, reply.results...)
		return reply
	}
	if s.force && !s.DryRun {
		b.batchSize = concurrentRoots
	}
	stopped := b.run(ctx)
	notes.print(cmd, s.command)
	if stopped == nil && !g.JSON() {
		printSkippedCalls(cmd, skippedCallsOf(ctx, g, c, notes.withSkippedCalls.items))
	}
	defer incomplete.print(cmd)
	defer catchable.printNote(ctx) // It follows the summary.
	return b.finish(ctx, stopped)
}

// send applies the operation with Bulk where it can. The dry run of a single repair uses the repair's own RPC if the
// cluster supports that, because Bulk lacks some options and skips a child whose failure its parent has handled.
func (v verb) send(ctx context.Context, g *cli.Globals, c *pawl.Client, batch []*apiv1.Execution, s *steering, requestID string) (reply bulkReply) {
	if s.force && !s.DryRun {
		return forceCancelEach(ctx, g, c, batch, s)
	}
	reply.err = g.WithTimeout(ctx, func(ctx context.Context) error {
		if v.isRepair() && s.DryRun && s.single {
			hasPlans, err := cli.HasFeature(ctx, c, repairsFeature)
			if err != nil {
				return err
			}
			if hasPlans || v.tries { // Otherwise the node would ignore dry_run and make the change.
				res, err := v.one(ctx, c.Executions(), batch[0].Id, s)
				if err == nil {
					reply.results, reply.position = []*apiv1.BulkResult{asBulkResult(batch[0].Id, res)}, res.(interface{ GetPosition() string }).GetPosition()
				}
				return s.explainUnconfirmed(err)
			}
		}
		req := proto.CloneOf(&s.BulkExecutionsRequest)
		req.ExecutionIds, req.RequestId = idsOf(batch), requestID
		req.Confirm = digestsOf(req.ExecutionIds, s.digests)
		res, err := c.Executions().Bulk(ctx, req)
		reply.results, reply.position = res.GetResults(), res.GetPosition()
		return err
	})
	if errors.Is(reply.err, pawl.ErrUnknownOutcome) {
		reply.unknown = idsOf(batch)
	}
	return reply
}

// would is what a dry run says of an execution that is not refused.
func (v verb) would() string { return "would be " + v.participle() }

func (v verb) participle() string { return strings.Replace(v.done, "reran", "rerun", 1) }

func printIDs(g *cli.Globals, cmd *cobra.Command, ids []string) error {
	if g.JSON() {
		return cli.PrintJSON(cmd, map[string][]string{"executionIds": append([]string{}, ids...)})
	}
	for _, id := range ids {
		fmt.Fprintln(cmd.OutOrStdout(), id)
	}
	return nil
}
