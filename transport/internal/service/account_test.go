package service

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/access"
)

func TestOnlyLongLivedTokensWarnBeforeTheyExpire(t *testing.T) {
	const day, now = int64(24 * 3_600_000), int64(1_700_000_000_000)
	token := func(id access.TokenID, subject access.Subject, age, left int64) access.Token {
		return access.Token{Credential: access.Credential{ID: id}, Subject: subject, Created: now - age, Expires: now + left}
	}
	contents := access.Contents{Accounts: []access.Account{{Name: "off", Disabled: true}}, Tokens: []access.Token{
		token(1, "account:a", day, 30*day), token(2, "account:a", 364*day, day),
		token(3, "account:a", day, 31*day), token(4, "account:a", 9*day, -1), token(5, "account:a", day/2, day/2),
		token(6, "user:sso/ann", 9*day, day), token(7, "account:off", 9*day, day), token(8, "account:a", 9*day, -now),
	}}
	want := []string{"token 0000000000000002 of account:a expires at 2023-11-15T22:13:20Z", "token 0000000000000001 of account:a expires at 2023-12-14T22:13:20Z"}
	if got := expiryWarnings(now, access.NewRules(contents)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for id := range access.TokenID(48) {
		contents.Tokens = append(contents.Tokens, token(9+id, "account:a", 9*day, day))
	}
	if got := expiryWarnings(now, access.NewRules(contents)); len(got) != maxExpiryWarnings+1 || !strings.Contains(got[maxExpiryWarnings], "50") {
		t.Errorf("got %q, want %d tokens and their total of 50", got, maxExpiryWarnings)
	}
}
