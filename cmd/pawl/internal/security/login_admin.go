package security

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// AdminAccount is the account that "pawl login --keys" creates.
	AdminAccount = "admin"
	// adminTokenLabel starts the description of its tokens, so that "pawl logout" can recognise them.
	adminTokenLabel = "pawl login --keys"
	// keyPollInterval is the wait between checks whether a new cluster requires its key yet.
	keyPollInterval = 50 * time.Millisecond
)

// Administrator is an account with the role admin that a command maintains with a root token.
type Administrator struct {
	Name   string
	Label  string       // the command, for the descriptions of the account and its tokens
	notify func(string) // receives messages for the person; may be nil
}

func (a Administrator) report(message string) {
	if a.notify != nil {
		a.notify("account " + a.Name + " " + message)
	}
}

// IssueToken creates or repairs the account, and returns a new token for it. The client must have a root token.
func (a Administrator) IssueToken(ctx context.Context, c *pawl.Client) (*apiv1.IssueTokenResponse, error) {
	if _, err := AwaitRequiredKey(ctx, c); err != nil {
		return nil, err
	}
	account, err := findAccount(ctx, c, a.Name)
	if err != nil && !errors.Is(err, pawl.ErrNotFound) {
		return nil, err
	}
	isAdmin := slices.ContainsFunc(account.GetBindings(), func(b *apiv1.Binding) bool { return b.Role == access.RoleAdmin })
	if !isAdmin || account.GetDisabled() {
		err = a.repair(ctx, c, account)
	} else if account.TokenCount >= fsm.MaxTokensPerSubject {
		err = a.revokeOldestToken(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // the description is only a label
	return c.Access().IssueToken(ctx, &apiv1.IssueTokenRequest{Account: a.Name, Description: a.Label + " on " + host})
}

// AwaitRequiredKey waits for the entry that enables access control. The leader of a new cluster appends it
// shortly after its election. The result is the access mode at that time.
func AwaitRequiredKey(ctx context.Context, c *pawl.Client) (mode apiv1.AccessMode, err error) {
	for responded := false; ; responded = true {
		res, err := c.Access().GetLoginOptions(ctx, &apiv1.GetLoginOptionsRequest{})
		switch {
		case res.GetKeyRequired():
			return res.Mode, nil
		case err != nil && (!responded || ctx.Err() == nil):
			return mode, err
		case ctx.Err() != nil:
			return mode, cli.Refusalf("conflict", `the cluster does not require its key yet; upgrade every node and start it with --keys, then check "pawl cluster status"`)
		}
		syncx.Sleep(ctx, keyPollInterval)
	}
}

// repair enables the account and grants it the admin role. It first revokes the old tokens,
// because the account may have been locked after one of them leaked. The account is nil if it does not exist.
func (a Administrator) repair(ctx context.Context, c *pawl.Client, account *apiv1.Account) error {
	if n := int(account.GetTokenCount()); n > 0 {
		if _, err := c.Access().RevokeToken(ctx, &apiv1.RevokeTokenRequest{Subject: string(access.AccountSubject(a.Name))}); err != nil {
			return err
		}
		a.report("was disabled or lacked the admin role; revoked its " + cli.Count(n, "old token"))
	}
	req := &apiv1.PutAccountRequest{Name: a.Name, Description: "Created by " + a.Label, Roles: []string{access.RoleAdmin}}
	if account != nil {
		req.Description = account.Description
	}
	_, err := c.Access().PutAccount(ctx, req)
	return err
}

// revokeOldestToken frees capacity for a new token. It prefers a token of an earlier login.
func (a Administrator) revokeOldestToken(ctx context.Context, c *pawl.Client) error {
	res, err := c.Access().ListTokens(ctx, &apiv1.ListTokensRequest{Subject: string(access.AccountSubject(a.Name))})
	if err != nil || len(res.Tokens) == 0 {
		return err
	}
	slices.Reverse(res.Tokens)
	oldest := res.Tokens[max(0, slices.IndexFunc(res.Tokens, isAdminLogin))]
	if _, err := c.Access().RevokeToken(ctx, &apiv1.RevokeTokenRequest{Id: oldest.Id}); err != nil {
		return err
	}
	a.report("had the maximum number of tokens; revoked token " + oldest.Id)
	return nil
}

func isAdminLogin(t *apiv1.Token) bool {
	return t.CreatedBy == string(access.Root) && strings.HasPrefix(t.Description, adminTokenLabel)
}
