package registry

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// maxOptionNotes keeps the notes short if many builds declare a step. The JSON output has all of them.
const maxOptionNotes = 5

// printTaskType prints only the document to standard output, so that it can be edited and applied.
func printTaskType(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.GetTaskTypeRequest) error {
	res, err := c.Definitions().GetTaskType(ctx, req)
	if err != nil {
		return err
	}
	if (req.Effective || req.Build != "") && !res.Effective {
		return cli.Refusalf(string(fsm.Conflict), "--effective and --build are unavailable until all nodes are upgraded")
	}
	if err := cli.PrintSource(g, cmd, res, res.TaskType.Source); err != nil || g.JSON() {
		return err
	}
	for _, note := range optionNotes(res) {
		fmt.Fprintln(cmd.ErrOrStderr(), cli.InLine(note))
	}
	return nil
}

// optionNotes says where the printed options come from, and which code declares other ones.
func optionNotes(res *apiv1.GetTaskTypeResponse) (notes []string) {
	owner := func(build string) string {
		if build == "" {
			return "workers without a build"
		}
		return "build " + build
	}
	format := "warning: the step has other options on %s: %s"
	if res.Overridden {
		format = "note: this task type replaces the options in the code of %s: %s"
	}
	for _, o := range res.Declared {
		if o.Source != res.TaskType.Source && len(notes) < maxOptionNotes {
			notes = append(notes, fmt.Sprintf(format, owner(o.Build), o.Source))
		}
	}
	if !res.Overridden && (res.Effective || len(notes) > 0) {
		notes = append([]string{"note: these options come from the code of " + owner(res.Build) + "; omitted options have their defaults"}, notes...)
	}
	return notes
}
