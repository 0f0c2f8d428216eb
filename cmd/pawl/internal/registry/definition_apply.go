package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// applyFlags are the conditions under which documents are registered.
type applyFlags struct {
	overwrite, ifAbsent, asDefault bool
	ifRevision                     int32
	reason                         string
}

func (f applyFlags) request(d Document) *apiv1.ApplyDefinitionRequest {
	return &apiv1.ApplyDefinitionRequest{Source: string(d.Source), Overwrite: f.overwrite,
		IfAbsent: f.ifAbsent, AsDefault: f.asDefault, IfRevision: f.ifRevision, Reason: f.reason}
}

// needRevisions reports whether a node of an earlier release would misread the request for a document.
func (f applyFlags) needRevisions(d Document) bool {
	return d.Shape == def.ShapePolicy || d.Shape == def.ShapeTaskType && (f.ifAbsent || f.ifRevision != 0 || f.reason != "")
}

// skips reports whether --if-absent skips a document without revisions. The cluster decides that for the others.
func (f applyFlags) skips(ctx context.Context, c *pawl.Client, d Document) (bool, error) {
	if !f.ifAbsent || hasRevisions(d.Shape) {
		return false, nil
	}
	_, err := kindOf(d.Shape).get(ctx, c, d)
	if errors.Is(err, pawl.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (f *applyFlags) register(c *cobra.Command) {
	c.Flags().BoolVar(&f.overwrite, "overwrite", false, "replace a registered version that has different contents")
	c.Flags().BoolVar(&f.ifAbsent, "if-absent", false, "skip the documents that are already registered")
	c.Flags().BoolVar(&f.asDefault, "default", false, "apply policies and task types as defaults, which never replace a manual edit")
	c.Flags().Int32Var(&f.ifRevision, "if-revision", 0, "fail unless this is the current revision of the only policy or task type")
	c.Flags().StringVar(&f.reason, "reason", "", "reason for the change, stored with the revisions of policies and task types")
}

func (f applyFlags) check(docs []Document) error {
	switch {
	case f.ifAbsent && (f.overwrite || f.ifRevision != 0):
		return cli.Usagef("if-absent: cannot be combined with --overwrite or --if-revision")
	case f.ifRevision != 0 && (len(docs) != 1 || !hasRevisions(docs[0].Shape)):
		return cli.Usagef("if-revision: needs exactly one document, which must be a policy or a task type")
	}
	return nil
}

func newDefinitionApply(g *cli.Globals) *cobra.Command {
	var f applyFlags
	c := &cobra.Command{
		Use:   "apply FILE|-...",
		Short: "Register definitions, task types, policies and other documents from files",
		Long: `Register workflow definitions, task types, policies, schemas, integrations,
event handlers and schedules. Each file is JSON or YAML and contains one
document or a list. The kind of a document is detected from its fields. A
directory stands for the .json, .yaml and .yml files directly in it, and - for
standard input. Documents are registered in dependency order.

A change to a task type or a policy creates a revision, and applies to open work
too. With --dry-run, the command shows the differences, and how many tasks would
be held, released or timed out.

All documents are checked first, for validation errors, version conflicts and
settings that a task type must provide. If any check fails, nothing is
registered. The documents are then sent one by one. If the cluster rejects one
or stops responding, the earlier documents stay registered and are printed. It
is safe to run the command again.`,
		Example: "  pawl definition apply order.json\n  pawl definition apply --overwrite *.json -o json\n" +
			"  pawl definition apply policies.yaml --reason 'new plan limits' --dry-run\n" +
			"  pawl definition get order | sed s/eu/us/ | pawl definition apply --overwrite -",
		Args: cli.WantArgs(1, 1000),
		RunE: func(cmd *cobra.Command, args []string) error {
			docs, err := ReadDocuments(cmd, args)
			if err != nil {
				return err
			}
			verdict, err := checkDocs(cmd.Context(), docs, onServer)
			if err != nil {
				return err
			}
			found := append(verdict.findings(), unregistrable(docs)...)
			if len(found) == 0 {
				found = twice(docs)
			}
			if len(found) > 0 {
				return cli.NothingRegistered(found)
			}
			if err := f.check(docs); err != nil {
				return err
			}
			c, err := g.Connect(cmd.Context(), cli.DiscardLog)
			if err != nil {
				return err
			}
			defer c.Close()
			return apply(g, cmd, c, inOrder(docs), f)
		},
	}
	f.register(c)
	return cli.WithDryRun(c)
}

// unregistrable finds documents of kinds that are not registered.
func unregistrable(docs []Document) []cli.Finding {
	var out []cli.Finding
	for _, d := range docs {
		if d.Fault != "" || d.Shape == def.ShapeUnknown || kindOf(d.Shape) != nil {
			continue
		}
		message := "is a " + d.Shape.String() + ", which cannot be registered"
		if d.Shape == def.ShapeStart {
			message = "is a start request; start the execution with pawl execution start"
		}
		out = append(out, cli.Finding{File: d.File, Path: d.at, Message: message})
	}
	return out
}

// twice finds names and versions that several documents claim.
func twice(docs []Document) []cli.Finding {
	var out []cli.Finding
	first := map[string]string{}
	for _, d := range docs {
		name := d.title()
		if file, ok := first[name]; ok {
			out = append(out, cli.Finding{File: d.File, Path: d.at, Message: name + " is also in " + file})
			continue
		}
		first[name] = d.File
	}
	return out
}

// inOrder gives documents in the order of kinds, those of one kind as they came.
func inOrder(docs []Document) []Document {
	var out []Document
	for _, k := range kinds {
		for _, d := range docs {
			if d.Shape == k.shape {
				out = append(out, d)
			}
		}
	}
	return out
}

// checkOnCluster returns an error if the cluster would refuse a document for a reason that can be checked in advance.
func checkOnCluster(ctx context.Context, g *cli.Globals, c *pawl.Client, docs []Document, f applyFlags) error {
	if slices.ContainsFunc(docs, f.needRevisions) {
		if err := g.WithTimeout(ctx, func(ctx context.Context) error { return requireRevisions(ctx, c) }); err != nil {
			return err
		}
	}
	var found []cli.Finding
	brought := typesOf(docs)
	for _, d := range docs {
		err := g.WithTimeout(ctx, func(ctx context.Context) error {
			if !f.overwrite && !f.ifAbsent {
				taken, err := takenBy(ctx, c, d)
				if err != nil {
					return err
				}
				found = append(found, taken...)
			}
			unmet, err := unmetAsks(ctx, c, d, brought)
			found = append(append(found, unmet...), d.slips(ctx, c, brought)...)
			return err
		})
		if err != nil {
			return err
		}
	}
	if len(found) > 0 {
		return cli.NothingRegistered(found)
	}
	return nil
}

// apply checks all documents, and then registers them.
func apply(g *cli.Globals, cmd *cobra.Command, c *pawl.Client, docs []Document, f applyFlags) error {
	if err := checkOnCluster(cmd.Context(), g, c, docs, f); err != nil {
		return err
	}
	warnOfSettings(cmd, docs)
	if cli.IsDryRun(cmd) {
		return rehearseApply(g, cmd, c, docs, f)
	}
	t := cli.NewTable(cmd.OutOrStdout(), "KIND", "NAME", "VERSION")
	failed := registerAll(g, cmd.Context(), c, docs, f, func(i int, res *applied) error {
		d := docs[i]
		r := registered{Name: d.Name, Version: d.version, Kind: kindOf(d.Shape).word, Position: res.Position,
			Revision: res.Revision, Unchanged: res.Unchanged, Skipped: res.Skipped}
		if hasRevisions(d.Shape) {
			printWarnings(cmd, d, res.Warnings)
		} else if def.IsFunction(d.Source) { // the CLI finds the other warnings of a definition itself
			printWarnings(cmd, d, slices.DeleteFunc(res.Warnings, func(w *apiv1.Problem) bool { return !strings.HasPrefix(w.Message, "is omitted") }))
		}
		if g.JSON() {
			return cli.PrintJSON(cmd, r)
		}
		if res.Skipped {
			fmt.Fprintln(cmd.ErrOrStderr(), "skipped "+d.title()+", because "+f.reasonToSkip())
			return nil
		}
		if d.Shape == def.ShapeWorkflow {
			g.Answer = r
		}
		t.Row(kindOf(d.Shape).word, d.Name, cli.TextOrDash(d.version > 0, strconv.Itoa(int(d.version))))
		return nil
	})
	for _, d := range docs {
		if d.Shape == def.ShapeSchedule && failed == nil {
			warnOfIdle(cmd.Context(), g, cmd, c, d.Source)
		}
		if d.Shape == def.ShapeWorkflow && failed == nil {
			warnOfUnregistered(cmd, g, c, d)
		}
	}
	if g.JSON() {
		return failed
	}
	return errors.Join(failed, t.Flush())
}

func (f applyFlags) reasonToSkip() string {
	if f.ifAbsent {
		return "it is already registered"
	}
	return "its current revision is a manual edit"
}

func printWarnings(cmd *cobra.Command, d Document, warnings []*apiv1.Problem) {
	for _, w := range warnings {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s\n", d.title(), cli.InLine(cli.Finding{Path: w.Path, Message: w.Message}.Text()))
	}
}

// warnOfUnregistered warns of the failure workflow and schemas that a definition names and that are not
// registered. They may be registered later: Conductor's clients register documents in any order.
func warnOfUnregistered(cmd *cobra.Command, g *cli.Globals, c *pawl.Client, d Document) {
	for _, p := range def.Unregistered(d.Source, func(shape def.Shape, name string, version int32) bool {
		return !errors.Is(g.WithTimeout(cmd.Context(), func(ctx context.Context) error {
			_, err := kindOf(shape).get(ctx, c, Document{Name: name, version: version})
			return err
		}), pawl.ErrNotFound)
	}) {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s: %s\n", d.Name, p.Path, p.Message)
	}
}

// registered is what is printed of a document that is.
type registered struct {
	Name     string `json:"name"`
	Version  int32  `json:"version"`
	Kind     string `json:"kind"`
	Position string `json:"position"`
	// Revision is set for policies and task types.
	Revision  int32 `json:"revision,omitempty"`
	Unchanged bool  `json:"unchanged,omitempty"`
	Skipped   bool  `json:"skipped,omitempty"`
}

// AddHints suggests starting a workflow that was registered.
func (r registered) AddHints(h *cli.Hints) {
	if r.Kind == "WORKFLOW" {
		h.Add("execution start", r.Name)
	}
}

// takenBy finds that a version is registered with other contents. The server looks again;
// this is so that the first documents of several are not registered when a later one
// cannot be.
func takenBy(ctx context.Context, c *pawl.Client, d Document) ([]cli.Finding, error) {
	if d.version == 0 {
		return nil, nil // a kind without versions: the new one takes the place of the old
	}
	source, err := kindOf(d.Shape).get(ctx, c, d)
	if errors.Is(err, pawl.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	differ := d.changes([]byte(source))
	if len(differ) == 0 {
		return nil, nil
	}
	f := d.finding(def.Problem{Path: "version", Message: d.title() + " is already registered with different contents; increase the version or use --overwrite. It differs in " +
		strings.Join(differ, ", ")})
	f.File = d.File
	return []cli.Finding{f}, nil
}

// typesOf gives the task types among documents by name.
func typesOf(docs []Document) map[string]*def.TaskType {
	types := map[string]*def.TaskType{}
	for _, d := range docs {
		if d.taskType != nil {
			types[d.Name] = d.taskType
		}
	}
	return types
}

// unmetAsks finds what a definition leaves to a task type and no task type has: neither one
// that is brought along nor one that is registered.
func unmetAsks(ctx context.Context, c *pawl.Client, d Document, brought map[string]*def.TaskType) ([]cli.Finding, error) {
	var found []cli.Finding
	for _, a := range d.asks {
		t := brought[a.Name]
		if t == nil {
			source, err := kindOf(def.ShapeTaskType).get(ctx, c, Document{Name: a.Name})
			if err != nil && !errors.Is(err, pawl.ErrNotFound) {
				return nil, err
			}
			t, _ = def.ParseTaskType([]byte(source))
		}
		if t == nil || !a.Given(t) {
			f := d.finding(a.Problem)
			f.File = d.File
			found = append(found, f)
		}
	}
	return found, nil
}

// slips finds steps that can never run, unless a task type makes something of them.
func (d Document) slips(ctx context.Context, c *pawl.Client, brought map[string]*def.TaskType) (found []cli.Finding) {
	if d.Shape != def.ShapeWorkflow {
		return nil
	}
	for _, p := range def.Slips(d.Source, func(taskType string) bool {
		_, err := kindOf(def.ShapeTaskType).get(ctx, c, Document{Name: taskType})
		return brought[taskType] != nil || !errors.Is(err, pawl.ErrNotFound)
	}) {
		f := d.finding(p)
		f.File = d.File
		found = append(found, f)
	}
	return found
}

// registerAll sends documents one by one until one is not taken, and tells of each that is.
// Its error says how far it came.
func registerAll(g *cli.Globals, ctx context.Context, c *pawl.Client, docs []Document, f applyFlags, tell func(i int, res *applied) error) error {
	for i, d := range docs {
		res := &applied{Skipped: true}
		err := g.WithTimeout(ctx, func(ctx context.Context) error {
			skip, err := f.skips(ctx, c, d)
			if err == nil && !skip {
				res, err = kindOf(d.Shape).put(ctx, c, d, f)
			}
			return err
		})
		if err != nil {
			return halfway(err, docs, i)
		}
		if err := tell(i, res); err != nil {
			return err
		}
	}
	return nil
}

// halfway says of an error which documents are registered nevertheless. When some are, the
// command has failed, not been refused.
func halfway(err error, docs []Document, failed int) error {
	code, rest := cli.ExitCode(err), "nothing was registered"
	switch before := fmt.Sprintf("%d of %d documents were registered before it", failed, len(docs)); {
	case errors.Is(err, pawl.ErrUnknownOutcome):
		rest = before + "; run the command again to find out whether this one was registered"
	case failed > 0:
		code, rest = cli.ExitFailed, before+", and none after it"
	}
	return &cli.CodedError{Code: code, Err: fmt.Errorf("%s: %w; %s", docs[failed].title(), err, rest)}
}

// changes lists the differences that d would make to its registered version. A function keeps the settings that d omits.
func (d Document) changes(registered []byte) []string {
	source := d.Source
	if def.IsFunction(source) && def.IsFunction(registered) {
		source, _ = def.KeepSettings(source, registered)
	}
	return d.Shape.Changes(registered, source)
}
