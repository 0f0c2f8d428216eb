package security

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewAccount returns the command "pawl account".
func NewAccount(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("account", "Manage the accounts of workers and other programs", "  pawl account create mailer --role worker --only 'email*'", nil,
		newAccountCreate(g), newAccountList(g), newAccountGet(g),
		newAccountSwitch(g, "disable", "Refuse all tokens of an account without deleting them"),
		newAccountSwitch(g, "enable", "Accept the tokens of a disabled account again"), newAccountDelete(g))
}

func newAccountCreate(g *cli.Globals) *cobra.Command {
	req := &apiv1.PutAccountRequest{CreateOnly: true}
	var ttl string
	var noToken bool
	c := &cobra.Command{
		Use: "create NAME", Short: "Create an account with roles and a first token", Args: cli.WantArgs(1, 1),
		Long:    "Create an account, grant it roles, and issue its first token.\n\n" + tokenOutputHelp,
		Example: "  pawl account create mailer --role worker --only 'email*' > mailer.env\n  pawl account create ci --role developer --ttl 90d",
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Name = args[0]
			if noToken && cmd.Flags().Changed("ttl") {
				return cli.Usagef("ttl: cannot be combined with --no-token")
			}
			issue, err := tokenRequest(req.Name, ttl)
			if err != nil {
				return err
			}
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().PutAccount(ctx, req)
				if err != nil {
					return err
				}
				created := "created account " + req.Name + " with " + rolesText(req.Roles, req.Patterns) + cli.InNamespace(g.Namespace())
				if noToken {
					return cli.PrintResult(g, cmd, res, created)
				}
				cli.PrintNote(g, cmd, created)
				if err := issueToken(ctx, g, cmd, c, issue); err != nil {
					return fmt.Errorf("the account exists, but needs a token from \"pawl token create %s\": %w", req.Name, err)
				}
				return nil
			})
		},
	}
	c.Flags().StringSliceVar(&req.Roles, "role", nil, "role to grant; repeatable")
	c.Flags().StringSliceVar(&req.Patterns, "only", nil, onlyUsage)
	c.Flags().StringVar(&req.Description, "description", "", "free text that describes the account")
	c.Flags().StringVar(&ttl, "ttl", defaultTTL, ttlUsage)
	c.Flags().BoolVar(&noToken, "no-token", false, "do not issue a token")
	return cli.WithDryRun(c)
}

// rolesText describes the roles of a new account.
func rolesText(roles, patterns []string) string {
	switch len(roles) {
	case 0:
		return "no role"
	case 1:
		return "the role " + bindingText(roles[0], patterns)
	}
	return "the roles " + bindingText(strings.Join(roles, ", "), patterns)
}

func newAccountList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List accounts and their roles", Aliases: []string{"ls"}, Example: "  pawl account list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().ListAccounts(ctx, &apiv1.ListAccountsRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				rows := [][]string{{"NAME", "STATUS", "TOKENS", "ROLES"}}
				for _, a := range res.Accounts {
					rows = append(rows, []string{a.Name, accountStatus(a), strconv.Itoa(int(a.TokenCount)), strings.Join(bindingTexts(a.Bindings), "; ")})
				}
				return cli.PrintFitted(cmd.OutOrStdout(), rows)
			})
		},
	}
}

func accountStatus(a *apiv1.Account) string {
	if a.Disabled {
		return "disabled"
	}
	return "enabled"
}

func newAccountGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show an account", Example: "  pawl account get mailer", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				a, err := findAccount(ctx, c, args[0])
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, a)
				}
				res, err := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{Subject: fullSubject(a.Name), AllNamespaces: true})
				if err != nil {
					return err
				}
				roles := bindingTexts(a.Bindings)
				for _, b := range res.OtherBindings {
					roles = append(roles, bindingText(b.Role, b.Patterns)+cli.InNamespace(b.Namespace))
				}
				cli.PrintFields(cmd.OutOrStdout(), [][2]string{
					{"subject", string(access.AccountSubject(a.Name))}, {"description", cli.InLine(a.Description)}, {"status", accountStatus(a)},
					{"roles", strings.Join(roles, "\n")}, {"tokens", strconv.Itoa(int(a.TokenCount))},
					{"created", cli.TimeText(a.Created) + " by " + cli.InLine(a.CreatedBy)}, {"updated", cli.TimeText(a.Updated)},
				})
				return nil
			})
		},
	}
}

func findAccount(ctx context.Context, c *pawl.Client, name string) (*apiv1.Account, error) {
	res, err := c.Access().ListAccounts(ctx, &apiv1.ListAccountsRequest{})
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(res.Accounts, func(a *apiv1.Account) bool { return a.Name == name }); i >= 0 {
		return res.Accounts[i], nil
	}
	return nil, cli.Refusalf("not_found", "account %q not found", name)
}

// newAccountSwitch returns the command disable or enable.
func newAccountSwitch(g *cli.Globals, name, short string) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: name + " NAME", Short: short, Example: "  pawl account " + name + " mailer", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				a, err := findAccount(ctx, c, args[0])
				if err != nil {
					return err
				}
				effect := " account " + a.Name + ", which has " + cli.Count(int(a.TokenCount), "token")
				if cli.IsDryRun(cmd) {
					return cli.PrintDryRun(g, cmd, name+effect)
				}
				res, err := c.Access().PutAccount(ctx, &apiv1.PutAccountRequest{Name: a.Name, Description: a.Description, Disabled: name == "disable", UpdateOnly: true})
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, name+"d"+effect)
			})
		},
	})
}

func newAccountDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an account with its tokens and bindings", Example: "  pawl account delete mailer", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteAccountRequest{Name: args[0]}
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().DeleteAccount(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, "deleted")
			})
		},
	})
}
