package security

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	onlyUsage   = "restrict the role to the queues, definitions or events that match this pattern; repeatable"
	subjectHelp = `A subject is account:NAME, user:PROVIDER/SUB, group:PROVIDER/NAME or cert:NAME.
A name without a prefix is an account. The role applies only in the selected
namespace. Write account:NAMESPACE/NAME for an account of another namespace.`
)

// NewGrant returns the command "pawl grant".
func NewGrant(g *cli.Globals) *cobra.Command {
	var patterns []string
	c := &cobra.Command{
		Use: "grant ROLE SUBJECT", Short: "Grant a role to a subject",
		Long:    "Grant a role to a subject. If the subject already has the role, the command\nreplaces its patterns; without --only, the role then applies to all names.\n\n" + subjectHelp,
		Example: "  pawl grant developer group:sso/payments\n  pawl grant developer group:sso/billing --namespace billing\n  pawl grant worker mailer --only 'email*' --only sms\n  pawl grant list",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !cmd.Flags().Changed("only") {
				return cli.ShowCommands(cmd, args)
			}
			if err := cli.WantArgs(2, 2)(cmd, args); err != nil {
				return err
			}
			b := &apiv1.Binding{Role: args[0], Subject: fullSubject(args[1]), Patterns: patterns}
			req := &apiv1.PutBindingRequest{Binding: b}
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().PutBinding(ctx, req)
				if err != nil {
					return err
				}
				for _, w := range res.Warnings {
					cli.PrintNote(g, cmd, "warning: "+cli.InLine(w))
				}
				return accessChanged(g, cmd, res, cli.InLine(b.Subject)+" has the role "+bindingText(b.Role, b.Patterns)+cli.InNamespace(g.Namespace()))
			})
		},
	}
	c.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		source := cli.FixedOffers()
		switch cli.Placeholder(cmd, len(args)) {
		case "ROLE":
			source = cli.RegistryOffers("role")
		case "SUBJECT":
			source = cli.FromCluster(SubjectOffers)
		}
		return g.Completer(source)(cmd, args, prefix)
	}
	c.Flags().StringSliceVar(&patterns, "only", nil, onlyUsage)
	c.AddCommand(newGrantList(g))
	return cli.WithDryRun(c)
}

func newGrantList(g *cli.Globals) *cobra.Command {
	var subject string
	c := &cobra.Command{
		Use: "list", Short: "List the bindings of subjects to roles", Example: "  pawl grant list --subject group:sso/payments", Args: cli.NoArgs,
		Long: `List the bindings of subjects to roles. If you have the permission cluster.admin
and select no namespace, the list covers all namespaces. In JSON, the bindings
outside the namespace default are in otherBindings.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{Subject: fullSubject(subject), AllNamespaces: g.Namespace() == ""})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				if res.Incomplete || subject != "" && g.Namespace() != "" {
					cli.PrintNote(g, cmd, "note: this list covers only the namespace "+cmp.Or(g.Namespace(), c.ReportedNamespace()))
				}
				return cli.PrintFitted(cmd.OutOrStdout(), bindingRows(res))
			})
		},
	}
	c.Flags().StringVar(&subject, "subject", "", "list only the bindings of this subject")
	return c
}

// bindingRows returns the table of "pawl grant list". It has the column NAMESPACE only if another namespace has a binding.
func bindingRows(res *apiv1.ListBindingsResponse) [][]string {
	rows := [][]string{{"SUBJECT", "ROLE", "NAMESPACE", "ONLY"}}
	for _, b := range slices.Concat(res.Bindings, res.OtherBindings) {
		rows = append(rows, []string{b.Subject, b.Role, b.Namespace, strings.Join(b.Patterns, ", ")})
	}
	if len(res.OtherBindings) == 0 {
		for i := range rows {
			rows[i] = slices.Delete(rows[i], 2, 3)
		}
	}
	return rows
}

// clusterBindings returns the bindings of all namespaces that the caller may see.
func clusterBindings(ctx context.Context, c *pawl.Client) ([]*apiv1.Binding, error) {
	res, err := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{AllNamespaces: true})
	return slices.Concat(res.GetBindings(), res.GetOtherBindings()), err
}

// NewUngrant returns the command "pawl ungrant".
func NewUngrant(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "ungrant ROLE SUBJECT", Short: "Remove a role from a subject", Long: "Remove a role from a subject.\n\n" + subjectHelp,
		Example: "  pawl ungrant developer group:sso/payments", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteBindingRequest{Role: args[0], Subject: fullSubject(args[1])}
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().DeleteBinding(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, cli.InLine(req.Subject+" no longer has the role "+req.Role)+cli.InNamespace(g.Namespace()))
			})
		},
	})
}

// fullSubject expands the name of an account to its subject. It returns other texts unchanged.
func fullSubject(text string) string {
	if text == "" || strings.Contains(text, ":") {
		return text
	}
	return string(access.AccountSubject(text))
}

// bindingText describes a role or a permission with the patterns that restrict it.
func bindingText(name string, patterns []string) string {
	if len(patterns) > 0 {
		name += " for " + strings.Join(patterns, ", ")
	}
	return cli.InLine(name)
}

func bindingTexts(bindings []*apiv1.Binding) (texts []string) {
	for _, b := range bindings {
		texts = append(texts, bindingText(b.Role, b.Patterns))
	}
	return texts
}

// SubjectOffers returns all accounts, and the other subjects that have a role.
func SubjectOffers(ctx context.Context, c *pawl.Client, _ *cli.CompletionRequest) []string {
	res, _ := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{})
	subjects := cli.Distinct(res.GetBindings(), (*apiv1.Binding).GetSubject)
	accounts, _ := cli.RegisteredNames(ctx, c, "account")
	for _, name := range accounts {
		subjects = append(subjects, fullSubject(name))
	}
	slices.Sort(subjects)
	return slices.Compact(subjects)
}
