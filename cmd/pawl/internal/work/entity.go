package work

import (
	"cmp"
	"context"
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

// NewEntity returns the command "pawl entity".
func NewEntity(g *cli.Globals) *cobra.Command {
	c := cli.NewGroup("entity", "Call entities, and inspect or repair their states",
		"  pawl entity call Account a-1 deposit --input '{\"cents\":500}'\n  pawl entity get Account a-1", nil,
		newEntityCall(g), newEntityGet(g), newEntityList(g), newEntitySet(g), newEntityDelete(g))
	c.Long = `An entity is a durable state with a type and a key. Its methods run one at a
time, and each call is an execution of the definition TYPE.METHOD.`
	return c
}

func newEntityCall(g *cli.Globals) *cobra.Command {
	f := startFlags{strategy: "RETURN_EXISTING"}
	c := &cobra.Command{
		Use: "call TYPE KEY METHOD", Short: "Call a method and wait for its result",
		Long: `Call a method and wait for its result. The exit code is 7 if the call does not
complete successfully. The call continues if the command times out.`,
		Example: "  pawl entity call Account a-1 withdraw --input '{\"cents\":5}' --key payout-7", Args: cli.WantArgs(3, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := f.request(cmd, args[0]+"."+args[2])
			if err != nil {
				return err
			}
			if req.Input, err = withEntityKey(req.Input, args[1]); err != nil {
				return err
			}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error { return start(ctx, g, cmd, c, req, f) })
		},
	}
	c.Flags().StringVarP(&f.input, "input", "i", "{}", "arguments of the method: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&f.key, "key", "", "execution key of the call; a repeated call returns the first result")
	c.Flags().BoolVar(&f.wait, "wait", true, "wait for the result, up to --timeout; --wait=false prints only the execution id")
	c.Flags().StringArrayVar(&f.requestContext, "request-context", nil, "entry of the request context, as KEY=VALUE; repeatable")
	c.Flags().StringVar(&f.requestID, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

// withEntityKey adds the key of an entity to the arguments of a method.
func withEntityKey(input, key string) (string, error) {
	object := []byte(strings.TrimSpace(input))
	if expr.KindOf(object) != expr.Map {
		return "", cli.Usagef(`input: must be a JSON object; write any other value as {"result": VALUE}`)
	}
	if _, ok := expr.Get(object, def.EntityKeyField); ok {
		return "", cli.Usagef("input: must not contain %s, because the argument KEY sets it", def.EntityKeyField)
	}
	if key == "" || len(key) > fsm.MaxName {
		return "", cli.Usagef("KEY: must have 1 to %d bytes", fsm.MaxName)
	}
	return string(expr.SetKey(object, def.EntityKeyField, expr.AppendString(nil, key))), nil
}

func newEntityGet(g *cli.Globals) *cobra.Command {
	c := &cobra.Command{
		Use: "get TYPE KEY", Short: "Show the state of an entity and its open calls",
		Example: "  pawl entity get Account a-1", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Entities().Get(ctx, &apiv1.GetEntityRequest{Type: args[0], Key: args[1]})
				if err != nil {
					return err
				}
				if g.Answer = res; g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				printEntity(cmd, res.Entity)
				return nil
			})
		},
	}
	c.Flags().Bool("full", false, fullUsage)
	return c
}

func printEntity(cmd *cobra.Command, e *apiv1.Entity) {
	var waiting []string
	for _, call := range e.Waiting {
		waiting = append(waiting, entityCallText(call))
	}
	if more := int(e.WaitingCount) - len(waiting); more > 0 {
		waiting = append(waiting, fmt.Sprintf("and %d more", more))
	}
	cli.PrintFields(cmd.OutOrStdout(), [][2]string{
		{"type", e.Type}, {"key", e.Key}, {"revision", fmt.Sprint(e.Revision)}, {"updated", cli.TimeText(e.Updated)},
		{"state", cmp.Or(shownPayload(cmd, e.State), "none is stored, so a call begins with the defaults")},
		{"running", entityCallText(e.Running)}, {"waiting", strings.Join(waiting, "\n")},
	})
}

