package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// maxComparedCalls limits the possible repeats that a list compares, because each costs three requests.
const maxComparedCalls = 10

// printPossibleRepeats compares each parked call that may repeat an earlier call with that call.
func printPossibleRepeats(ctx context.Context, cmd *cobra.Command, c *pawl.Client, parked []*apiv1.FoundTask) error {
	repeats := slices.DeleteFunc(slices.Clone(parked), func(f *apiv1.FoundTask) bool { return f.Task.MayRepeat == "" })
	for _, f := range repeats[:min(len(repeats), maxComparedCalls)] {
		res, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: f.Task.Id}) // A list has no payloads.
		if err != nil {
			return err
		}
		earlier, err := newestAttempt(ctx, c, f.Task.ExecutionId, f.Task.MayRepeat)
		if err != nil {
			return err
		}
		printPossibleRepeat(cmd, res.Task, earlier)
	}
	if more := len(repeats) - maxComparedCalls; more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "\nThe list has %s. Pass --execution and --call to compare one.\n", count(more, "more possible repeat"))
	}
	return nil
}

// newestAttempt returns the newest attempt of a call with its payloads. For a deleted call, it sets only Ref.
func newestAttempt(ctx context.Context, c *pawl.Client, execution, ref string) (*apiv1.Task, error) {
	req := &apiv1.ListTasksRequest{Query: "workflowId = " + queryLiteral(execution) + " AND taskReferenceName = " + queryLiteral(ref)}
	id := ""
	for more := true; more; more = req.Cursor != "" {
		page, err := c.Tasks().List(ctx, req)
		if err != nil {
			return nil, err
		}
		if req.Cursor = page.Next; len(page.Tasks) > 0 {
			id = page.Tasks[len(page.Tasks)-1].Task.Id
		}
	}
	if id == "" {
		return &apiv1.Task{Ref: ref}, nil
	}
	res, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: id})
	return res.GetTask(), err
}

// printPossibleRepeat prints both calls, and the command for each answer that the server can accept. It uses standard
// error, so that standard output has only the table.
func printPossibleRepeat(cmd *cobra.Command, parked, earlier *apiv1.Task) {
	out := cmd.ErrOrStderr()
	fmt.Fprintf(out, "\n%s has not run, because it may repeat %s.\n", inLine(parked.Ref), inLine(earlier.Ref))
	status, result := "deleted", ""
	if earlier.Id != "" {
		status = strings.ToLower(earlier.Status.String())
	}
	if earlier.Status == apiv1.Task_COMPLETED {
		result = shownPayload(cmd, earlier.Output)
	}
	printFields(out, [][2]string{
		{"parked", inLine(parked.Ref)}, {"  key", inLine(parked.Key)}, {"  arguments", shownPayload(cmd, parked.Input)},
		{"earlier", inLine(earlier.Ref) + " (" + status + ")"}, {"  key", inLine(earlier.Key)},
		{"  arguments", shownPayload(cmd, earlier.Input)}, {"  result", result},
		{"reason", wrap(inLine(parked.Reason), 0, max(terminalWidth(out)-12, 0))},
	})
	h, selection := &hints{cmd: cmd}, " --execution "+parked.ExecutionId+" --call "+shellWord(parked.Ref)
	h.add("task parked resume" + selection + " --new-work")
	h.add("task parked complete" + selection + " --same-as " + shellWord(earlier.Ref))
	if parked.Key != "" && parked.Key == earlier.Key {
		fmt.Fprintln(out, "If it is new work, give it another key in the code.")
	} else {
		fmt.Fprintln(out, "If it is new work, run it:\n  "+h.lines[0])
	}
	if earlier.Status == apiv1.Task_COMPLETED {
		fmt.Fprintln(out, "If it is the same work, use the earlier result:\n  "+h.lines[1])
	} else if earlier.Id != "" {
		fmt.Fprintln(out, "If it is the same work, use the earlier call's result or error:\n  "+h.lines[1])
	}
}
