package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxPreviewKeys limits the keys in the text of a preview. The JSON output has all that the cluster returns.
const maxPreviewKeys = 5

// preview is the dry run of a change to one document.
type preview struct {
	doc      Document
	effect   string // completes a sentence that starts with "would"
	revision int32
	details  *apiv1.ChangePreview // nil unless the change affects a policy or a task type
}

func previewOfApply(d Document, effect string, res *apiv1.ApplyDefinitionResponse) preview {
	switch {
	case res.Unchanged:
		return preview{doc: d, effect: "leave " + d.title() + " unchanged"}
	case res.Skipped:
		return preview{doc: d, effect: "skip " + d.title() + ", and keep the registered one"}
	}
	return preview{doc: d, effect: effect, revision: res.Revision, details: res.Preview}
}

func previewOfDeletion(d Document, revision int32, details *apiv1.ChangePreview) preview {
	return preview{doc: d, effect: "delete " + d.title(), revision: revision, details: details}
}

// printPreviews is cli.PrintDryRun with the differences and the effect on open work.
func printPreviews(g *cli.Globals, cmd *cobra.Command, previews ...preview) error {
	var effects, blocks []string
	details := []map[string]any{}
	for _, p := range previews {
		effects, blocks = append(effects, p.effect), append(blocks, withDetails("would "+p.effect, p.lines()))
		if p.details == nil {
			continue
		}
		encoded, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(p.details)
		if err != nil {
			return err
		}
		details = append(details, map[string]any{
			"kind": kindOf(p.doc.Shape).word, "name": p.doc.Name, "revision": p.revision, "preview": json.RawMessage(encoded),
		})
	}
	return cli.PrintResult(g, cmd, map[string]any{"dryRun": true, "would": effects, "previews": details}, strings.Join(blocks, "\n"))
}

func (p preview) lines() []string {
	if p.details == nil {
		return nil
	}
	lines := append(diffLines(p.details.Diff, p.details.DiffTruncated), p.openWork())
	var keys []string
	for _, k := range p.details.Keys[:min(len(p.details.Keys), maxPreviewKeys)] {
		keys = append(keys, fmt.Sprintf("%s (%d running, %d waiting)", cli.OneLine(cli.KeyText(k.Key)), k.Running, k.Waiting))
	}
	if keys != nil {
		lines = append(lines, "largest keys: "+strings.Join(keys, ", "))
	}
	return lines
}

// openWork describes the effect on open tasks or executions.
func (p preview) openWork() string {
	d, noun := p.details, "open task"
	_, starts := expr.Get(p.doc.Source, "workflows")
	if starts || slices.ContainsFunc(d.Diff, func(c *apiv1.FieldChange) bool { return c.Path == "workflows" }) {
		noun = "open execution"
	}
	var effects []string
	for _, e := range []struct {
		n    int32
		text string
	}{{d.Held, "would be held"}, {d.Released, "would be released"}, {d.TimedOut, "would time out"}, {d.MissingKey, "would have no key"}} {
		if e.n > 0 {
			effects = append(effects, fmt.Sprint(e.n, " ", e.text))
		}
	}
	examined := cli.Count(int(d.Tasks), noun)
	switch {
	case d.Tasks == 0:
		return "no open work is affected"
	case d.Truncated:
		examined = "the first " + examined
	}
	return "of " + examined + ", " + cmp.Or(strings.Join(effects, ", "), "none would be held, released or timed out")
}

// diffLines returns one line for each changed field. The first character shows whether it was added, removed or changed.
func diffLines(diff []*apiv1.FieldChange, truncated bool) (lines []string) {
	for _, c := range diff {
		switch path := cli.OneLine(c.Path); {
		case c.OldValue == "":
			lines = append(lines, "+ "+path+": "+cli.OneLine(c.NewValue))
		case c.NewValue == "":
			lines = append(lines, "- "+path+": "+cli.OneLine(c.OldValue))
		default:
			lines = append(lines, "~ "+path+": "+cli.OneLine(c.OldValue)+" -> "+cli.OneLine(c.NewValue))
		}
	}
	if truncated {
		lines = append(lines, "and more differences")
	}
	return lines
}

// withDetails indents lines below a heading.
func withDetails(heading string, lines []string) string {
	return strings.Join(append([]string{heading}, lines...), "\n  ")
}