func entityCallText(call *apiv1.EntityCall) string {
	if call == nil {
		return ""
	}
	return call.ExecutionId + "  " + cli.TimeText(call.Created) + "  " + call.Method
}

func newEntityList(g *cli.Globals) *cobra.Command {
	req := &apiv1.ListEntitiesRequest{}
	c := &cobra.Command{
		Use: "list [TYPE]", Short: "List the entity types, or the entities of one type", Aliases: []string{"ls"},
		Example: "  pawl entity list\n  pawl entity list Account --prefix a-", Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				req.Type = args[0]
				return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error { return listEntities(ctx, g, cmd, c, req) })
			}
			if req.Prefix != "" || req.Cursor != "" || cmd.Flag("limit").Changed {
				return cli.Usagef("TYPE: is required with --prefix, --cursor and --limit")
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error { return listEntityTypes(ctx, g, cmd, c) })
		},
	}
	c.Flags().StringVar(&req.Prefix, "prefix", "", "list only the keys with this prefix")
	c.Flags().StringVar(&req.Cursor, "cursor", "", "continue a list at the cursor from its previous page")
	c.Flags().Int32Var(&req.Limit, "limit", 100, "maximum number of entities, up to 1000")
	return c
}

func listEntityTypes(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client) error {
	res, err := c.Entities().Types(ctx, &apiv1.ListEntityTypesRequest{})
	if err != nil {
		return err
	}
	if g.Answer = res; g.JSON() {
		return cli.PrintJSON(cmd, res)
	}
	rows := [][]string{{"TYPE", "ENTITIES", "METHODS"}}
	for _, t := range res.Types {
		rows = append(rows, []string{t.Name, fmt.Sprint(t.Count), strings.Join(t.Methods, ", ")})
	}
	return cli.PrintFitted(cmd.OutOrStdout(), rows)
}

func listEntities(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.ListEntitiesRequest) error {
	res, err := c.Entities().List(ctx, req)
	if err != nil {
		return err
	}
	if g.Answer = res; g.JSON() {
		return cli.PrintJSON(cmd, res)
	}
	rows := [][]string{{"KEY", "REVISION", "UPDATED", "RUNNING", "WAITING", "STATE"}}
	for _, e := range res.Entities {
		rows = append(rows, []string{e.Key, fmt.Sprint(e.Revision), cli.TimeText(e.Updated), e.Running.GetMethod(), fmt.Sprint(e.WaitingCount), cli.OneLine(e.State)})
	}
	err = cli.PrintFitted(cmd.OutOrStdout(), rows, "REVISION", "UPDATED")
	if res.Next != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "more entities follow; continue with --cursor="+cli.Visible(cli.ShellWord(res.Next)))
	}
	return err
}

// EntityTypeOffers completes the argument TYPE.
func EntityTypeOffers(ctx context.Context, c *pawl.Client, _ *cli.CompletionRequest) []string {
	res, _ := c.Entities().Types(ctx, &apiv1.ListEntityTypesRequest{})
	return cli.Distinct(res.GetTypes(), (*apiv1.EntityType).GetName)
}

// EntityKeyOffers completes the argument KEY, which follows TYPE.
func EntityKeyOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	res, _ := c.Entities().List(ctx, &apiv1.ListEntitiesRequest{Type: q.Args[0], Prefix: q.Prefix})
	return cli.Distinct(res.GetEntities(), (*apiv1.Entity).GetKey)
}

// EntityMethodOffers completes the argument METHOD, which follows TYPE.
func EntityMethodOffers(ctx context.Context, c *pawl.Client, q *cli.CompletionRequest) []string {
	methods, _ := entityMethods(ctx, c, q.Args[0])
	return methods
}

func entityMethods(ctx context.Context, c *pawl.Client, entityType string) ([]string, error) {
	res, err := c.Entities().Types(ctx, &apiv1.ListEntityTypesRequest{})
	for _, t := range res.GetTypes() {
		if t.Name == entityType {
			return t.Methods, nil
		}
	}
	return nil, err
}

// calledEntity returns the type and the key of the entity that an execution calls, or "".
func calledEntity(e *apiv1.Execution) string {
	if e.EntityKey == "" {
		return e.Entity
	}
	return e.Entity + " " + cli.ShellWord(e.EntityKey)
}
