package fleet

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Account holds the credentials of an ordinary account. Tests and benchmarks use one instead of the root
// token, which bypasses most checks.
type Account struct {
	// Token is empty for an open fleet.
	Token string
	// Options configure a client of the SDK for all nodes.
	Options []pawl.Option
	// HTTP sends requests to single nodes, like Fleet.HTTPClient.
	HTTP *http.Client

	fleet *Fleet
}

// NewAccount creates an account with a role and a token in a running fleet. For an open fleet, it returns
// an anonymous caller.
func (f *Fleet) NewAccount(ctx context.Context, name, role string, patterns ...string) (*Account, error) {
	a := &Account{Options: f.ClientOptions(), HTTP: f.http, fleet: f}
	if f.Keys == "" {
		return a, nil
	}
	root, err := pawl.Dial(ctx, f.ClientOptions()...)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if _, err := root.Access().PutAccount(ctx, &apiv1.PutAccountRequest{Name: name, Roles: []string{role}, Patterns: patterns}); err != nil {
		return nil, fmt.Errorf("create the account %s: %w", name, err)
	}
	issued, err := retry(ctx, unknownOutcome, func() (*apiv1.IssueTokenResponse, error) {
		return root.Access().IssueToken(ctx, &apiv1.IssueTokenRequest{Account: name})
	})
	if err != nil {
		return nil, fmt.Errorf("create a token for %s: %w", name, err)
	}
	a.Token, a.Options = issued.Secret, f.ClientOptions(pawl.WithToken(issued.Secret))
	a.HTTP, err = pawl.NewHTTPClient(a.Options...)
	return a, err
}

// Environment returns the environment of a client process that runs as the account.
func (a *Account) Environment() []string {
	if a.Token == "" {
		return a.fleet.Environment()
	}
	return append(a.fleet.Environment(), "PAWL_TOKEN="+a.Token)
}

// Command is Fleet.Command for a process that runs as the account.
func (a *Account) Command(args ...string) *exec.Cmd {
	c := a.fleet.Command(args...)
	c.Env = a.Environment()
	return c
}
