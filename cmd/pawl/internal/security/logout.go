package security

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewLogout returns the command "pawl logout".
func NewLogout(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "logout", Short: "Delete the token of the current context, and revoke its login", Example: "  pawl logout\n  pawl logout --context prod", Args: cli.NoArgs,
		Long: `Delete the token from the current context. A token that "pawl login" has created
is also revoked. Other tokens stay valid, because a program may use them.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return runLogout(g, cmd) },
	})
}

func runLogout(g *cli.Globals, cmd *cobra.Command) error {
	d, err := cli.DestinationOf(cmd)
	switch {
	case err != nil:
		return err
	case d.Context == "":
		return cli.Usagef("context: %s selects an address without a saved login; pass --context", d.From)
	case d.Saved.Token == "":
		return cli.PrintResult(g, cmd, map[string]any{"context": d.Context, "revoked": false}, "context "+d.Context+" is not logged in")
	case cli.IsDryRun(cmd):
		return cli.PrintDryRun(g, cmd, "delete the token of context "+d.Context)
	}
	revoked, err := revokeLogin(g.WithContext(d.Saved), cmd)
	line := "logged out of context " + d.Context
	switch {
	case errors.Is(err, pawl.ErrUnauthenticated): // the token has expired or is already revoked
	case err != nil:
		// The token is deleted regardless, so that a person can always remove it from a machine.
		credential, _ := access.ParseToken(d.Saved.Token)
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: token %s may still be valid, because it could not be revoked: %s\n", credential.ID, cli.DescribeError(err).Error)
	case !revoked:
		line += `; the token stays valid, because "pawl login" did not create it`
	}
	d.Saved.Token = ""
	if err := saveContext(d.Context, d.Saved, false); err != nil {
		return err
	}
	return cli.PrintResult(g, cmd, map[string]any{"context": d.Context, "revoked": revoked}, line)
}

// revokeLogin revokes the token of g if a login has created it.
func revokeLogin(g *cli.Globals, cmd *cobra.Command) (revoked bool, err error) {
	if _, issued := access.ParseToken(g.Credentials.Token); !issued {
		return false, nil
	}
	err = g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		who, err := c.Access().WhoAmI(ctx, &apiv1.WhoAmIRequest{})
		if err != nil {
			return err
		}
		switch subject := access.Subject(who.Subject); {
		case subject.Kind() == access.KindUser:
			_, err = c.Access().Logout(ctx, &apiv1.LogoutRequest{})
			revoked = err == nil
		case subject == access.AccountSubject(AdminAccount):
			var res *apiv1.ListTokensResponse
			res, err = c.Access().ListTokens(ctx, &apiv1.ListTokensRequest{Subject: who.Subject})
			if slices.ContainsFunc(res.GetTokens(), func(t *apiv1.Token) bool { return t.Id == who.TokenId && isAdminLogin(t) }) {
				_, err = c.Access().RevokeToken(ctx, &apiv1.RevokeTokenRequest{Id: who.TokenId})
				revoked = err == nil
			}
		}
		return err
	})
	return revoked, err
}
