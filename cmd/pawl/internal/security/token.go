package security

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	defaultTTL = "365d"
	ttlUsage   = "lifetime of the token, such as 12h, 90d or 2y, or never"

	tokenOutputHelp = `The token is shown only once. Standard output has three lines, in the format of
an environment file: PAWL_TOKEN for Pawl's clients, and CONDUCTOR_AUTH_KEY and
CONDUCTOR_AUTH_SECRET for Conductor's SDKs. Other text goes to standard error.`
)

// NewToken returns the command "pawl token".
func NewToken(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("token", "Issue, list and revoke access tokens", "  pawl token create mailer\n  pawl token revoke 3f9c", nil,
		newTokenCreate(g), newTokenList(g), newTokenRevoke(g))
}

func newTokenCreate(g *cli.Globals) *cobra.Command {
	var ttl, description string
	c := &cobra.Command{
		Use: "create ACCOUNT", Short: "Issue another token for an account", Example: "  pawl token create mailer --ttl 90d > mailer.env", Args: cli.WantArgs(1, 1),
		Long: "Issue a token for an account. The account's other tokens stay valid. For the\ntoken with which a node joins, see \"pawl cluster token\".\n\n" + tokenOutputHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			req, err := tokenRequest(strings.TrimPrefix(args[0], access.KindAccount+":"), ttl)
			if err != nil {
				return err
			}
			req.Description = description
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error { return issueToken(ctx, g, cmd, c, req) })
		},
	}
	c.Flags().StringVar(&ttl, "ttl", defaultTTL, ttlUsage)
	c.Flags().StringVar(&description, "description", "", "free text that describes the token")
	return cli.WithDryRun(c)
}

func tokenRequest(account, ttl string) (*apiv1.IssueTokenRequest, error) {
	if ttl == "never" {
		return &apiv1.IssueTokenRequest{Account: account, NoExpiry: true}, nil
	}
	seconds, err := cli.ParseAge(ttl)
	if err != nil || seconds == 0 || seconds > int64(fsm.MaxTokenLifetime/1000) {
		return nil, cli.Usagef("ttl: %q is not a lifetime; use a value such as 12h, 90d or 2y, at most 100y, or never", ttl)
	}
	return &apiv1.IssueTokenRequest{Account: account, TtlSeconds: seconds}, nil
}

// issueToken creates a token and prints it.
func issueToken(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.IssueTokenRequest) error {
	res, err := c.Access().IssueToken(ctx, req)
	if err != nil {
		return err
	}
	cli.PrintNote(g, cmd, "the token is shown only once; expiry: "+expiryText(res.Token))
	return cli.PrintResult(g, cmd, res, "PAWL_TOKEN="+res.Secret+"\nCONDUCTOR_AUTH_KEY="+res.Token.Id+"\nCONDUCTOR_AUTH_SECRET="+res.ConductorSecret)
}

func expiryText(t *apiv1.Token) string {
	if t.Expires == nil {
		return "never"
	}
	return cli.TimeText(t.Expires)
}

func newTokenList(g *cli.Globals) *cobra.Command {
	var subject string
	c := &cobra.Command{
		Use: "list", Short: "List tokens and logins, newest first", Aliases: []string{"ls"}, Example: "  pawl token list --subject account:mailer", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().ListTokens(ctx, &apiv1.ListTokensRequest{Subject: fullSubject(subject)})
				if err != nil {
					return err
				}
				cli.PrintWarning(cmd, res)
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				rows := [][]string{{"ID", "SUBJECT", "STATUS", "EXPIRES", "DESCRIPTION"}}
				for _, t := range res.Tokens {
					rows = append(rows, []string{t.Id, t.Subject, tokenStatus(t), expiryText(t), t.Description})
				}
				return cli.PrintFitted(cmd.OutOrStdout(), rows, "DESCRIPTION")
			})
		},
	}
	c.Flags().StringVar(&subject, "subject", "", "list only the tokens of this account or user")
	return c
}

func tokenStatus(t *apiv1.Token) string {
	switch {
	case t.Expired:
		return "expired"
	case t.Disabled:
		return "disabled"
	}
	return "valid"
}

func newTokenRevoke(g *cli.Globals) *cobra.Command {
	var subject string
	c := &cobra.Command{
		Use: "revoke [TOKEN]", Short: "Revoke one token, or all tokens of a subject", Args: cli.WantArgs(0, 1),
		Long: `Revoke a token. TOKEN is its id, a unique prefix of the id, or the whole token.
The cluster closes the streams and polls that use the token, and commits no
further write with it. The command waits up to 2 seconds for all nodes to apply
the change, and names the nodes that have not.`,
		Example: "  pawl token revoke 3f9c\n  pawl token revoke --subject user:sso/ann",
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 0) == (subject == "") {
				return cli.Usagef("give either a token id or --subject")
			}
			prefix := ""
			if len(args) == 1 {
				if id, _, whole := access.SplitToken(args[0]); whole {
					args[0] = id // hints repeat the arguments, and must not show the secret
				}
				prefix = args[0]
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				req, tokens, err := selectTokens(ctx, c, prefix, fullSubject(subject))
				if err != nil {
					return err
				}
				if cli.IsDryRun(cmd) {
					return cli.PrintDryRun(g, cmd, "revoke "+tokens)
				}
				res, err := c.Access().RevokeToken(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, "revoked "+tokens)
			})
		},
	}
	c.Flags().StringVar(&subject, "subject", "", "revoke all tokens of this account or user")
	return cli.WithDryRun(c)
}

// selectTokens returns the request that revokes the tokens of a subject or the token with an id prefix, and
// a description of these tokens.
func selectTokens(ctx context.Context, c *pawl.Client, prefix, subject string) (*apiv1.RevokeTokenRequest, string, error) {
	if subject == "" && (prefix == "" || len(prefix) > len(access.TokenID(1).String())) {
		return nil, "", cli.Usagef("token: a token id has 1 to 16 hexadecimal digits")
	}
	res, err := c.Access().ListTokens(ctx, &apiv1.ListTokensRequest{Subject: subject})
	if err != nil {
		return nil, "", err
	}
	var matches []*apiv1.Token
	for _, t := range res.Tokens {
		if strings.HasPrefix(t.Id, prefix) {
			matches = append(matches, t)
		}
	}
	switch {
	case len(matches) == 0 && subject != "":
		return nil, "", cli.Refusalf("not_found", "%s", cmp.Or(res.Warning, subject+" has no token"))
	case len(matches) == 0:
		return nil, "", cli.Refusalf("not_found", "no token id starts with %q", prefix)
	case subject != "":
		return &apiv1.RevokeTokenRequest{Subject: subject}, cli.Count(len(matches), "token") + " of " + cli.InLine(subject), nil
	case len(matches) > 1:
		return nil, "", cli.Usagef("token: %d ids start with %q; give more digits", len(matches), prefix)
	}
	return &apiv1.RevokeTokenRequest{Id: matches[0].Id}, fmt.Sprintf("token %s of %s", matches[0].Id, cli.InLine(matches[0].Subject)), nil
}
