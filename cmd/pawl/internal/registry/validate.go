package registry

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/def/exposure"
)

// scriptsWithin bounds how long the scripts of all files are parsed: most take less
// than a millisecond, and the worst four seconds.
const scriptsWithin = 2 * time.Minute

// check is what the validator says of one file.
type check struct {
	File     string        `json:"file"`
	Kind     string        `json:"-"`
	OK       bool          `json:"ok"`
	Problems []cli.Finding `json:"problems"`
}

// ValidationResult is the result of validating files.
type ValidationResult struct {
	Accepted int     `json:"accepted"`
	Rejected int     `json:"rejected"`
	Files    []check `json:"files"`
}

// AddHints suggests applying the files if all documents are valid.
func (c ValidationResult) AddHints(h *cli.Hints) {
	if c.Rejected == 0 {
		h.Add("definition apply", h.Cmd.Flags().Args()...)
	}
}

// findings lists everything that is wrong, with its file.
func (c ValidationResult) findings() []cli.Finding {
	var out []cli.Finding
	for _, f := range c.Files {
		for _, p := range f.Problems {
			p.File = f.File
			out = append(out, p)
		}
	}
	return out
}

func newDefinitionValidate(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "validate FILE|-...", Short: "Validate definition files offline",
		Long: `Validate workflow definitions, task types, policies, schemas, event handlers,
schedules, integrations and start requests without a server, using the server's
validator. Each file is JSON or YAML and contains one document or a list. A
directory stands for the .json, .yaml and .yml files directly in it, and - for
standard input. Scripts and jq programs are parsed in child processes by the
engines that run them.

The exit code is 1 if any file is invalid.`,
		Example: "  pawl definition validate order.json tasks.yaml -o json", Args: cli.WantArgs(1, 1000),
		RunE: func(cmd *cobra.Command, args []string) error {
			docs, err := ReadDocuments(cmd, args)
			if err != nil {
				return err
			}
			types := typesOf(docs)
			out, err := checkDocs(cmd.Context(), docs, func(taskType string) bool { return types[taskType] != nil })
			if err != nil {
				return err
			}
			warnOfSettings(cmd, docs)
			if err := printChecks(g, cmd, out); err != nil {
				return err
			}
			if out.Rejected > 0 {
				return fmt.Errorf("%d of %d files are not valid", out.Rejected, len(out.Files))
			}
			return nil
		},
	}
}

// warnOfSettings warns of settings that have no effect, and of steps that can expose a secret.
func warnOfSettings(cmd *cobra.Command, docs []Document) {
	for _, d := range docs {
		if d.Shape != def.ShapeWorkflow {
			continue
		}
		for _, p := range append(def.Idle(d.Source), exposure.Warnings(d.Source)...) {
			f := d.finding(p)
			f.File = d.File
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+f.Text())
		}
	}
}

// onServer leaves it to the server to say which task types there are.
func onServer(string) bool { return true }

// checkDocs checks documents, those of one file together. registered tells of task types.
func checkDocs(ctx context.Context, docs []Document, registered func(taskType string) bool) (ValidationResult, error) {
	out := ValidationResult{Files: []check{}}
	engines, err := builtin.NewPool(builtin.PoolConfig{})
	if err != nil {
		return out, err
	}
	defer engines.Close()
	ctx, cancel := context.WithTimeout(ctx, scriptsWithin)
	defer cancel()
	for i := 0; i < len(docs); {
		c := check{File: docs[i].File, Kind: docs[i].Shape.String(), Problems: []cli.Finding{}}
		if docs[i].at != "" {
			c.Kind = "list of " + docs[i].Shape.String() + "s"
		}
		for ; i < len(docs) && docs[i].File == c.File; i++ {
			if docs[i].Shape == def.ShapePolicy && docs[i].at != "" { // such lists usually mix kinds
				c.Kind = "list of documents"
			}
			found, err := problemsOf(ctx, engines, docs[i], registered)
			if err != nil {
				return out, fmt.Errorf("check %s: %w", c.File, err)
			}
			c.Problems = append(c.Problems, found...)
		}
		if c.OK = len(c.Problems) == 0; c.OK {
			out.Accepted++
		} else {
			out.Rejected++
		}
		out.Files = append(out.Files, c)
	}
	return out, nil
}

func problemsOf(ctx context.Context, engines *builtin.Pool, d Document, registered func(string) bool) ([]cli.Finding, error) {
	if d.Fault != "" {
		return []cli.Finding{{Message: d.Fault}}, nil
	}
	unparsed, err := engines.Check(ctx, d.Shape.Programs(d.Source))
	var slips []def.Problem
	if d.Shape == def.ShapeWorkflow {
		slips = def.Slips(d.Source, registered)
	}
	var out []cli.Finding
	for _, p := range slices.Concat(d.Shape.Problems(d.Source), d.overBounds(), slips, unparsed) {
		out = append(out, d.finding(p))
	}
	return out, err
}

// maxDocument is the size that a server accepts in one request, less the request's other fields.
const maxDocument = fsm.MaxCommandBytes - 256

// overBounds reports a name or a size that no server accepts.
func (d Document) overBounds() []def.Problem {
	out := def.NameProblems(d.Name)
	if len(d.Source) > maxDocument {
		out = append(out, def.Problem{Message: fmt.Sprintf("has %d bytes; at most %d are allowed", len(d.Source), maxDocument)})
	}
	return out
}

// printChecks prints one line a document, and below it everything that is wrong,
// uncut: it has to be read whole.
func printChecks(g *cli.Globals, cmd *cobra.Command, out ValidationResult) error {
	if g.Answer = out; g.JSON() {
		return cli.PrintJSON(cmd, out)
	}
	t := cli.NewTable(cmd.OutOrStdout(), "FILE", "KIND", "OK", "PROBLEMS")
	for _, c := range out.Files {
		t.Row(c.File, c.Kind, cli.YesNo(c.OK), strconv.Itoa(len(c.Problems)))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, f := range out.findings() {
		fmt.Fprintln(cmd.OutOrStdout(), f.Text())
	}
	return nil
}
