package registry

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewSchema returns the command "pawl schema".
func NewSchema(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("schema", "Manage the schemas that validate payloads", "  pawl schema put order.json\n  pawl schema check order input.json", nil,
		newSchemaPut(g), newSchemaGet(g), newSchemaList(g), newSchemaDelete(g), newSchemaCheck(g))
}

// versionFlag adds the flag that chooses a version.
func versionFlag(c *cobra.Command, version *int32, absent string) {
	c.Flags().Int32Var(version, "version", 0, "schema version; 0 means "+absent)
}

func newSchemaPut(g *cli.Globals) *cobra.Command {
	var newVersion bool
	c := &cobra.Command{
		Use: "put FILE", Short: "Register a schema from a JSON or YAML file",
		Example: "  pawl schema put order.json --new-version", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := cli.ReadDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutSchemaRequest{Source: source, NewVersion: newVersion}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schemas().Put(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, fmt.Sprintf("%s version %d registered", res.Name, res.Version))
			})
		},
	}
	c.Flags().BoolVar(&newVersion, "new-version", false, "register the schema as the next version, ignoring the version in FILE")
	return cli.WithDryRun(c)
}

func newSchemaGet(g *cli.Globals) *cobra.Command {
	var version int32
	c := &cobra.Command{
		Use: "get NAME", Short: "Show a schema as it was registered", Example: "  pawl schema get order --version 1", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schemas().Get(ctx, &apiv1.GetSchemaRequest{Name: args[0], Version: version})
				if err != nil {
					return err
				}
				return cli.PrintSource(g, cmd, res, res.Schema.Source)
			})
		},
	}
	versionFlag(c, &version, "the latest")
	return c
}

func newSchemaList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the versions of all schemas", Aliases: []string{"ls"}, Example: "  pawl schema list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schemas().List(ctx, &apiv1.ListSchemasRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "VERSION", "TYPE", "UPDATED")
				for _, x := range res.Schemas {
					t.Row(x.Name, strconv.Itoa(int(x.Version)), x.Type, cli.TimeText(x.Updated))
				}
				return t.Flush()
			})
		},
	}
}

func newSchemaDelete(g *cli.Globals) *cobra.Command {
	var version int32
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a schema", Example: "  pawl schema delete order --version 1", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteSchemaRequest{Name: args[0], Version: version}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schemas().Delete(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	}
	versionFlag(c, &version, "all")
	return cli.WithDryRun(c)
}

func newSchemaCheck(g *cli.Globals) *cobra.Command {
	var version int32
	c := &cobra.Command{
		Use: "check NAME FILE", Short: "Validate a document against a schema",
		Example: "  pawl schema check order input.json", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			doc, err := cli.ReadDocument(cmd, args[1])
			if err != nil {
				return err
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Schemas().Check(ctx, &apiv1.CheckSchemaRequest{Name: args[0], Version: version, Document: doc})
				if err != nil {
					return err
				}
				if len(res.Problems) == 0 {
					return cli.PrintResult(g, cmd, res, args[1]+" matches")
				}
				bad := &cli.FindingsError{Summary: args[1] + " does not match", Code: cli.ExitRefused}
				for _, p := range res.Problems {
					bad.Findings = append(bad.Findings, cli.Finding{Path: p.Path, Message: p.Message})
				}
				return bad
			})
		},
	}
	versionFlag(c, &version, "the latest")
	return c
}
