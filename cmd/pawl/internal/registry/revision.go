package registry

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const revisionReasonUsage = "reason for the change, stored with the revision"

// hasRevisions reports whether the cluster records the changes of a kind of document.
func hasRevisions(shape def.Shape) bool {
	return shape == def.ShapePolicy || shape == def.ShapeTaskType
}

// revisionCommand completes a command that exists for policies and for task types. In its texts, NOUN stands for the
// kind, and CMD for the command up to its flags.
func revisionCommand(shape def.Shape, c *cobra.Command) *cobra.Command {
	line := "pawl policy " + c.Name() + " tenants"
	if shape == def.ShapeTaskType {
		line = "pawl definition " + c.Name() + " charge_card --task-type"
		c.Flags().Bool("task-type", false, "treat NAME as a task type; required")
		c.PreRunE = func(cmd *cobra.Command, _ []string) error {
			if cli.FlagText(cmd, "task-type") != "true" {
				return cli.Usagef("task-type: pass --task-type; only task types and policies have revisions, and workflow definitions have versions")
			}
			return nil
		}
	}
	fill := strings.NewReplacer("NOUN", kindOf(shape).noun, "CMD", line).Replace
	c.Short, c.Long, c.Example, c.Args = fill(c.Short), fill(c.Long), fill(c.Example), cli.WantArgs(1, 1)
	return c
}

func definitionKind(shape def.Shape) apiv1.DefinitionKind {
	return apiv1.DefinitionKind(apiv1.DefinitionKind_value[kindOf(shape).word])
}

func newHistory(g *cli.Globals, shape def.Shape) *cobra.Command {
	return revisionCommand(shape, &cobra.Command{
		Use: "history NAME", Short: "Show who changed a NOUN, when, why and how",
		Long: `Show the last 20 revisions of a NOUN, newest first, each with its author,
its reason and its differences to the previous revision. The JSON output also
contains the document of each revision.`,
		Example: "  CMD\n  CMD -o json",
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Definitions().History(ctx, &apiv1.DefinitionHistoryRequest{Kind: definitionKind(shape), Name: args[0]})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				return printRevisions(cmd.OutOrStdout(), res.Revisions)
			})
		},
	})
}

func printRevisions(out io.Writer, revisions []*apiv1.Revision) error {
	var blocks []string
	for i, r := range revisions {
		action, details := "changed", diffLines(r.Diff, r.DiffTruncated)
		switch {
		case r.Deleted:
			action, details = "deleted", nil
		case r.Revision == 1 || i+1 < len(revisions) && revisions[i+1].Deleted:
			action = "created"
		}
		heading := fmt.Sprintf("revision %d: %s at %s", r.Revision, action, cli.TimeText(r.Created))
		if r.By != "" {
			heading += " by " + cli.InLine(r.By)
		}
		if r.AsDefault {
			heading += ", as a default"
		}
		if r.Reason != "" {
			heading += " (" + cli.InLine(r.Reason) + ")"
		}
		blocks = append(blocks, withDetails(heading, details))
	}
	_, err := fmt.Fprintln(out, strings.Join(blocks, "\n"))
	return err
}

func newRollback(g *cli.Globals, shape def.Shape) *cobra.Command {
	req := &apiv1.RollbackDefinitionRequest{Kind: definitionKind(shape)}
	c := &cobra.Command{
		Use: "rollback NAME", Short: "Restore an earlier revision of a NOUN",
		Long: `Restore an earlier revision of a NOUN as a new revision. Like every change,
it applies to open work too. It also restores a NOUN that was deleted.`,
		Example: "  CMD --to 7 --dry-run\n  CMD --to 7 --reason 'the limit was too low'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if req.ToRevision <= 0 {
				return cli.Usagef("to: pass the number of the revision to restore; \"pawl %s history\" lists the revisions", cli.NounOf(cmd))
			}
			req.Name, req.DryRun = args[0], cli.IsDryRun(cmd)
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Definitions().Rollback(ctx, req)
				if err != nil {
					return err
				}
				d := Document{Shape: shape, Name: req.Name}
				printWarnings(cmd, d, res.Warnings)
				if req.DryRun {
					source, _ := kindOf(shape).get(ctx, c, d) // it only selects a noun, and a deleted document has none
					d.Source = []byte(source)
					return printPreviews(g, cmd, previewOfApply(d, fmt.Sprintf("restore revision %d of %s", req.ToRevision, d.title()),
						&apiv1.ApplyDefinitionResponse{Revision: res.Revision, Unchanged: res.Unchanged, Preview: res.Preview}))
				}
				return cli.PrintResult(g, cmd, res, revisionText(d, res.Revision, res.Unchanged))
			})
		},
	}
	c.Flags().Int32Var(&req.ToRevision, "to", 0, "revision to restore; required")
	c.Flags().Int32Var(&req.IfRevision, "if-revision", 0, "fail unless this is the current revision")
	c.Flags().StringVar(&req.Reason, "reason", "", revisionReasonUsage)
	return revisionCommand(shape, cli.WithDryRun(c))
}

// revisionText reports the outcome of a change.
func revisionText(d Document, revision int32, unchanged bool) string {
	if unchanged {
		return fmt.Sprintf("%s is unchanged, at revision %d", d.title(), revision)
	}
	return fmt.Sprintf("%s is now at revision %d", d.title(), revision)
}

// clusterHasRevisions reports whether all nodes know policies and revisions. A node of an earlier release ignores the
// conditions of a request, so it would turn a dry run into a real change.
func clusterHasRevisions(ctx context.Context, c *pawl.Client) (bool, error) {
	res, err := c.Definitions().Validate(ctx, &apiv1.ValidateDefinitionRequest{Source: `{"policy":"version-check","workflows":["pawl version check"]}`})
	return res.GetKind() == apiv1.DefinitionKind_POLICY && len(res.GetProblems()) == 0, err
}

// requireRevisions returns an error unless clusterHasRevisions.
func requireRevisions(ctx context.Context, c *pawl.Client) error {
	supported, err := clusterHasRevisions(ctx, c)
	if err == nil && !supported {
		return cli.Refusalf("conflict", "policies and revisions are unavailable until all nodes are upgraded")
	}
	return err
}

// RevisionOffers completes --to.
func RevisionOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) (out []string) {
	req := &apiv1.DefinitionHistoryRequest{Kind: apiv1.DefinitionKind_TASK_TYPE, Name: strings.Join(q.Args, "")}
	if cli.NounOf(q.Cmd) == "policy" {
		req.Kind = apiv1.DefinitionKind_POLICY
	}
	res, _ := c.Definitions().History(ctx, req)
	for _, r := range res.GetRevisions() {
		out = append(out, fmt.Sprint(r.Revision, "\t", cli.OneLine(cli.TimeText(r.Created)+" "+r.Reason)))
	}
	return out
}
