package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// compensateOptions holds the flags of "pawl execution compensate".
type compensateOptions struct {
	query, reason, requestID, build string
	discardEarlierRounds, yes       bool
	undo, toRun, dismiss            []uint32
}

func newCompensate(g *cli.Globals) *cobra.Command {
	var o compensateOptions
	c := &cobra.Command{
		Use: "compensate ID...", Short: "Run or dismiss compensations that have failed or did not run",
		Long: cli.Wrap("List the compensations with --dry-run, and name them with --run or --dismiss. All others stay listed. "+
			"A failed compensation keeps its idempotency key, and the execution then ends with its earlier status. --run needs a finished execution. "+
			"Without --run and --dismiss, all compensations run, even if their work is still valid. With several ids or --query, the exit code "+
			"is 1 if any execution was rejected.", 0, cli.HelpWidth),
		Example: "  pawl execution compensate 3f-05c2-a71 --dry-run\n" +
			"  pawl execution compensate 3f-05c2-a71 --run 2,5 --dismiss 3",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, ids []string) error {
			if err := o.parse(cmd, ids); err != nil {
				return err
			}
			if o.selects() {
				return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error { return o.resolve(ctx, g, cmd, c, ids[0]) })
			}
			return o.run(g, cmd, ids)
		},
	}
	c.Flags().UintSlice("run", nil, "run only the compensations with these `numbers`")
	c.Flags().UintSlice("dismiss", nil, "permanently delete the compensations with these `numbers`, without running them")
	c.Flags().StringVar(&o.query, "query", "", "select the executions with a search query, instead of ids")
	c.Flags().StringVar(&o.build, "build", "", "run the compensations on this build; --dry-run checks it only with --run")
	c.Flags().StringVar(&o.reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&o.requestID, "request-id", "", cli.RequestIDUsage)
	c.Flags().BoolVar(&o.discardEarlierRounds, "discard-earlier-rounds", false, "delete the compensations from before continue_with or rerun --input, and run the others; prefer --run and --dismiss")
	c.Flags().UintSlice("undo", nil, "with --discard-earlier-rounds, run these compensations instead; --dry-run lists their numbers")
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "do not ask before undoing or discarding work that may still be valid")
	return cli.WithDryRun(c)
}

// parse reads the flags that list numbers, and checks the combination of all arguments.
func (o *compensateOptions) parse(cmd *cobra.Command, ids []string) error {
	var errs [3]error
	o.undo, errs[0] = compensationNumbers(cmd, "undo")
	o.toRun, errs[1] = compensationNumbers(cmd, "run")
	o.dismiss, errs[2] = compensationNumbers(cmd, "dismiss")
	switch err := cmp.Or(errs[:]...); {
	case err != nil:
		return err
	case len(ids) == 0 && o.query == "":
		return cli.Usagef("%s takes at least one id, --key or --query; see %[1]s --help", cmd.CommandPath())
	case len(ids) > 0 && o.query != "":
		return cli.Usagef("query: cannot be combined with ids")
	case cmd.Flags().Changed("build") && o.build == "":
		return cli.Usagef("build: must not be empty")
	case o.selects():
		return o.checkSelection(ids)
	case len(o.undo) > 0 && (len(ids) != 1 || !o.discardEarlierRounds):
		return cli.Usagef("undo: needs one execution and --discard-earlier-rounds")
	}
	return nil
}

func (o compensateOptions) run(g *cli.Globals, cmd *cobra.Command, ids []string) error {
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		err := cmp.Or(cli.RequireFeature(ctx, c, o.build != "", "builds", "build"),
			cli.RequireFeature(ctx, c, o.discardEarlierRounds, repairsFeature, "discard-earlier-rounds"))
		if err != nil {
			return err
		}
		ctx = cmd.Context() // From here on, each request has its own timeout.
		review := &compensationReview{g: g, cmd: cmd, client: c, options: o}
		review.mayAsk = !o.yes && !cli.IsDryRun(cmd) && !g.JSON() && cli.InputIsTerminal(cmd) && cli.IsTerminal(cmd.ErrOrStderr())
		if len(ids) != 1 {
			return o.compensateMany(ctx, g, cmd, c, ids, review)
		}
		if err := reviewOne(ctx, review, ids[0]); err != nil {
			return err
		}
		return g.WithTimeout(ctx, func(ctx context.Context) error { return o.compensateOne(ctx, g, cmd, c, ids[0]) })
	})
}

