package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// applyFlags are the conditions under which documents are registered.
type applyFlags struct {
	overwrite, ifAbsent, asDefault bool
	ifRevision                     int32
	reason                         string
}

func (f applyFlags) request(d doc) *apiv1.ApplyDefinitionRequest {
	return &apiv1.ApplyDefinitionRequest{Source: string(d.source), Overwrite: f.overwrite,
		IfAbsent: f.ifAbsent, AsDefault: f.asDefault, IfRevision: f.ifRevision, Reason: f.reason}
}

// needRevisions reports whether a node of an earlier release would misread the request for a document.
func (f applyFlags) needRevisions(d doc) bool {
	return d.shape == def.ShapePolicy || d.shape == def.ShapeTaskType && (f.ifAbsent || f.ifRevision != 0 || f.reason != "")
}

// skips reports whether --if-absent skips a document without revisions. The cluster decides that for the others.
func (f applyFlags) skips(ctx context.Context, c *pawl.Client, d doc) (bool, error) {
	if !f.ifAbsent || hasRevisions(d.shape) {
		return false, nil
	}
	_, err := kindOf(d.shape).get(ctx, c, d)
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

func (f applyFlags) check(docs []doc) error {
	switch {
	case f.ifAbsent && (f.overwrite || f.ifRevision != 0):
		return usagef("if-absent: cannot be combined with --overwrite or --if-revision")
	case f.ifRevision != 0 && (len(docs) != 1 || !hasRevisions(docs[0].shape)):
		return usagef("if-revision: needs exactly one document, which must be a policy or a task type")
	}
	return nil
}

func newDefinitionApply(g *globals) *cobra.Command {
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
		Args: wantArgs(1, 1000),
		RunE: func(cmd *cobra.Command, args []string) error {
			docs, err := readDocuments(cmd, args)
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
				return nothingRegistered(found)
			}
			if err := f.check(docs); err != nil {
				return err
			}
			c, err := g.connect(cmd.Context(), quiet)
			if err != nil {
				return err
			}
			defer c.Close()
			return apply(g, cmd, c, inOrder(docs), f)
		},
	}
	f.register(c)
	return withDryRun(c)
}

func nothingRegistered(found []finding) error {
	return &findingsError{summary: "nothing was registered", code: exitRefused, findings: found}
}

// unregistrable finds documents of kinds that are not registered.
func unregistrable(docs []doc) []finding {
	var out []finding
	for _, d := range docs {
		if d.fault != "" || d.shape == def.ShapeUnknown || kindOf(d.shape) != nil {
			continue
		}
		message := "is a " + d.shape.String() + ", which cannot be registered"
		if d.shape == def.ShapeStart {
			message = "is a start request; start the execution with pawl execution start"
		}
		out = append(out, finding{File: d.file, Path: d.at, Message: message})
	}
	return out
}

// twice finds names and versions that several documents claim.
func twice(docs []doc) []finding {
	var out []finding
	first := map[string]string{}
	for _, d := range docs {
		name := d.title()
		if file, ok := first[name]; ok {
			out = append(out, finding{File: d.file, Path: d.at, Message: name + " is also in " + file})
			continue
		}
		first[name] = d.file
	}
	return out
}

// inOrder gives documents in the order of kinds, those of one kind as they came.
func inOrder(docs []doc) []doc {
	var out []doc
	for _, k := range kinds {
		for _, d := range docs {
			if d.shape == k.shape {
				out = append(out, d)
			}
		}
	}
	return out
}

