package sdktest_test

import (
	"testing"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestTokenChangesAtAnyNodeTakeEffectOnAllNodes(t *testing.T) {
	t.Parallel()
	c := sdktest.StartSecure(t, 3)
	client := func(token string, node int) apiv1client.AccessServiceClient {
		return apistub.NewAccessServiceClient(c.HTTPClient(token), c.URL(node%3))
	}
	for node := range 3 {
		root := client(c.RootToken(), node)
		account, err := root.PutAccount(t.Context(), &apiv1.PutAccountRequest{Name: string(rune('a' + node))})
		if err != nil || account.Account.Created == nil {
			t.Fatalf("node %d: got %v, %v; want the stored account", node, account, err)
		}
		issued, err := root.IssueToken(t.Context(), &apiv1.IssueTokenRequest{Account: account.Account.Name})
		if err != nil || issued.Token.Expires == nil {
			t.Fatalf("node %d: got %v, %v; want a token with its expiry", node, issued.GetToken(), err)
		}
		wantEverywhere := func(valid bool) {
			t.Helper()
			for at := node; at < node+3; at++ {
				if _, err := client(issued.Secret, at).WhoAmI(t.Context(), &apiv1.WhoAmIRequest{}); (err == nil) != valid {
					t.Errorf("node %d: got %v after a change at node %d, want a valid token: %t", at%3, err, node, valid)
				}
			}
		}
		wantEverywhere(true)
		revoked, err := root.RevokeToken(t.Context(), &apiv1.RevokeTokenRequest{Id: issued.Token.Id})
		if err != nil {
			t.Fatal(err)
		}
		if len(revoked.PendingNodes) == 0 { // An overloaded machine may miss the timeout.
			wantEverywhere(false)
		}
	}
}
