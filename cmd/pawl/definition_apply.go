package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/def"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newDefinitionApply(g *globals) *cobra.Command {
	var overwrite bool
	c := &cobra.Command{
		Use:   "apply FILE|-...",
		Short: "Register definitions, task types and other documents from files",
		Long: `Register workflow definitions, task types, schemas, integrations, event handlers
and schedules. Each file is JSON or YAML and contains one document or a list.
The kind of a document is detected from its fields. A directory stands for the
.json, .yaml and .yml files directly in it, and - for standard input. Documents
are registered in dependency order.

All documents are checked first, for validation errors, version conflicts and
settings that a task type must provide. If any check fails, nothing is
registered. The documents are then sent one by one. If the cluster rejects one
or stops responding, the earlier documents stay registered and are printed. It
is safe to run the command again.`,
		Example: "  pawl definition apply order.json\n  pawl definition apply --overwrite *.json -o json\n  pawl definition get order | sed s/eu/us/ | pawl definition apply --overwrite -",
		Args:    wantArgs(1, 1000),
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
			c, err := g.connect(cmd.Context(), quiet)
			if err != nil {
				return err
			}
			defer c.Close()
			return apply(g, cmd, c, inOrder(docs), overwrite)
		},
	}
	c.Flags().BoolVar(&overwrite, "overwrite", false, "replace a registered version that has different contents")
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

// apply asks the cluster about everything that it may refuse, and then registers all.
func apply(g *globals, cmd *cobra.Command, c *pawl.Client, docs []doc, overwrite bool) error {
	var found []finding
	brought := typesOf(docs)
	for _, d := range docs {
		err := g.once(cmd.Context(), func(ctx context.Context) error {
			if !overwrite {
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
	warnOfSettings(cmd, docs)
	if isDryRun(cmd) {
		return rehearseApply(g, cmd, c, docs)
	}
	t := newTable(cmd.OutOrStdout(), "KIND", "NAME", "VERSION")
	failed := g.registerAll(cmd.Context(), c, docs, overwrite, func(i int, position string) error {
		d := docs[i]
		r := registered{Name: d.name, Version: d.version, Kind: kindOf(d.shape).word, Position: position}
		if g.json() {
			return printJSON(cmd, r)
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
	differ := d.shape.Differences([]byte(source), d.source)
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
func (g *globals) registerAll(ctx context.Context, c *pawl.Client, docs []doc, overwrite bool, tell func(i int, position string) error) error {
	for i, d := range docs {
		var position string
		err := g.once(ctx, func(ctx context.Context) (err error) {
			position, err = kindOf(d.shape).put(ctx, c, d, overwrite)
			return err
		})
		if err != nil {
			return halfway(err, docs, i)
		}
		if err := tell(i, position); err != nil {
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
