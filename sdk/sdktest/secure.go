package sdktest

import (
	"context"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// StartSecure is like Start, but the cluster has a key directory, as after "pawl init". It uses TLS,
// requires credentials and encrypts its data. Cluster.Client runs as root, which has all permissions.
func StartSecure(t testing.TB, nodes int, defs ...string) *Cluster {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "keys")
	if _, err := keydir.Create(dir, nil); err != nil {
		t.Fatalf("sdktest: create keys: %v", err)
	}
	return start(t, dir, nodes, defs)
}

// KeyDirectory returns the key directory of a secure cluster, or "" for an open one.
func (c *Cluster) KeyDirectory() string { return c.keys }

// CAFile returns the path of the CA certificate of a secure cluster, or "" for an open one.
func (c *Cluster) CAFile() string {
	if c.keys == "" {
		return ""
	}
	return filepath.Join(c.keys, keyring.CAFile)
}

// RootToken returns a token with all permissions, which is valid for ten minutes of real time. It
// returns "" for an open cluster.
func (c *Cluster) RootToken() string {
	c.t.Helper()
	if c.keys == "" {
		return ""
	}
	ring, err := keyring.ReadDirectory(c.keys)
	if err != nil {
		c.t.Fatalf("sdktest: %v", err)
	}
	return ring.RootToken(time.Now())
}

// Token creates an account with a role, and returns a token for it. Patterns restrict the role to some
// queues, definitions or events. Use it to test a program with the permissions that it has in production.
func (c *Cluster) Token(account, role string, patterns ...string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if _, err := c.Client.Access().PutAccount(ctx, &apiv1.PutAccountRequest{Name: account, Roles: []string{role}, Patterns: patterns}); err != nil {
		c.t.Fatalf("sdktest: create the account %s: %v", account, err)
	}
	issued, err := c.Client.Access().IssueToken(ctx, &apiv1.IssueTokenRequest{Account: account, NoExpiry: true}) // Advance may skip years.
	if err != nil {
		c.t.Fatalf("sdktest: issue a token for %s: %v", account, err)
	}
	return issued.Secret
}

// URL returns the base URL of a node: https://host:port for a secure cluster, and http://host:port otherwise.
func (c *Cluster) URL(node int) string {
	if c.keys == "" {
		return "http://" + c.Address(node)
	}
	return "https://" + c.Address(node)
}

// Dial returns another client, which trusts the cluster's CA and has no credential unless opts provides
// one. The client is closed at the end of the test.
func (c *Cluster) Dial(opts ...pawl.Option) (*pawl.Client, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	client, err := pawl.Dial(ctx, append(c.options(), opts...)...)
	if err == nil {
		c.t.Cleanup(client.Close)
	}
	return client, err
}

// HTTPClient returns a client for the REST API that trusts the cluster's CA. It sends the token with
// every request, unless the token is empty.
func (c *Cluster) HTTPClient(token string) *http.Client {
	c.t.Helper()
	client, err := pawl.NewHTTPClient(append(c.options(), pawl.WithToken(token))...)
	if err != nil {
		c.t.Fatalf("sdktest: %v", err)
	}
	c.t.Cleanup(client.CloseIdleConnections)
	return client
}

// options returns the options of an anonymous client. They override the credentials and the namespace in the
// environment, which belong to another cluster.
func (c *Cluster) options() []pawl.Option {
	var addresses []string
	for i := range c.nodes {
		addresses = append(addresses, c.Address(i))
	}
	return []pawl.Option{
		pawl.WithAddresses(addresses...), pawl.WithDialer(c.wire.dial), pawl.WithLogger(c.log.logger("client")),
		pawl.WithToken(""), pawl.WithCAFile(c.CAFile()), pawl.WithClientCertificate("", ""), pawl.WithNamespace(""),
	}
}

// rootOptions returns the options of Cluster.Client.
func (c *Cluster) rootOptions() []pawl.Option {
	if c.keys == "" {
		return c.options()
	}
	return append(c.options(), pawl.WithTokenFunc(keydir.RootTokens(func() (*keyring.Ring, error) { return keyring.ReadDirectory(c.keys) })))
}