func (o compensateOptions) compensateOne(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string) error {
	res, err := o.send(ctx, cmd, c, id)
	if printCompensateWarning(cmd, id, res.GetWarning()); err != nil {
		return err
	}
	compensations := cli.Count(int(res.Compensations), "compensation")
	effects, result := []string{"run " + compensations + " of execution " + id}, "running "+compensations
	if o.discardEarlierRounds {
		effects = append(effects, "permanently discard any other compensations of its earlier rounds")
		result += "; discarded any other compensations of earlier rounds"
	}
	if cli.IsDryRun(cmd) {
		return cli.PrintDryRun(g, cmd, effects...)
	}
	return cli.PrintResult(g, cmd, res, result)
}

// compensateMany sends one request at a time. A query selects the newest execution first, so children precede their parents.
func (o compensateOptions) compensateMany(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, ids []string, review *compensationReview) error {
	report := &bulkReport{g: g, cmd: cmd, operation: verb{done: "compensating"}, rejection: "were rejected"}
	if cli.IsDryRun(cmd) {
		report.operation.done = "would be compensated"
	}
	b := &bulkRun{g: g, cmd: cmd, selection: selectIDs(ids), review: review, report: report, batchSize: func([]*apiv1.Execution) int { return 1 }}
	if o.query != "" {
		b.selection = selectQuery(c, o.query, false)
	}
	review.bar = &b.bar
	b.send = func(ctx context.Context, batch []*apiv1.Execution) bulkReply {
		return sendEach(ctx, g, batch, func(ctx context.Context, id string) (string, error) {
			res, err := o.send(ctx, cmd, c, id)
			b.bar.clear()
			printCompensateWarning(cmd, id, res.GetWarning())
			return "", err
		})
	}
	return b.finish(ctx, b.run(ctx))
}

// send compensates one execution. A dry run only reads the execution.
func (o compensateOptions) send(ctx context.Context, cmd *cobra.Command, c *pawl.Client, id string) (*apiv1.CompensateExecutionResponse, error) {
	if cli.IsDryRun(cmd) {
		return o.preview(ctx, c, id)
	}
	return c.Executions().Compensate(ctx, &apiv1.CompensateExecutionRequest{
		ExecutionId: id, Build: o.build, DiscardEarlierRounds: o.discardEarlierRounds, Undo: o.undo,
		Reason: o.reason, RequestId: requestIDFor(o.requestID, id)})
}

func (o compensateOptions) preview(ctx context.Context, c *pawl.Client, id string) (*apiv1.CompensateExecutionResponse, error) {
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Compensations: true})
	switch e := res.GetExecution(); {
	case err != nil:
		return nil, err
	case e.ForwardOnly:
		return nil, cli.Refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is forward-only; see `pawl execution why %[1]s`", e.Id)
	case e.Status < apiv1.Execution_COMPLETED && !e.Compensating && e.FailedCompensations > 0:
		return nil, cli.Refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is still %s; %s", e.Id, e.Status, fsm.OpenExecutionAdvice(e.Id))
	case e.Status < apiv1.Execution_COMPLETED:
		return nil, cli.Refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is still %s", e.Id, e.Status)
	case e.FailedCompensations == 0:
		return nil, cli.Refusalf(string(fsm.Conflict), "cannot compensate execution %s: it is %s and has no failed or remaining compensation", e.Id, e.Status)
	case o.discardEarlierRounds:
		return &apiv1.CompensateExecutionResponse{Compensations: e.FailedCompensations - int32(o.discarded(res))}, o.checkDiscard(res)
	default:
		return &apiv1.CompensateExecutionResponse{Compensations: e.FailedCompensations, Warning: fsm.ValidWorkWarning(possiblyValid(res))}, nil
	}
}

