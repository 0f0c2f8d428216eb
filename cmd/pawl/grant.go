package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	onlyUsage   = "restrict the role to the queues, definitions or events that match this pattern; repeatable"
	subjectHelp = `A subject is account:NAME, user:PROVIDER/SUB, group:PROVIDER/NAME or cert:NAME.
A name without a prefix is an account.`
)

func newGrant(g *globals) *cobra.Command {
	var patterns []string
	c := &cobra.Command{
		Use: "grant ROLE SUBJECT", Short: "Grant a role to a subject",
		Long:    "Grant a role to a subject. If the subject already has the role, the command\nreplaces its patterns; without --only, the role then applies to all names.\n\n" + subjectHelp,
		Example: "  pawl grant developer group:sso/payments\n  pawl grant worker mailer --only 'email*' --only sms\n  pawl grant list",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !cmd.Flags().Changed("only") {
				return showCommands(cmd, args)
			}
			if err := wantArgs(2, 2)(cmd, args); err != nil {
				return err
			}
			b := &apiv1.Binding{Role: args[0], Subject: fullSubject(args[1]), Patterns: patterns}
			req := &apiv1.PutBindingRequest{Binding: b}
			return g.change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().PutBinding(ctx, req)
				if err != nil {
					return err
				}
				for _, w := range res.Warnings {
					explain(g, cmd, "warning: "+inLine(w))
				}
				return accessChanged(g, cmd, res, inLine(b.Subject)+" has the role "+bindingText(b.Role, b.Patterns))
			})
		},
	}
	c.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		source := fixedOffers()
		switch placeholder(cmd, len(args)) {
		case "ROLE":
			source = registryOffers("role")
		case "SUBJECT":
			source = fromCluster(subjectOffers)
		}
		return g.completer(source)(cmd, args, prefix)
	}
	c.Flags().StringSliceVar(&patterns, "only", nil, onlyUsage)
	c.AddCommand(newGrantList(g))
	return withDryRun(c)
}

func newGrantList(g *globals) *cobra.Command {
	var subject string
	c := &cobra.Command{
		Use: "list", Short: "List the bindings of subjects to roles", Example: "  pawl grant list --subject group:sso/payments", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{Subject: fullSubject(subject)})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				rows := [][]string{{"SUBJECT", "ROLE", "ONLY"}}
				for _, b := range res.Bindings {
					rows = append(rows, []string{b.Subject, b.Role, strings.Join(b.Patterns, ", ")})
				}
				return printFitted(cmd.OutOrStdout(), rows)
			})
		},
	}
	c.Flags().StringVar(&subject, "subject", "", "list only the bindings of this subject")
	return c
}

func newUngrant(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "ungrant ROLE SUBJECT", Short: "Remove a role from a subject", Long: "Remove a role from a subject.\n\n" + subjectHelp,
		Example: "  pawl ungrant developer group:sso/payments", Args: wantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteBindingRequest{Role: args[0], Subject: fullSubject(args[1])}
			return g.change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().DeleteBinding(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, inLine(req.Subject+" no longer has the role "+req.Role))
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
	return inLine(name)
}

func bindingTexts(bindings []*apiv1.Binding) (texts []string) {
	for _, b := range bindings {
		texts = append(texts, bindingText(b.Role, b.Patterns))
	}
	return texts
}

// subjectOffers returns all accounts, and the other subjects that have a role.
func subjectOffers(ctx context.Context, c *pawl.Client, _ *completing) []string {
	res, _ := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{})
	subjects := distinct(res.GetBindings(), (*apiv1.Binding).GetSubject)
	accounts, _ := registeredNames(ctx, c, "account")
	for _, name := range accounts {
		subjects = append(subjects, fullSubject(name))
	}
	slices.Sort(subjects)
	return slices.Compact(subjects)
}
