package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/recording"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// definitionTest holds the flags of "pawl definition test".
type definitionTest struct{ mocks, input, name, recording string }

func newDefinitionTest(g *cli.Globals) *cobra.Command {
	var t definitionTest
	c := &cobra.Command{
		Use: "test FILE...", Short: "Test a definition with mocked task results, without registering it",
		Long: `Run the first workflow definition in the files in an isolated state machine.
Tasks return the mocked results, waits are skipped, and nothing is stored. Other
documents in the files override registered ones with the same name. The mocks
are an object that maps reference names to outputs:

  {"reserve": {"ok": true},
   "charge": [{"status": "FAILED", "reason": "no answer"},
              {"output": {"paid": true}}]}

A list has one result per attempt. A result has the fields status, output and
reason; any other object is the output itself. To mock sub-workflows too, use
{"taskRefToMockOutput": …, "subWorkflowTestRequest": {REF: …}}. The exit code is
1 unless the execution completes.

With --recording, the input, the results and the definitions of sub-workflows
come from a recorded execution. --input, --mocks and the files override them.
Scripts and control flow run again.`,
		Example: "  echo '{\"charge\":[{\"status\":\"FAILED\"},{\"output\":{\"paid\":true}}]}' > mocks.json\n  pawl definition test order.json --mocks mocks.json --input '{\"id\":1}'",
		Args:    cli.WantArgs(1, 1000),
		RunE:    func(cmd *cobra.Command, args []string) error { return t.run(g, cmd, args) },
	}
	c.Flags().StringVar(&t.mocks, "mocks", "", "JSON or YAML file with the mocked results, or - for standard input")
	c.Flags().StringVarP(&t.input, "input", "i", "{}", "execution input: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&t.name, "name", "", "definition to run, instead of the first one in the files")
	c.Flags().StringVar(&t.recording, "recording", "", `file from "pawl execution record" that supplies the input and the results`)
	return c
}

func (t *definitionTest) run(g *cli.Globals, cmd *cobra.Command, args []string) error {
	req := &apiv1.TestDefinitionRequest{Start: &apiv1.StartExecutionRequest{Name: t.name}}
	docs, err := ReadDocuments(cmd, args)
	if err != nil {
		return err
	}
	verdict, err := checkDocs(cmd.Context(), docs, onServer)
	if err != nil {
		return err
	}
	// A test runs one execution, so policies have no effect on it.
	docs = slices.DeleteFunc(docs, func(d Document) bool { return d.Shape == def.ShapePolicy })
	if found := append(verdict.findings(), untried(docs)...); len(found) > 0 {
		return &cli.FindingsError{Summary: "nothing was run", Code: cli.ExitRefused, Findings: found}
	}
	for _, d := range docs {
		req.Sources = append(req.Sources, string(d.Source))
		if d.Shape == def.ShapeWorkflow && req.Start.Name == "" {
			req.Start.Name = d.Name
		}
	}
	if req.Start.Input, err = cli.ReadPayload(cmd, "input", t.input); err != nil {
		return err
	}
	if t.mocks != "" {
		if req.Mocks, err = readMocks(cmd, t.mocks); err != nil {
			return err
		}
	}
	var recorded *recording.File
	if t.recording != "" {
		if recorded, err = useRecording(cmd, t.recording, docs, req); err != nil {
			return err
		}
	}
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		res, err := c.Definitions().Test(ctx, req)
		if err != nil {
			return err
		}
		for _, stray := range strayMocks(req, res) {
			fmt.Fprintln(cmd.ErrOrStderr(), stray)
		}
		if recorded != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), compareWithRecording(&recorded.Execution, res.Execution))
		}
		return printTest(g, cmd, res)
	})
}

// untried finds documents that have no part in a test.
func untried(docs []Document) []cli.Finding {
	var out []cli.Finding
	for _, d := range docs {
		if d.Fault == "" && !slices.Contains([]def.Shape{def.ShapeUnknown, def.ShapeWorkflow, def.ShapeTaskType}, d.Shape) {
			out = append(out, cli.Finding{File: d.File, Path: d.at, Message: "has the kind " + d.Shape.String() + "; a test accepts only workflow definitions and task types"})
		}
	}
	return out
}

func printTest(g *cli.Globals, cmd *cobra.Command, res *apiv1.TestDefinitionResponse) error {
	if g.JSON() {
		if err := cli.PrintJSON(cmd, res); err != nil {
			return err
		}
	} else if err := printTestTable(g, cmd, res); err != nil {
		return err
	}
	x := res.Execution
	switch {
	case res.Cut:
		return &cli.CodedError{Code: cli.ExitFailed, Err: errors.New("the test exceeded its step limit; check the definition for an infinite loop")}
	case len(res.Waiting) > 0:
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("the execution is waiting for a mock of %s", res.Waiting[0].Ref)}
	case x.Status != apiv1.Execution_COMPLETED:
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("the execution is %s: %s", x.Status, testFailure(res))}
	}
	return nil
}

func testFailure(res *apiv1.TestDefinitionResponse) string {
	for _, k := range res.Tasks {
		if cli.HasFailed(res.Execution) && k.Id == res.Execution.FailedTaskId {
			return work.FailureText(res.Execution, k)
		}
	}
	return work.FailureText(res.Execution, nil)
}

func printTestTable(g *cli.Globals, cmd *cobra.Command, res *apiv1.TestDefinitionResponse) error {
	if err := work.PrintExecution(g, cmd, res.Execution, testFailure(res)); err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout())
	t := cli.NewTable(cmd.OutOrStdout(), "SEQ", "REF", "TYPE", "STATUS", "ATTEMPT", "INPUT", "OUTPUT", "REASON")
	for _, k := range res.Tasks {
		t.Row(strconv.Itoa(int(k.Seq)), k.Ref, k.Type, k.Status.String(), work.AttemptNumber(k.Retry), k.Input, k.Output, k.Reason)
	}
	return t.Flush()
}
