package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// maxIDs is how many executions one call takes.
	maxIDs = 1000
	// maxSelected is how many a query may select: a call for each thousand of them fits
	// into the time of a command.
	maxSelected = 100_000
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

func (v verb) command(g *globals) *cobra.Command {
	s := &steering{}
	s.Verb, s.RetriesOnly = v.kind, v.retriesOnly
	c := &cobra.Command{
		Use: v.name + " ID...", Short: v.short, Long: wrap(v.short+". "+v.long, 0, helpWidth) + "\n" + bulkLong,
		Example: v.example,
		Args:    wantArgs(0, maxSelected),
		RunE: func(cmd *cobra.Command, args []string) error {
			withResult := v.kind == apiv1.BulkExecutionsRequest_RERUN && cmd.Flags().Changed("result")
			switch {
			case len(args) == 0 && s.query == "" && s.TaskType == "":
				return usagef("%s takes at least one id, --key or --query; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			case len(args) > 0 && s.query != "":
				return usagef("query: cannot be combined with ids")
			case s.task != "" && (len(args) != 1 || s.query != ""):
				return usagef("from: a task belongs to one execution, so pass exactly one id")
			case s.taskInput != "" && s.task == "":
				return usagef("task-input: requires --from")
			case withResult && s.task == "":
				return usagef("result: requires --from")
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
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				if err := requireFeature(ctx, c, withResult, "rerun_result", "result"); err != nil {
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
	c.Flags().StringVar(&s.RequestId, "request-id", "", requestIDUsage)
	return c
}

// read gets the payloads that stand in files.
func (s *steering) read(cmd *cobra.Command) (err error) {
	for _, p := range []struct {
		flag string
		text *string
	}{{"input", &s.Input}, {"result", &s.Output}, {"task-input", &s.taskInput}} {
		if f := cmd.Flags().Lookup(p.flag); f != nil && f.Changed && err == nil {
			*p.text, err = payload(cmd, p.flag, *p.text)
		}
	}
	return err
}

func (v verb) steerOne(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, id string, s *steering) error {
	res, err := v.one(ctx, c.Executions(), id, s)
	if err != nil {
		return s.explainUnconfirmed(err)
	}
	s.printPlansAndWarnings(g, cmd, asBulkResult(id, res))
	if s.task != "" && s.Input != "" && s.taskInput == "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: --input replaces the execution's input, but a step of a JSON workflow keeps its recorded input "+
			"for the first attempt of a rerun from it, and only its retries read the new input; use --task-input to change all attempts")
	}
	if up, ok := res.(*apiv1.UpgradeExecutionResponse); ok && s.DryRun {
		return done(g, cmd, res, wouldUpgrade(up, s.Build))
	}
	if s.DryRun {
		return done(g, cmd, res, v.would())
	}
	return done(g, cmd, res, v.result(res))
}

// result returns the text for an execution whose operation has succeeded.
func (v verb) result(res proto.Message) string {
	if w, ok := res.(interface{ GetWarning() string }); ok && w.GetWarning() != "" && v.kind == apiv1.BulkExecutionsRequest_CANCEL {
		return "already terminated"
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

func (v verb) steerMany(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, ids []string, s *steering) error {
	searched := len(ids) == 0
	if len(s.previewed) > 0 {
		ids = s.previewed
	} else if searched {
		var err error
		none := "no execution matches the query"
		if s.query != "" {
			ids, err = selected(ctx, c, s.query, v.oldest)
		} else {
			ids, err = waitingForRetry(ctx, c, s.TaskType)
			none = "no attempt of this task type waits for a retry"
		}
		if err != nil {
			return err
		}
		if len(ids) == 0 && !g.json() {
			fmt.Fprintln(cmd.ErrOrStderr(), none)
		}
	}
	res, failed := v.send(ctx, c, ids, s)
	s.printPlansAndWarnings(g, cmd, res.Results...)
	outcome := "were not " + v.participle()
	switch {
	case failed != nil && (len(res.Results) == 0 || s.DryRun):
		return failed
	case s.DryRun && searched:
		return v.printSelected(g, cmd, ids, res)
	case s.DryRun && len(ids) == 1 && res.Results[0].Error != nil: // with the exit code of the verb itself
		return refusalf(res.Results[0].Error.Code, "%s", res.Results[0].Error.Message)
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
		return &codedError{exitFailed, fmt.Errorf("%d of %d executions %s", refused, len(ids), outcome)}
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
	for part := range slices.Chunk(ids, maxIDs) {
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
func (v verb) printResults(g *globals, cmd *cobra.Command, res *apiv1.BulkExecutionsResponse) (refused int, err error) {
	t := newTable(cmd.OutOrStdout(), "EXECUTION", "RESULT", "")
	for _, r := range res.Results {
		if r.Error == nil {
			t.row(r.ExecutionId, v.result(r))
			continue
		}
		refused++
		message := r.Error.Message
		if r.Error.Plan != nil {
			message = "skipped; needs --confirm " + r.Error.Plan.Digest
		}
		t.wide(r.ExecutionId, r.Error.Code, message)
	}
	switch {
	case g.json():
		return refused, printJSON(cmd, res)
	case len(res.Results) == 0:
		return 0, nil
	}
	return refused, t.flush()
}

// selected gives the ids that a query selects; more than one command steers is a mistake
// of whoever asked.
func selected(ctx context.Context, c *pawl.Client, query string, oldest bool) ([]string, error) {
	var ids []string
	search := pawl.Search{Query: query, Limit: maxSelected + 1}
	if oldest {
		search.Sort = "startTime:ASC"
	}
	for x, err := range c.Search(ctx, search) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, x.Id)
	}
	if len(ids) > maxSelected {
		return nil, usagef("query: matches more than %d executions; narrow it, for example by startTime", maxSelected)
	}
	return ids, nil
}

// printSelected tells of a dry run with a query. Scripts read the ids, so these stand alone in
// the output, and a refusal is no failure.
func (v verb) printSelected(g *globals, cmd *cobra.Command, ids []string, res *apiv1.BulkExecutionsResponse) error {
	if g.json() {
		results := make([]json.RawMessage, len(res.Results))
		for i, r := range res.Results {
			var err error
			if results[i], err = (protojson.MarshalOptions{EmitDefaultValues: true}).Marshal(r); err != nil {
				return err
			}
		}
		return printJSON(cmd, map[string]any{"executionIds": append([]string{}, ids...), "results": results})
	}
	if err := printIDs(g, cmd, ids); err != nil {
		return err
	}
	would := len(ids)
	for _, r := range res.Results {
		if r.Error != nil {
			would--
			fmt.Fprintf(cmd.ErrOrStderr(), "%s would be refused: %s: %s\n", r.ExecutionId, r.Error.Code, inLine(r.Error.Message))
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

func printIDs(g *globals, cmd *cobra.Command, ids []string) error {
	if g.json() {
		return printJSON(cmd, map[string][]string{"executionIds": append([]string{}, ids...)})
	}
	for _, id := range ids {
		fmt.Fprintln(cmd.OutOrStdout(), id)
	}
	return nil
}

func inputFlag(f *pflag.FlagSet, s *steering, usage string) {
	f.StringVarP(&s.Input, "input", "i", "", usage+": a JSON object, @FILE, or - for standard input")
}

// newVerbs makes the commands that steer executions.
func newVerbs(g *globals) []*cobra.Command {
	var out []*cobra.Command
	for _, v := range slices.Concat(verbsOfFlow(), []verb{cancelOperation(), retryNowOperation()}, verbsOfSteps(), verbsOfEnded()) {
		out = append(out, v.command(g))
	}
	return append(out, newCompensate(g))
}

// verbsOfFlow hold executions, let them go on or end them.
func verbsOfFlow() []verb {
	return []verb{{
		name: "pause", short: "Pause executions", long: "No new tasks are scheduled. Running tasks may finish.",
		example: "  pawl execution pause 3f-05c2-a71\n  pawl execution pause --query 'workflowType = order AND status = RUNNING'",
		done:    "paused", kind: apiv1.BulkExecutionsRequest_PAUSE,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Pause(ctx, &apiv1.PauseExecutionRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "resume", short: "Resume paused executions", example: "  pawl execution resume 3f-05c2-a71",
		done: "resumed", kind: apiv1.BulkExecutionsRequest_RESUME,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Resume(ctx, &apiv1.ResumeExecutionRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "decide", short: "Re-evaluate executions and schedule any due tasks", long: "Pawl does this automatically; the command exists for compatibility with Conductor.",
		example: "  pawl execution decide 3f-05c2-a71",
		done:    "decided", kind: apiv1.BulkExecutionsRequest_DECIDE, traceless: true,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Decide(ctx, &apiv1.DecideExecutionRequest{ExecutionId: id, RequestId: s.RequestId})
		},
	}, {
		name: "terminate", short: "Terminate executions and their sub-workflows",
		long:    `Compensations do not run; "pawl execution cancel" runs them.`,
		example: "  pawl execution terminate 3f-05c2-a71 --reason 'ordered twice'\n  pawl execution terminate --query 'correlationId = batch7' --dry-run",
		done:    "terminated", kind: apiv1.BulkExecutionsRequest_TERMINATE, oldest: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.TriggerFailureWorkflow, "failure-workflow", false, "also start the definition's failure workflow")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Terminate(ctx, &apiv1.TerminateExecutionRequest{ExecutionId: id, Reason: s.Reason, TriggerFailureWorkflow: s.TriggerFailureWorkflow, RequestId: s.RequestId})
		},
	}}
}

// verbsOfSteps change what executions that have not ended do.
func verbsOfSteps() []verb {
	return []verb{{
		name: "skip", short: "Skip a step that has not started yet",
		example: "  pawl execution skip 3f-05c2-a71 --ref send_invoice --result '{\"sent\":false}'",
		done:    "skipped", kind: apiv1.BulkExecutionsRequest_SKIP,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.StringVar(&s.Ref, "ref", "", "reference name of the step to skip")
			inputFlag(f, s, "input to record for the skipped task")
			f.StringVar(&s.Output, "result", "", "output to record for the skipped task: a JSON object, @FILE, or - for standard input")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Skip(ctx, &apiv1.SkipExecutionRequest{ExecutionId: id, Ref: s.Ref, Input: s.Input, Output: s.Output, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "jump", short: "Jump ahead to a later step",
		long:    "Open tasks are canceled, and the steps in between are skipped.",
		example: "  pawl execution jump 3f-05c2-a71 --ref ship --input '{\"express\":true}'",
		done:    "moved", kind: apiv1.BulkExecutionsRequest_JUMP,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.StringVar(&s.Ref, "ref", "", "reference name of the target step, which must be a top-level step")
			inputFlag(f, s, "input that replaces the step's defined input")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Jump(ctx, &apiv1.JumpExecutionRequest{ExecutionId: id, Ref: s.Ref, Input: s.Input, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "upgrade", short: "Upgrade running executions to another version or build",
		long: "Finished steps are kept. New steps before the current one are skipped, and new steps after it run. If a step cannot be migrated, the execution is unchanged and the error names the step.",
		example: "  pawl execution upgrade 3f-05c2-a71 --dry-run\n" +
			"  pawl execution upgrade --query 'workflowType = order AND status = RUNNING' --result '{\"check\":{\"ok\":true}}'",
		done: "upgraded", kind: apiv1.BulkExecutionsRequest_UPGRADE, tries: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.Int32Var(&s.Version, "version", 0, "target version; the default is the latest, or the execution's own version with --build")
			f.StringVar(&s.Output, "result", "", "outputs of the skipped steps by reference name: a JSON object, @FILE, or - for standard input")
			inputFlag(f, s, "new execution input")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Upgrade(ctx, &apiv1.UpgradeExecutionRequest{ExecutionId: id, Version: s.Version, Output: s.Output, Input: s.Input,
				DryRun: s.DryRun, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation})
		},
	}, {
		name: "set-variables", short: "Set variables of running executions",
		example: "  pawl execution set-variables 3f-05c2-a71 --input '{\"express\":true}'",
		done:    "changed", kind: apiv1.BulkExecutionsRequest_SET_VARIABLES,
		flags: func(f *pflag.FlagSet, s *steering) {
			inputFlag(f, s, "variables to set, each replacing the variable with the same name")
			f.BoolVar(&s.Append, "append", false, "append to list variables instead of replacing them")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.SetVariables(ctx, &apiv1.SetExecutionVariablesRequest{ExecutionId: id, Variables: s.Input, Append: s.Append, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "reset-callbacks", short: "End all delays: start, retry and worker-requested",
		long:    `This ends start delays, retry delays and the callback delays that workers have asked for. It also begins an execution that was started with a delay. "pawl execution retry-now" ends only retry delays.`,
		example: "  pawl execution reset-callbacks 3f-05c2-a71",
		done:    "reset", kind: apiv1.BulkExecutionsRequest_RESET_CALLBACKS,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.ResetCallbacks(ctx, &apiv1.ResetExecutionCallbacksRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId})
		},
	}}
}

// verbsOfEnded run executions again, or remove them.
func verbsOfEnded() []verb {
	return []verb{{
		name: "restart", short: "Restart finished executions from the first step", long: "The input is kept, and variables are reset to the definition's values.",
		example: "  pawl execution restart 3f-05c2-a71 --latest",
		done:    "restarted", kind: apiv1.BulkExecutionsRequest_RESTART,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.Latest, "latest", false, "use the latest definition version instead of the execution's version")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Restart(ctx, &apiv1.RestartExecutionRequest{ExecutionId: id, Latest: s.Latest, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation, DryRun: s.DryRun})
		},
	}, {
		name: "retry", short: "Retry the failed steps of finished executions",
		long:    `Completed calls are kept. --call and --step also retry failures that a function has caught. For a running execution that waits for a retry, use "pawl execution retry-now".`,
		example: "  pawl execution retry 3f-05c2-a71 --reason 'the bank is back'\n  pawl execution retry 3f-05c2-a71 --step pay --dry-run\n  pawl execution retry --query 'status = FAILED AND workflowType = order'",
		done:    "retried", kind: apiv1.BulkExecutionsRequest_RETRY,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.ResumeSubworkflows, "resume-children", false, "resume failed sub-workflows instead of starting new ones")
			f.StringArrayVar(&s.calls, "call", nil, "also retry the function's failed call with this reference name; repeatable")
			f.StringArrayVar(&s.Steps, "step", nil, "also retry all failed calls of this step of a function; repeatable")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Retry(ctx, &apiv1.RetryExecutionRequest{ExecutionId: id, ResumeSubworkflows: s.ResumeSubworkflows, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation, DryRun: s.DryRun, Calls: s.calls, Steps: s.Steps})
		},
	}, {
		name: "rerun", short: "Rerun finished executions from a task or from the first step",
		long:    "Tasks after the chosen task are discarded; completed tasks in parallel branches are kept. The task may belong to a sub-workflow. In a function, the chosen call and all calls that were made after its result are discarded. With --result, the function's step, task or signal wait completes with that result and does not run again. This is refused if a compensation may have undone the call.",
		example: "  pawl execution rerun 3f-05c2-a71 --from charge --task-input '{\"n\":2}'\n  pawl execution rerun 3f-05c2-a71 --from score --result '{\"risk\":0}'",
		done:    "reran", kind: apiv1.BulkExecutionsRequest_RERUN, tries: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.StringVar(&s.task, "from", "", "id or reference name of the task to rerun from; the default is the first step")
			f.StringVar(&s.taskInput, "task-input", "", "new input for that task: a JSON object, @FILE, or - for standard input")
			f.StringVar(&s.Output, "result", "", `result for that call of a function: a JSON object, @FILE, or - for standard input; write other values as {"result": VALUE}`)
			inputFlag(f, s, "new execution input")
			f.StringVar(&s.Correlation, "correlation", "", "new correlation id")
			f.BoolVar(&s.discardMessages, "discard-messages", false, "discard the signals and requests that the discarded calls have received, instead of delivering them again")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			task, err := resolveTask(ctx, x, id, s.task)
			if err != nil {
				return nil, err
			}
			return x.Rerun(ctx, &apiv1.RerunExecutionRequest{ExecutionId: id, TaskId: task, TaskInput: s.taskInput, Result: s.Output,
				WorkflowInput: s.Input, Correlation: s.Correlation, DryRun: s.DryRun, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation, DiscardMessages: s.discardMessages})
		},
	}, {
		name: "delete", short: "Delete finished executions and their tasks", example: "  pawl execution delete 3f-05c2-a71\n  pawl execution delete 3f-05c2-a71 --tree --dry-run",
		done: "deleted", kind: apiv1.BulkExecutionsRequest_DELETE, traceless: true, oldest: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.Force, "force", false, "also delete running executions, by terminating them first")
			f.BoolVar(&s.tree, "tree", false, "also delete the sub-workflows of every attempt, recursively; stops at the first tree that is rejected")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Delete(ctx, &apiv1.DeleteExecutionRequest{ExecutionId: id, Force: s.Force, RequestId: s.RequestId})
		},
	}}
}
