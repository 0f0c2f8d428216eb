package main

import (
	"context"
	"fmt"

	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

// password is the password of every user.
const password = "password"

// user is an account of the provider. Its key in users is both its user name and its subject.
type user struct {
	firstName string
	groups    []string
	// userinfoOnly omits the groups from the ID token, so that only the userinfo endpoint returns them.
	userinfoOnly bool
}

type users map[string]user

func newUsers() users {
	var many []string
	for i := range 600 {
		many = append(many, fmt.Sprintf("department-%03d", i))
	}
	return users{
		"alice": {firstName: "Alice", groups: []string{"admins", "payments"}},
		"bob":   {firstName: "Bob", groups: []string{"payments"}},
		"carol": {firstName: "Carol", groups: []string{}},
		"dave":  {firstName: "Dave", groups: append(many, "payments")},
		"erin":  {firstName: "Erin", groups: []string{"payments"}, userinfoOnly: true},
	}
}

func (all users) GetUserByID(id string) *storage.User {
	u, ok := all[id]
	if !ok {
		return nil
	}
	return &storage.User{ID: id, Username: id, Password: password, FirstName: u.firstName, LastName: "Example", Email: id + "@example.org", EmailVerified: true}
}

func (all users) GetUserByUsername(name string) *storage.User { return all.GetUserByID(name) }

func (users) ExampleClientID() string { return storage.ServiceUserID }

// directory extends the library's in-memory storage with groups and with redirect URI patterns.
type directory struct {
	*storage.Storage
	users   users
	clients map[string]*storage.Client
	globs   []string
}

func newDirectory(redirects []string) *directory {
	d := &directory{users: newUsers(), globs: redirects, clients: map[string]*storage.Client{
		"pawl":        storage.WebClient("pawl", "pawl-client-secret"),
		"pawl-public": storage.NativeClient("pawl-public"),
	}}
	d.Storage = storage.NewStorageWithClients(d.users, d.clients)
	return d
}

func (d *directory) GetClientByClientID(_ context.Context, id string) (op.Client, error) {
	c, ok := d.clients[id]
	if !ok {
		return nil, fmt.Errorf("client %q does not exist", id)
	}
	return client{Client: c, globs: d.globs}, nil
}

// SetUserinfoFromRequest sets the claims of an ID token.
func (d *directory) SetUserinfoFromRequest(ctx context.Context, info *oidc.UserInfo, request op.IDTokenRequest, scopes []string) error {
	if u := d.users[request.GetSubject()]; !u.userinfoOnly {
		info.AppendClaims("groups", u.groups)
	}
	return d.Storage.SetUserinfoFromRequest(ctx, info, request, scopes)
}

// SetUserinfoFromToken sets the claims that the userinfo endpoint returns.
func (d *directory) SetUserinfoFromToken(ctx context.Context, info *oidc.UserInfo, tokenID, subject, origin string) error {
	info.AppendClaims("groups", d.users[subject].groups)
	return d.Storage.SetUserinfoFromToken(ctx, info, tokenID, subject, origin)
}

// client accepts only the redirect URIs of the command line.
type client struct {
	*storage.Client
	globs []string
}

func (client) RedirectURIs() []string               { return nil }
func (c client) RedirectURIGlobs() []string         { return c.globs }
func (client) PostLogoutRedirectURIGlobs() []string { return nil }
func (client) DevMode() bool                        { return true }