// notUndoneText describes the failed compensations of an execution, or returns "".
func notUndoneText(e *apiv1.Execution) string {
	if e.FailedCompensations == 0 {
		return ""
	}
	text := cli.Count(int(e.FailedCompensations), "compensation") + " failed or did not run"
	if n := cli.EarlierRoundCompensations(e); n > 0 {
		text += fmt.Sprintf(", including %d of earlier rounds", n)
	}
	return text + "; `pawl execution compensate " + e.Id + " --dry-run` lists them"
}

// discarded counts the compensations that --discard-earlier-rounds deletes. The list may omit some of them.
func (o compensateOptions) discarded(res *apiv1.GetExecutionResponse) int {
	n := cli.EarlierRoundCompensations(res.Execution)
	for _, c := range res.Compensations {
		if c.EarlierRound && slices.Contains(o.undo, c.Number) {
			n--
		}
	}
	return n
}

// compensationCounts holds the totals of possiblyValid and discarded for some executions.
type compensationCounts struct{ earlier, others, discarded int }

// compensationReview lists all compensations of an execution whose work may still be valid, and in a dry run those of
// every execution.
type compensationReview struct {
	g       *cli.Globals
	cmd     *cobra.Command
	client  *pawl.Client
	options compensateOptions
	bar     *progressBar // nil for a single execution
	mayAsk  bool

	// The other fields describe the executions since the last question.
	found  compensationCounts
	listed bool
}

func (r *compensationReview) needs([]*apiv1.Execution) bool {
	return r.mayAsk || cli.IsDryRun(r.cmd) || r.options.discardEarlierRounds
}

// inspect skips an execution whose read is rejected, because Compensate reports its own error.
func (r *compensationReview) inspect(ctx context.Context, page []*apiv1.Execution) error {
	for one := range slices.Chunk(page, 1) {
		if reply := sendEach(ctx, r.g, one, func(ctx context.Context, id string) (string, error) { return "", r.show(ctx, id) }); reply.err != nil {
			return reply.err
		}
	}
	return nil
}

func (r *compensationReview) show(ctx context.Context, id string) error {
	res, err := r.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Compensations: true})
	if err != nil {
		return err
	}
	o, n := r.options, &r.found
	earlier, others := possiblyValid(res)
	if n.earlier, n.others = n.earlier+earlier, n.others+others; o.discardEarlierRounds && o.checkDiscard(res) == nil {
		n.discarded += o.discarded(res)
	}
	if earlier+others == 0 && !cli.IsDryRun(r.cmd) || len(res.Compensations) == 0 { // A 0.4.0 node sends no list.
		return nil
	}
	r.listed = true
	r.bar.clear()
	return o.printCompensations(r.cmd.ErrOrStderr(), res)
}

func (r *compensationReview) confirm(inspected []*apiv1.Execution) (_ []*apiv1.Execution, err error) {
	if r.listed && cli.IsDryRun(r.cmd) {
		fmt.Fprintln(r.cmd.ErrOrStderr(), "To choose among them, add --run NUMBERS or --dismiss NUMBERS.")
	}
	if r.mayAsk {
		err = r.options.ask(r.cmd, r.found)
	}
	r.found, r.listed = compensationCounts{}, false
	return inspected, err
}

// ask lets a person confirm a command that undoes work that may still be valid, or that discards compensations.
func (o compensateOptions) ask(cmd *cobra.Command, n compensationCounts) error {
	question := "undo that work too?"
	switch {
	case n.discarded > 0:
		question = "permanently discard " + cli.Count(n.discarded, "compensation") + "?"
	case o.discardEarlierRounds, n.earlier+n.others == 0:
		return nil
	default:
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+fsm.ValidWorkWarning(n.earlier, n.others))
	}
	if agreed, err := cli.Ask(cmd, question); !agreed {
		return cmp.Or(err, errDeclined)
	}
	return nil
}
