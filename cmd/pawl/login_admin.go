package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/syncx"
)

const (
	// adminAccount is the account that "pawl login --keys" creates.
	adminAccount = "admin"
	// adminTokenLabel starts the description of its tokens, so that "pawl logout" can recognise them.
	adminTokenLabel = "pawl login --keys"
	// keyPollInterval is the wait between checks whether a new cluster requires its key yet.
	keyPollInterval = 50 * time.Millisecond
)

// issueLoginToken creates or repairs the admin account, and returns a new token for it. The client must
// have a root token. notify receives messages for the person.
func issueLoginToken(ctx context.Context, c *pawl.Client, notify func(string)) (string, error) {
	if err := awaitRequiredKey(ctx, c); err != nil {
		return "", err
	}
	account, err := findAccount(ctx, c, adminAccount)
	if err != nil && !errors.Is(err, pawl.ErrNotFound) {
		return "", err
	}
	isAdmin := slices.ContainsFunc(account.GetBindings(), func(b *apiv1.Binding) bool { return b.Role == access.RoleAdmin })
	if !isAdmin || account.GetDisabled() {
		err = repairAdminAccount(ctx, c, account, notify)
	} else if account.TokenCount >= fsm.MaxTokensPerSubject {
		err = revokeOldestAdminToken(ctx, c, notify)
	}
	if err != nil {
		return "", err
	}
	host, _ := os.Hostname() // the description is only a label
	res, err := c.Access().IssueToken(ctx, &apiv1.IssueTokenRequest{Account: adminAccount, Description: adminTokenLabel + " on " + host})
	return res.GetSecret(), err
}

// awaitRequiredKey waits for the entry that enables access control. The leader of a new cluster appends it
// shortly after its election.
func awaitRequiredKey(ctx context.Context, c *pawl.Client) error {
	for responded := false; ; responded = true {
		res, err := c.Access().GetLoginOptions(ctx, &apiv1.GetLoginOptionsRequest{})
		switch {
		case res.GetKeyRequired():
			return nil
		case err != nil && (!responded || ctx.Err() == nil):
			return err
		case ctx.Err() != nil:
			return refusalf("conflict", `the cluster does not require its key yet; upgrade every node and start it with --keys, then check "pawl cluster status"`)
		}
		syncx.Sleep(ctx, keyPollInterval)
	}
}

// repairAdminAccount enables the account and grants it the admin role. It first revokes the old tokens,
// because the account may have been locked after one of them leaked. The account is nil if it does not exist.
func repairAdminAccount(ctx context.Context, c *pawl.Client, account *apiv1.Account, notify func(string)) error {
	if n := int(account.GetTokenCount()); n > 0 {
		if _, err := c.Access().RevokeToken(ctx, &apiv1.RevokeTokenRequest{Subject: string(access.AccountSubject(adminAccount))}); err != nil {
			return err
		}
		notify("account " + adminAccount + " was disabled or lacked the admin role; revoked its " + count(n, "old token"))
	}
	req := &apiv1.PutAccountRequest{Name: adminAccount, Description: "Created by " + adminTokenLabel, Roles: []string{access.RoleAdmin}}
	if account != nil {
		req.Description = account.Description
	}
	_, err := c.Access().PutAccount(ctx, req)
	return err
}

// revokeOldestAdminToken frees capacity for a new token. It prefers a token of an earlier login.
func revokeOldestAdminToken(ctx context.Context, c *pawl.Client, notify func(string)) error {
	res, err := c.Access().ListTokens(ctx, &apiv1.ListTokensRequest{Subject: string(access.AccountSubject(adminAccount))})
	if err != nil || len(res.Tokens) == 0 {
		return err
	}
	slices.Reverse(res.Tokens)
	oldest := res.Tokens[max(0, slices.IndexFunc(res.Tokens, isAdminLogin))]
	if _, err := c.Access().RevokeToken(ctx, &apiv1.RevokeTokenRequest{Id: oldest.Id}); err != nil {
		return err
	}
	notify("account " + adminAccount + " had the maximum number of tokens; revoked token " + oldest.Id)
	return nil
}

func isAdminLogin(t *apiv1.Token) bool {
	return t.CreatedBy == string(access.Root) && strings.HasPrefix(t.Description, adminTokenLabel)
}
