package registry

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

// NewImport returns the command "pawl import".
func NewImport(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("import", "Import definitions from another server",
		"  pawl import conductor --from http://conductor:8080/api", nil, newImportConductor(g))
}

// importFlags say what is imported from where.
type importFlags struct {
	from, key, secret string
	headers           []string
	only, names       []string
	yes, running      bool
}

func newImportConductor(g *cli.Globals) *cobra.Command {
	var f importFlags
	c := &cobra.Command{
		Use: "conductor", Short: "Import definitions from a Conductor server",
		Long: `Read all workflow definition versions, task types, event handlers, schedules and
schemas from an open-source or Orkes Conductor server through its REST API. Then
show a plan that marks each document as new, changed, same or refused, with the
reason for each refusal.

Nothing changes until you confirm in a terminal or pass --yes. New and changed
documents are then registered one by one in dependency order, and refused
documents are skipped. It is safe to repeat the command. The Conductor server is
never modified.

New schedules are imported paused, so that both servers do not start the same
executions. Resume one with "pawl schedule resume NAME", or pass --running to
keep each schedule's state. A schedule that already exists here keeps its state.
Executions, secrets and variables are not imported; the output lists the secrets
and variables that you still have to set.

The exit code is 1 if any document is refused, even if nothing needed to change.`,
		Example: `  pawl import conductor --from http://conductor:8080/api
  pawl import conductor --from https://conductor.example.com/api --only definitions,task-types --name 'order*' --yes
  CONDUCTOR_AUTH_KEY=… CONDUCTOR_AUTH_SECRET=… pawl import conductor --from https://conductor.example.com/api`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return importConductor(g, cmd, f) },
	}
	c.Flags().StringVar(&f.from, "from", os.Getenv("CONDUCTOR_SERVER_URL"), "URL of the Conductor server, as configured in its SDKs (CONDUCTOR_SERVER_URL)")
	c.Flags().StringVar(&f.key, "auth-key", "", "access key id for the server (CONDUCTOR_AUTH_KEY)")
	c.Flags().StringVar(&f.secret, "auth-secret", "", "access key secret; prefer the environment variable (CONDUCTOR_AUTH_SECRET)")
	c.Flags().StringArrayVar(&f.headers, "header", nil, "HTTP header to send with each request, as 'Name: value'; repeatable")
	c.Flags().StringSliceVar(&f.only, "only", nil, "import only these kinds: "+strings.Join(ImportKinds(), ", "))
	c.Flags().StringSliceVar(&f.names, "name", nil, "import only documents with these names; * is a wildcard")
	c.Flags().BoolVar(&f.running, "running", false, "keep new schedules running if they run on the Conductor server")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "register new and changed documents without confirmation")
	return cli.WithDryRun(c)
}

func importConductor(g *cli.Globals, cmd *cobra.Command, f importFlags) error {
	source, err := newConductor(f, g.Timeout)
	if err != nil {
		return err
	}
	wanted, err := namePattern(f.names)
	if err != nil {
		return err
	}
	for _, word := range f.only {
		if !slices.Contains(ImportKinds(), word) {
			return cli.Usagef("only: %q is not valid; use %s", word, strings.Join(ImportKinds(), ", "))
		}
	}
	c, err := g.Connect(cmd.Context(), cli.DiscardLog)
	if err != nil {
		return err
	}
	defer c.Close()
	docs, absent, err := source.read(cmd.Context(), f.only, wanted)
	if err != nil {
		return err
	}
	p := &ImportPlan{From: source.base, Absent: absent, running: f.running}
	if err := p.fill(cmd.Context(), g, c, docs); err != nil {
		return err
	}
	if !g.JSON() {
		if err := p.print(cmd.OutOrStdout()); err != nil {
			return err
		}
	}
	agreed := f.yes && !cli.IsDryRun(cmd)
	if !agreed && !cli.IsDryRun(cmd) && p.changes() > 0 && !g.JSON() {
		if agreed, err = askToImport(cmd, p.changes(), g.Address); err != nil {
			return err
		}
	}
	if agreed {
		err = p.apply(cmd, g, c)
	}
	if g.JSON() {
		err = errors.Join(err, cli.PrintJSON(cmd, p))
	}
	if err != nil || p.Counts.Refused == 0 {
		return err
	}
	return fmt.Errorf("%d of %d documents are refused", p.Counts.Refused, len(p.Documents))
}

// namePattern matches any of several names in which * stands for any text.
func namePattern(names []string) (*regexp.Regexp, error) {
	if len(names) == 0 {
		return regexp.MustCompile(""), nil
	}
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, ".*")
	}
	re, err := regexp.Compile("^(?s:" + strings.Join(quoted, "|") + ")$")
	if err != nil {
		return nil, cli.Usagef("name: %w", err)
	}
	return re, nil
}

// askToImport asks on a terminal. Without one the answer is no, and says what would be yes.
func askToImport(cmd *cobra.Command, changes int, where string) (bool, error) {
	if !cli.InputIsTerminal(cmd) {
		_, err := fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed; pass --yes to register the new and changed documents")
		return false, err
	}
	agreed, err := cli.Ask(cmd, fmt.Sprintf("register %s at %s?", cli.Count(changes, "document"), where))
	if err == nil && !agreed {
		_, err = fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed")
	}
	return agreed, err
}

// print shows the plan: a line for each document, then all that is wrong, uncut.
func (p *ImportPlan) print(out io.Writer) error {
	t := cli.NewTable(out, "KIND", "NAME", "VERSION", "PLAN", "NOTE")
	for _, s := range p.Documents {
		t.Row(s.Kind, s.Name, cli.TextOrDash(s.Version > 0, strconv.Itoa(int(s.Version))), s.Plan, s.Note)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, s := range p.Documents {
		for _, f := range s.Problems {
			fmt.Fprintf(out, "%s %s: %s\n", s.Kind, s.title(), f.Text())
		}
	}
	if len(p.Absent) > 0 {
		fmt.Fprintf(out, "the server does not list %s\n", strings.Join(p.Absent, ", "))
	}
	if len(p.Unset) > 0 {
		fmt.Fprintf(out, "referenced by documents but not set here: %s\n", strings.Join(p.Unset, ", "))
	}
	n := p.Counts
	_, err := fmt.Fprintf(out, "%d new, %d changed, %d same, %d refused\n", n.New, n.Changed, n.Same, n.Refused)
	return err
}

// apply registers what is new and changed.
func (p *ImportPlan) apply(cmd *cobra.Command, g *cli.Globals, c *pawl.Client) error {
	var docs []Document
	var steps []*importStep
	for _, s := range p.Documents {
		if s.Plan == PlanNew || s.Plan == planChanged {
			docs, steps = append(docs, s.doc), append(steps, s)
		}
	}
	err := registerAll(g, cmd.Context(), c, docs, applyFlags{overwrite: true}, func(i int, res *applied) error {
		steps[i].Position = res.Position
		p.Registered++
		return nil
	})
	if err == nil && !g.JSON() {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), cli.Count(p.Registered, "document")+" registered")
	}
	return err
}