// checkOnCluster returns an error if the cluster would refuse a document for a reason that can be checked in advance.
func checkOnCluster(ctx context.Context, g *globals, c *pawl.Client, docs []doc, f applyFlags) error {
	if slices.ContainsFunc(docs, f.needRevisions) {
		if err := g.once(ctx, func(ctx context.Context) error { return requireRevisions(ctx, c) }); err != nil {
			return err
		}
	}
	var found []finding
	brought := typesOf(docs)
	for _, d := range docs {
		err := g.once(ctx, func(ctx context.Context) error {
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
		return nothingRegistered(found)
	}
	return nil
}

// apply checks all documents, and then registers them.
func apply(g *globals, cmd *cobra.Command, c *pawl.Client, docs []doc, f applyFlags) error {
	if err := checkOnCluster(cmd.Context(), g, c, docs, f); err != nil {
		return err
	}
	warnOfSettings(cmd, docs)
	if isDryRun(cmd) {
		return rehearseApply(g, cmd, c, docs, f)
	}
	t := newTable(cmd.OutOrStdout(), "KIND", "NAME", "VERSION")
	failed := g.registerAll(cmd.Context(), c, docs, f, func(i int, res *applied) error {
		d := docs[i]
		r := registered{Name: d.name, Version: d.version, Kind: kindOf(d.shape).word, Position: res.Position,
			Revision: res.Revision, Unchanged: res.Unchanged, Skipped: res.Skipped}
		if d.shape == def.ShapePolicy {
			printWarnings(cmd, d, res.Warnings)
		} else if def.IsFunction(d.source) { // the CLI finds the other warnings of a definition itself
			printWarnings(cmd, d, slices.DeleteFunc(res.Warnings, func(w *apiv1.Problem) bool { return !strings.HasPrefix(w.Message, "is omitted") }))
		}
		if g.json() {
			return printJSON(cmd, r)
		}
		if res.Skipped {
			fmt.Fprintln(cmd.ErrOrStderr(), "skipped "+d.title()+", because "+f.reasonToSkip())
			return nil
		}
		if d.shape == def.ShapeWorkflow {
			g.answer = r
		}
		t.row(kindOf(d.shape).word, d.name, limited(d.version > 0, strconv.Itoa(int(d.version))))
		return nil
	})
	for _, d := range docs {
		if d.shape == def.ShapeSchedule && failed == nil {
			warnOfIdle(cmd.Context(), g, cmd, c, d.source)
		}
		if d.shape == def.ShapeWorkflow && failed == nil {
			warnOfUnregistered(cmd, g, c, d)
		}
	}
	if g.json() {
		return failed
	}
	return errors.Join(failed, t.flush())
}

func (f applyFlags) reasonToSkip() string {
	if f.ifAbsent {
		return "it is already registered"
	}
	return "its current revision is a manual edit"
}

func printWarnings(cmd *cobra.Command, d doc, warnings []*apiv1.Problem) {
	for _, w := range warnings {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s\n", d.title(), inLine(finding{Path: w.Path, Message: w.Message}.text()))
	}
}

// warnOfUnregistered warns of the failure workflow and schemas that a definition names and that are not
// registered. They may be registered later: Conductor's clients register documents in any order.
func warnOfUnregistered(cmd *cobra.Command, g *globals, c *pawl.Client, d doc) {
	for _, p := range def.Unregistered(d.source, func(shape def.Shape, name string, version int32) bool {
		return !errors.Is(g.once(cmd.Context(), func(ctx context.Context) error {
			_, err := kindOf(shape).get(ctx, c, doc{name: name, version: version})
			return err
		}), pawl.ErrNotFound)
	}) {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s: %s\n", d.name, p.Path, p.Message)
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
func (r registered) AddHints(h *hints) {
	if r.Kind == "WORKFLOW" {
		h.add("execution start", r.Name)
	}
}

// takenBy finds that a version is registered with other contents. The server looks again;
// this is so that the first documents of several are not registered when a later one
// cannot be.
func takenBy(ctx context.Context, c *pawl.Client, d doc) ([]finding, error) {
	if d.version == 0 {
		return nil, nil // a kind without versions: the new one takes the place of the old
	}
	source, err := kindOf(d.shape).get(ctx, c, d)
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
	f.File = d.file
	return []finding{f}, nil
}

// typesOf gives the task types among documents by name.
func typesOf(docs []doc) map[string]*def.TaskType {
	types := map[string]*def.TaskType{}
	for _, d := range docs {
		if d.taskType != nil {
			types[d.name] = d.taskType
		}
	}
	return types
}

// unmetAsks finds what a definition leaves to a task type and no task type has: neither one
// that is brought along nor one that is registered.
func unmetAsks(ctx context.Context, c *pawl.Client, d doc, brought map[string]*def.TaskType) ([]finding, error) {
	var found []finding
	for _, a := range d.asks {
		t := brought[a.Name]
		if t == nil {
			source, err := kindOf(def.ShapeTaskType).get(ctx, c, doc{name: a.Name})
			if err != nil && !errors.Is(err, pawl.ErrNotFound) {
				return nil, err
			}
			t, _ = def.ParseTaskType([]byte(source))
		}
		if t == nil || !a.Given(t) {
			f := d.finding(a.Problem)
			f.File = d.file
			found = append(found, f)
		}
	}
	return found, nil
}

// slips finds steps that can never run, unless a task type makes something of them.
func (d doc) slips(ctx context.Context, c *pawl.Client, brought map[string]*def.TaskType) (found []finding) {
	if d.shape != def.ShapeWorkflow {
		return nil
	}
	for _, p := range def.Slips(d.source, func(taskType string) bool {
		_, err := kindOf(def.ShapeTaskType).get(ctx, c, doc{name: taskType})
		return brought[taskType] != nil || !errors.Is(err, pawl.ErrNotFound)
	}) {
		f := d.finding(p)
		f.File = d.file
		found = append(found, f)
	}
	return found
}

// once gives f the time of one call.
func (g *globals) once(ctx context.Context, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	return g.late(f(ctx))
}

// registerAll sends documents one by one until one is not taken, and tells of each that is.
// Its error says how far it came.
func (g *globals) registerAll(ctx context.Context, c *pawl.Client, docs []doc, f applyFlags, tell func(i int, res *applied) error) error {
	for i, d := range docs {
		res := &applied{Skipped: true}
		err := g.once(ctx, func(ctx context.Context) error {
			skip, err := f.skips(ctx, c, d)
			if err == nil && !skip {
				res, err = kindOf(d.shape).put(ctx, c, d, f)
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
func halfway(err error, docs []doc, failed int) error {
	code, rest := exitCode(err), "nothing was registered"
	switch before := fmt.Sprintf("%d of %d documents were registered before it", failed, len(docs)); {
	case errors.Is(err, pawl.ErrUnknownOutcome):
		rest = before + "; run the command again to find out whether this one was registered"
	case failed > 0:
		code, rest = exitFailed, before+", and none after it"
	}
	return &codedError{code, fmt.Errorf("%s: %w; %s", docs[failed].title(), err, rest)}
}

// changes lists the differences that d would make to its registered version. A function keeps the settings that d omits.
func (d doc) changes(registered []byte) []string {
	source := d.source
	if def.IsFunction(source) && def.IsFunction(registered) {
		source, _ = def.KeepSettings(source, registered)
	}
	return d.shape.Changes(registered, source)
}
