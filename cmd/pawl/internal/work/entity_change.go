package work

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const ifRevisionUsage = "refuse the change unless the entity has this revision; 0 means that it has no state"

func newEntitySet(g *cli.Globals) *cobra.Command {
	req := &apiv1.SetEntityRequest{}
	var state string
	c := &cobra.Command{
		Use: "set TYPE KEY", Short: "Replace the state of an entity",
		Long: `Replace the whole state of an entity. The change is refused while a call holds
the lock, and if a masked field has the placeholder "***". Use --if-revision
so that you do not overwrite a call that completed after you read the state.
If the current state has the member "pawl.version", the new one needs it too.`,
		Example: "  pawl entity set Account a-1 --state '{\"cents\":500}' --if-revision 17", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if !cmd.Flag("state").Changed {
				return cli.Usagef("state: is required")
			}
			if req.State, err = cli.ReadPayload(cmd, "state", state); err != nil {
				return err
			}
			req.Type, req.Key, req.IfRevision = args[0], args[1], expectedRevision(cmd)
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				// The permission to set a state does not include reading it, so a failed read skips this check.
				if current, err := c.Entities().Get(ctx, &apiv1.GetEntityRequest{Type: req.Type, Key: req.Key}); err == nil {
					if err := requireStateVersion(current.Entity.GetState(), req.State); err != nil {
						return err
					}
				}
				res, err := c.Entities().Set(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "stored")
			})
		},
	}
	c.Flags().StringVar(&state, "state", "", "new state: a JSON object, @FILE, or - for standard input")
	c.Flags().Uint64("if-revision", 0, ifRevisionUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

// requireStateVersion refuses to replace a versioned state with one that has no version. Workers would treat the
// new state as version 1, and migrate it again.
func requireStateVersion(current, next string) error {
	versionOf := func(state string) json.RawMessage {
		var members map[string]json.RawMessage
		_ = json.Unmarshal([]byte(state), &members) // The server validates the state.
		return members["pawl.version"]
	}
	if version := versionOf(current); version != nil && versionOf(next) == nil {
		return cli.Usagef(`state: add "pawl.version": %s if it has the current fields, or "pawl.version": 1 if workers must migrate it`, version)
	}
	return nil
}

func newEntityDelete(g *cli.Globals) *cobra.Command {
	req := &apiv1.DeleteEntityRequest{}
	c := &cobra.Command{
		Use: "delete TYPE KEY", Short: "Delete the state of an entity",
		Long: `Delete the state of an entity, so that its next call begins with the defaults.
The deletion is refused while a call holds the lock.

Past calls keep copies of the state until they expire. This command prints the
"pawl execution delete" command that deletes them.`,
		Example: "  pawl entity delete Account a-1", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Type, req.Key, req.IfRevision = args[0], args[1], expectedRevision(cmd)
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Entities().Delete(ctx, req)
				if err != nil {
					return err
				}
				h := cli.Hints{Cmd: cmd}
				h.Add(cli.DeleteCallsCommand(req.Type, req.Key))
				return cli.PrintResult(g, cmd, res, "deleted\nPast calls keep copies of the state. To delete them, preview this command and then run it without --dry-run:\n  "+
					h.Lines[0]+"\nCheck the preview, because a search treats numeric keys such as 7 and 007 as equal.")
			})
		},
	}
	c.Flags().Uint64("if-revision", 0, ifRevisionUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func expectedRevision(cmd *cobra.Command) *uint64 {
	if !cmd.Flag("if-revision").Changed {
		return nil
	}
	revision, _ := cmd.Flags().GetUint64("if-revision") // the flag has this type
	return &revision
}

func wouldSetEntity(ctx context.Context, c *pawl.Client, r *apiv1.SetEntityRequest) (string, error) {
	if err := cli.WellFormed(&fsm.SetEntity{EntityTarget: fsm.EntityTarget{Type: r.Type, Key: r.Key}, State: []byte(r.State)}); err != nil {
		return "", err
	}
	e, err := changeableEntity(ctx, c, r.Type, r.Key, r.IfRevision)
	if err != nil {
		return "", err
	}
	if err := requireStateVersion(e.State, r.State); err != nil {
		return "", err
	}
	effect := fmt.Sprintf("replace revision %d of entity %s %q", e.Revision, e.Type, e.Key)
	if e.Revision == 0 {
		effect = fmt.Sprintf("create entity %s %q", e.Type, e.Key)
	}
	state := expr.Keep([]byte(r.State))
	if !strings.Contains(string(state), "***") {
		return effect, nil
	}
	masked, err := entityMaskedFields(ctx, c, r.Type)
	if rej := fsm.CheckPlaceholders(state, masked); rej != nil {
		refusal := cli.Refusalf(string(rej.Code), "%v", rej)
		refusal.Field = rej.Field
		return "", refusal
	}
	return effect + ", unless *** hides a value of the current state", err
}

func entityMaskedFields(ctx context.Context, c *pawl.Client, entityType string) (masked []string, _ error) {
	methods, err := entityMethods(ctx, c, entityType)
	for _, method := range methods {
		res, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: entityType + "." + method})
		if err != nil {
			return nil, err
		}
		if plan, _ := def.Recompile([]byte(res.Definition.Source)); plan != nil {
			masked = append(masked, plan.Masked...)
		}
	}
	return masked, err
}

func wouldDeleteEntity(ctx context.Context, c *pawl.Client, r *apiv1.DeleteEntityRequest) (string, error) {
	e, err := changeableEntity(ctx, c, r.Type, r.Key, r.IfRevision)
	if e.GetRevision() == 0 {
		return "change nothing, because the entity has no state", err
	}
	return fmt.Sprintf("delete revision %d of entity %s %q, but not the copies in its past calls", e.Revision, e.Type, e.Key), nil
}

// changeableEntity returns an entity, or the reason why the server would refuse to change it.
func changeableEntity(ctx context.Context, c *pawl.Client, entityType, key string, revision *uint64) (*apiv1.Entity, error) {
	res, err := c.Entities().Get(ctx, &apiv1.GetEntityRequest{Type: entityType, Key: key})
	switch e := res.GetEntity(); {
	case err != nil:
		return nil, err
	case e.Running != nil:
		return nil, cli.Refusalf("conflict", "cannot change entity %s %q: execution %s holds its lock", entityType, key, e.Running.ExecutionId)
	case revision != nil && *revision != e.Revision:
		return nil, cli.Refusalf("conflict", "cannot change entity %s %q: its revision is %d, not %d", entityType, key, e.Revision, *revision)
	}
	return res.Entity, nil
}
