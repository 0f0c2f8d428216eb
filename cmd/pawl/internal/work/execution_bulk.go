package work

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// MaxIDs is how many executions one call takes.
	MaxIDs = 1000
	// MaxSelected is how many a query may select: a call for each thousand of them fits
	// into the time of a command.
	MaxSelected = 100_000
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
With several ids or --query, each execution is processed separately and gets one
line of output. The exit code is 1 if any execution was rejected. With --query,
--dry-run prints the selected ids, and reports rejections on standard error.`

func (v verb) command(g *cli.Globals) *cobra.Command {
	s := &steering{}
	s.Verb, s.RetriesOnly = v.kind, v.retriesOnly
	c := &cobra.Command{
		Use: v.name + " ID...", Short: v.short, Long: cli.Wrap(v.short+". "+v.long, 0, cli.HelpWidth) + "\n" + bulkLong,
		Example: v.example,
		Args:    cli.WantArgs(0, MaxSelected),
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
			case withResult && s.task == "":
				return cli.Usagef("result: requires --from")
			}
			if err := s.prepareRepair(g, cmd, args); err != nil {
				return err
			}
			if err := s.read(cmd); err != nil {
				return err
			}
			if err := v.confirmRepair(g, cmd, args, s); err != nil {
				return err
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if err := cli.RequireFeature(ctx, c, withResult, "rerun_result", "result"); err != nil {
					return err
				}
				if s.force {
					if err := checkForceIsSupported(ctx, c); err != nil {
						return err
					}
				}
				if s.tree {
					return deleteTrees(ctx, g, cmd, c, args, s)
				}
				if len(args) == 1 && (!s.DryRun || v.tries) {
					return v.steerOne(ctx, g, cmd, c, args[0], s)
				}
				return v.steerMany(ctx, g, cmd, c, args, s)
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
		c.Flags().StringVar(&s.Build, "build", "", "move the executions to this build, without a replay check")
		c.Flags().StringVar(&s.digest, "confirm", "", "digest of the plan to accept, as printed by --dry-run; the repair is rejected if the plan has changed")
	}
	if !v.traceless {
		c.Flags().StringVar(&s.Reason, "reason", "", reasonUsage)
	}
	c.Flags().BoolVar(&s.DryRun, "dry-run", false, "show the effect or the rejection without making the change")
	c.Flags().StringVar(&s.RequestId, "request-id", "", cli.RequestIDUsage)
	return c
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

func (v verb) steerOne(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string, s *steering) error {
	res, err := v.one(ctx, c.Executions(), id, s)
	if err != nil {
		return s.explainUnconfirmed(err)
	}
	s.printPlansAndWarnings(g, cmd, asBulkResult(id, res))
	if retried, ok := res.(*apiv1.RetryExecutionResponse); ok && !g.JSON() {
		printSkippedCalls(cmd, retried.Skipped)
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
	return cli.PrintResult(g, cmd, res, v.result(res))
}

// result returns the text for an execution whose operation has succeeded.
func (v verb) result(res proto.Message) string {
	switch r := asBulkResult("", res); {
	case v.kind == apiv1.BulkExecutionsRequest_CANCEL && strings.Contains(r.Warning, " is already terminated"):
		return "already terminated"
	case hasSkippedCalls(r):
		return v.done + ", except for the skipped calls"
	}
	return v.done
}

func wouldUpgrade(res *apiv1.UpgradeExecutionResponse, build string) string {
	text := fmt.Sprintf("can be upgraded to version %d", res.Version)
	if build != "" {
		text += " on build " + build
	}
	if len(res.Skipped) > 0 {
		text += ", skipping " + strings.Join(res.Skipped, ", ")
	}
	return text
}

func (v verb) steerMany(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, ids []string, s *steering) error {
	searched := len(ids) == 0
	if len(s.previewed) > 0 {
		ids = s.previewed
	} else if searched {
		var err error
		none := "no execution matches the query"
		if s.query != "" {
			ids, err = SelectExecutions(ctx, c, s.query, v.oldest)
		} else {
			ids, err = waitingForRetry(ctx, c, s.TaskType)
			none = "no attempt of this task type waits for a retry"
		}
		if err != nil {
			return err
		}
		if len(ids) == 0 && !g.JSON() {
			fmt.Fprintln(cmd.ErrOrStderr(), none)
		}
	}
	res, failed := v.send(ctx, c, ids, s)
	s.printPlansAndWarnings(g, cmd, res.Results...)
	if !g.JSON() {
		printSkippedCalls(cmd, skippedCallsOf(ctx, c, res.Results))
	}
	outcome := "were not " + v.participle()
	switch {
	case failed != nil && (len(res.Results) == 0 || s.DryRun):
		return failed
	case s.DryRun && searched:
		return v.printSelected(g, cmd, ids, res)
	case s.DryRun && len(ids) == 1 && res.Results[0].Error != nil: // with the exit code of the verb itself
		return cli.Refusalf(res.Results[0].Error.Code, "%s", res.Results[0].Error.Message)
	case s.DryRun:
		v.done, outcome = v.would(), "would be refused"
	}
	refused, err := v.printResults(g, cmd, res)
	switch {
	case err != nil:
		return err
	case failed != nil:
		return fmt.Errorf("the outcome is unknown for %d of %d executions: %w", len(ids)-len(res.Results), len(ids), failed)
	case refused > 0:
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("%d of %d executions %s", refused, len(ids), outcome)}
	}
	return nil
}

// bulk asks for the verb in as many calls as it takes, and gives what it was told before
// one of them failed.
func bulk(ctx context.Context, c *pawl.Client, ids []string, s *steering) (*apiv1.BulkExecutionsResponse, error) {
	if s.force && !s.DryRun {
		return forceCancelEach(ctx, c, ids, s)
	}
	res, first, digests := &apiv1.BulkExecutionsResponse{}, s.RequestId, s.Confirm
	for part := range slices.Chunk(ids, MaxIDs) {
		if s.ExecutionIds = part; first != "" && len(res.Results) > 0 {
			s.RequestId = fmt.Sprintf("%x", sha256.Sum256(fmt.Append([]byte(first), len(res.Results))))
		}
		s.Confirm = digestsOf(part, digests)
		more, err := c.Executions().Bulk(ctx, &s.BulkExecutionsRequest)
		if err != nil {
			return res, err
		}
		res.Results, res.Position = append(res.Results, more.Results...), more.Position
	}
	return res, nil
}

// printResults tells what became of each execution, and counts those that were refused.
func (v verb) printResults(g *cli.Globals, cmd *cobra.Command, res *apiv1.BulkExecutionsResponse) (refused int, err error) {
	t := cli.NewTable(cmd.OutOrStdout(), "EXECUTION", "RESULT", "")
	for _, r := range res.Results {
		if r.Error == nil {
			t.Row(r.ExecutionId, v.result(r))
			continue
		}
		refused++
		message := r.Error.Message
		if r.Error.Plan != nil {
			message = "skipped; needs --confirm " + r.Error.Plan.Digest
		}
		t.WideRow(r.ExecutionId, r.Error.Code, message)
	}
	switch {
	case g.JSON():
		return refused, cli.PrintJSON(cmd, res)
	case len(res.Results) == 0:
		return 0, nil
	}
	return refused, t.Flush()
}

// SelectExecutions returns the ids of the executions that match a query. More than MaxSelected matches are a usage
// error.
func SelectExecutions(ctx context.Context, c *pawl.Client, query string, oldest bool) ([]string, error) {
	var ids []string
	search := pawl.Search{Query: query, Limit: MaxSelected + 1}
	if oldest {
		search.Sort = "startTime:ASC"
	}
	for x, err := range c.Search(ctx, search) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, x.Id)
	}
	if len(ids) > MaxSelected {
		return nil, cli.Usagef("query: matches more than %d executions; narrow it, for example by startTime", MaxSelected)
	}
	return ids, nil
}

// printSelected tells of a dry run with a query. Scripts read the ids, so these stand alone in
// the output, and a refusal is no failure.
func (v verb) printSelected(g *cli.Globals, cmd *cobra.Command, ids []string, res *apiv1.BulkExecutionsResponse) error {
	if g.JSON() {
		results := make([]json.RawMessage, len(res.Results))
		for i, r := range res.Results {
			var err error
			if results[i], err = (protojson.MarshalOptions{EmitDefaultValues: true}).Marshal(r); err != nil {
				return err
			}
		}
		return cli.PrintJSON(cmd, map[string]any{"executionIds": append([]string{}, ids...), "results": results})
	}
	if err := printIDs(g, cmd, ids); err != nil {
		return err
	}
	would := len(ids)
	for _, r := range res.Results {
		if r.Error != nil {
			would--
			fmt.Fprintf(cmd.ErrOrStderr(), "%s would be refused: %s: %s\n", r.ExecutionId, r.Error.Code, cli.InLine(r.Error.Message))
		}
	}
	if len(ids) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%d of %d executions %s\n", would, len(ids), v.would())
	}
	return nil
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

// oneAtATime runs an operation that Bulk does not have. It continues after a rejection, and stops at a request whose
// outcome is unknown. It returns the results so far in both cases.
func oneAtATime(ctx context.Context, ids []string, send func(id string) error) (*apiv1.BulkExecutionsResponse, error) {
	res := &apiv1.BulkExecutionsResponse{}
	for _, id := range ids {
		result := &apiv1.BulkResult{ExecutionId: id}
		var refusal *pawl.Error
		if err := send(id); errors.As(err, &refusal) && refusal.Definite && ctx.Err() == nil {
			result.Error = &apiv1.ErrorDetail{Code: refusal.Code, Message: refusal.Message}
		} else if err != nil {
			return res, err
		}
		res.Results = append(res.Results, result)
	}
	return res, nil
}

// requestIDFor derives the request id for one execution from that of a command, which may be empty.
func requestIDFor(command, execution string) string {
	if command == "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(command+execution)))
}
