package registry

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// maxShownNames keeps a note about an application short. The JSON output has all names.
const maxShownNames = 10

// printApplications prints a table of the named applications, followed by the names that they do not own or serve.
func printApplications(cmd *cobra.Command, applications []*apiv1.NamedApplication) error {
	out := cmd.OutOrStdout()
	t, notes := cli.NewTable(out, "NAMED APPLICATION", "WORKERS", "FUNCTIONS", "STEPS"), ""
	for _, a := range applications {
		functions := len(namesWhere(a, func(n *apiv1.DeclaredName) bool { return n.Kind == "function" }))
		t.Row(a.Name, fmt.Sprint(len(a.Workers)), fmt.Sprint(functions), fmt.Sprint(len(a.Names)-functions))
		for _, note := range applicationNotes(a) {
			notes += cli.Wrap(cli.InLine(cli.KeepSelection(cmd, a.Name+": "+note)), 2, cli.TerminalWidth(out)) + "\n"
		}
	}
	if err := t.Flush(); err != nil || notes == "" {
		return err
	}
	_, err := io.WriteString(out, "\n"+notes)
	return err
}

func applicationNotes(a *apiv1.NamedApplication) (notes []string) {
	foreign := namesWhere(a, func(n *apiv1.DeclaredName) bool { return n.Owner != a.Name && (n.Owner != "" || !n.Shared) })
	for _, names := range work.GroupBy(foreign, (*apiv1.DeclaredName).GetOwner) {
		owner := "an unnamed program"
		if names[0].Owner != "" {
			owner = "application " + names[0].Owner
		}
		notes = append(notes, fmt.Sprintf("%s owns %s, and receives that work from clients and other programs", owner, namesText(names)))
	}
	switch unserved := namesWhere(a, func(n *apiv1.DeclaredName) bool { return !n.Served }); {
	case len(a.Workers) == 0:
		notes = append(notes, "no worker is connected; start one with PAWL_BUILD="+a.Name)
	case len(unserved) > 0:
		notes = append(notes, fmt.Sprintf(`no worker serves %s; if you have removed one from the code, run "pawl build promote %s --release NAME"`, namesText(unserved), a.Name))
	}
	return notes
}

func namesWhere(a *apiv1.NamedApplication, matches func(*apiv1.DeclaredName) bool) []*apiv1.DeclaredName {
	return slices.DeleteFunc(slices.Clone(a.Names), func(n *apiv1.DeclaredName) bool { return !matches(n) })
}

func namesText(names []*apiv1.DeclaredName) string {
	var parts []string
	for _, n := range names[:min(len(names), maxShownNames)] {
		parts = append(parts, n.Kind+" "+n.Name)
	}
	if more := len(names) - len(parts); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(parts, ", "), more)
	}
	return strings.Join(parts, ", ")
}

// printOwnerChange prints the result of "pawl build promote" for a named application.
func printOwnerChange(g *cli.Globals, cmd *cobra.Command, req *apiv1.PromoteBuildRequest, res *apiv1.PromoteBuildResponse) error {
	application := "application " + req.Name + cli.InNamespace(g.Namespace())
	const allNames = "all names that it declares, except its shared steps and those of other promoted builds"
	planned, done := "make "+application+" the owner of "+allNames, application+" now owns "+allNames
	if len(req.Release) > 0 { // The cluster accepts either take or release.
		names := cli.InLine(strings.Join(req.Release, ", "))
		planned, done = "remove "+names+" from "+application, application+" no longer declares "+names
	}
	if req.DryRun {
		return cli.PrintDryRun(g, cmd, planned)
	}
	return cli.PrintResult(g, cmd, res, done)
}

// findApplication returns the named application with this name, or nil if there is none or the request fails.
func findApplication(ctx context.Context, c *pawl.Client, name string) *apiv1.NamedApplication {
	if !cli.IsApplicationName(name) {
		return nil
	}
	res, _ := c.Builds().List(ctx, &apiv1.ListBuildsRequest{Application: name})
	for _, a := range res.GetApplications() {
		if a.Name == name {
			return a
		}
	}
	return nil
}

// callPinnedBuild is like callBuilds, but refuses a named application. reason completes the sentence of the refusal.
// The cluster rejects any other name without an id.
func callPinnedBuild(g *cli.Globals, cmd *cobra.Command, name, reason string, f func(ctx context.Context, c *pawl.Client) error) error {
	return callBuilds(g, cmd, func(ctx context.Context, c *pawl.Client) error {
		if findApplication(ctx, c, name) != nil {
			return cli.Refusalf(string(fsm.Malformed), "%s is a named application, so %s; this command needs a pinned build, in the form APPLICATION/ID", name, reason)
		}
		return f(ctx, c)
	})
}

// DeclaredNameOffers returns the functions and steps of the named application in the first argument.
func DeclaredNameOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	if len(q.Args) == 0 {
		return nil
	}
	return cli.Distinct(findApplication(ctx, c, q.Args[0]).GetNames(), (*apiv1.DeclaredName).GetName)
}
