package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
	"github.com/pawlhq/pawl/sdk"
)

// Credentials holds the settings with which a command authenticates itself and verifies the nodes.
type Credentials struct {
	Token, TokenFile              string
	Keys                          string // the key directory
	CAFile                        string
	ClientCertFile, ClientKeyFile string

	// Namespace is the namespace in which the caller acts, or "" for that of its account.
	Namespace string

	Root       bool   // the token is a root token from Keys
	ServerName string // the TLS server name to use with Keys; the default is the host of each address
}

// CredentialFileFlags are the credential flags that name a file or directory, and so hold no secret.
var CredentialFileFlags = []string{"token-file", "keys", "ca-file", "client-cert-file", "client-key-file"}

// credentialFlags declares the flags. They take no defaults from the environment, because help prints defaults.
func credentialFlags(f *pflag.FlagSet) {
	f.String("token", "", "access token; other users can read a command line, so prefer the variable (PAWL_TOKEN)")
	f.String("token-file", "", "file with an access token; reloaded on change (PAWL_TOKEN_FILE)")
	f.String("keys", "", `key directory from "pawl init"; the command trusts its CA and runs as root (PAWL_KEYS)`)
	f.String("ca-file", "", "PEM file with the CAs to trust, such as the cluster's ca.pem (PAWL_CA_FILE)")
	f.String("client-cert-file", "", "PEM client certificate (PAWL_CLIENT_CERT_FILE)")
	f.String("client-key-file", "", "PEM private key of the client certificate (PAWL_CLIENT_KEY_FILE)")
}

// CredentialsFromFlags returns the credentials that the flags of cmd specify.
func CredentialsFromFlags(cmd *cobra.Command) Credentials {
	c := Credentials{
		Token: FlagText(cmd, "token"), TokenFile: FlagText(cmd, "token-file"), Keys: FlagText(cmd, "keys"), CAFile: FlagText(cmd, "ca-file"),
		ClientCertFile: FlagText(cmd, "client-cert-file"), ClientKeyFile: FlagText(cmd, "client-key-file"),
	}
	c.Root = c.Keys != "" && c.Token == "" && c.TokenFile == ""
	return c
}

// CredentialsFromEnvironment returns the credentials that the environment variables specify.
func CredentialsFromEnvironment() Credentials {
	c := Credentials{
		TokenFile: os.Getenv("PAWL_TOKEN_FILE"), CAFile: os.Getenv("PAWL_CA_FILE"),
		ClientCertFile: os.Getenv("PAWL_CLIENT_CERT_FILE"), ClientKeyFile: os.Getenv("PAWL_CLIENT_KEY_FILE"),
	}
	if token := strings.TrimSpace(os.Getenv("PAWL_TOKEN")); keyring.IsClientToken(token) {
		c.Token, c.TokenFile = token, ""
	}
	return c
}

// credentialsOf selects the credentials for a destination. Flags override the environment, which
// overrides the context, unless --context selected it. PAWL_KEYS comes last, so that a command runs as
// root only if it has no other credential.
func credentialsOf(cmd *cobra.Command, d Destination) (Credentials, error) {
	c := CredentialsFromFlags(cmd)
	if c.Token != "" && c.TokenFile != "" {
		return c, Usagef("token: cannot be combined with --token-file")
	}
	for _, name := range []string{"token", "token-file"} {
		// An unset shell variable must not select another credential, which may have more permissions.
		if f := cmd.Flag(name); f.Changed && f.Value.String() == "" {
			return c, Usagef("%s: is empty", name)
		}
	}
	fallbacks := []Credentials{CredentialsFromEnvironment(), d.Saved.credentials()}
	if d.From == "--context" {
		slices.Reverse(fallbacks)
	}
	for _, next := range fallbacks {
		if !c.identifies() {
			c.Token, c.TokenFile = next.Token, next.TokenFile
			if c.ClientKeyFile == "" {
				c.ClientCertFile, c.ClientKeyFile = next.ClientCertFile, next.ClientKeyFile
			}
		}
		c.CAFile = cmp.Or(c.CAFile, next.CAFile)
	}
	c.Keys = cmp.Or(c.Keys, os.Getenv("PAWL_KEYS"))
	c.Root = c.Root || c.Keys != "" && !c.identifies()
	var err error
	c.Namespace, _, err = NamespaceOf(cmd, d)
	return c, err
}

// identifies reports whether c names a caller.
func (c Credentials) identifies() bool {
	return c.Root || c.Token != "" || c.TokenFile != "" || c.ClientCertFile != ""
}

// String describes the credential without revealing a token.
func (c Credentials) String() string {
	switch {
	case c.Root:
		return "a root token from " + c.Keys
	case c.Token != "":
		return "a token"
	case c.TokenFile != "":
		return "the token in " + c.TokenFile
	case c.ClientCertFile != "":
		return "the client certificate in " + c.ClientCertFile
	}
	return ""
}

// ring reads the cluster key. PAWL_CLUSTER_KEY applies without a key directory, and if the directory
// has no cluster.key. The result is nil if neither is set.
func (c Credentials) ring() (ring *keyring.Ring, err error) {
	if c.Keys != "" {
		ring, err = keyring.ReadDirectory(c.Keys)
	}
	if text := os.Getenv("PAWL_CLUSTER_KEY"); text != "" && (c.Keys == "" || errors.Is(err, fs.ErrNotExist)) {
		ring, err = keyring.Parse(text)
	}
	if err != nil {
		return nil, Usagef("keys: %w", err)
	}
	return ring, nil
}

// Options returns the SDK options for comma-separated addresses. They set every credential and the namespace, so that
// the SDK does not read the environment again.
func (c Credentials) Options(addresses string) ([]pawl.Option, error) {
	list := strings.Split(addresses, ",")
	token, trust := pawl.WithToken(c.Token), []pawl.Option{pawl.WithCAFile(c.CAFile)}
	switch {
	case c.Root:
		if _, err := c.ring(); err != nil {
			return nil, err
		}
		token = pawl.WithTokenFunc(keydir.RootTokens(c.ring))
	case c.Token == "" && c.TokenFile != "":
		token = pawl.WithTokenFile(c.TokenFile)
	}
	if c.Root || c.Keys != "" && c.CAFile == "" {
		pool, err := c.trustedWithKeys()
		if err != nil {
			return nil, err
		}
		trust = []pawl.Option{pawl.WithCAFile(""), pawl.WithTLS(&tls.Config{RootCAs: pool, ServerName: c.ServerName})}
		for i, a := range list {
			if a = strings.TrimSpace(a); a != "" && !strings.Contains(a, "://") {
				list[i] = "https://" + a
			}
		}
	}
	return append(trust, token, pawl.WithClientCertificate(c.ClientCertFile, c.ClientKeyFile), pawl.WithAddresses(list...), pawl.WithNamespace(c.Namespace)), nil
}

// trustedWithKeys returns the built-in CA together with the CA file or the system's CAs, because the
// nodes may serve the operator's certificate instead.
func (c Credentials) trustedWithKeys() (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if c.CAFile != "" {
		text, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, Usagef("CA file: %w", err)
		}
		if !pool.AppendCertsFromPEM(text) {
			return nil, Usagef("CA file: %s contains no PEM certificate", c.CAFile)
		}
	} else if system, err := x509.SystemCertPool(); err == nil {
		pool = system
	}
	text, err := os.ReadFile(filepath.Join(c.Keys, keyring.CAFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, Usagef("keys: %w", err)
	}
	pool.AppendCertsFromPEM(text)
	return pool, nil
}

// HTTPClient returns a client for requests to individual nodes. The caller closes its idle connections.
func (c Credentials) HTTPClient(addresses string, more ...pawl.Option) (*http.Client, error) {
	opts, err := c.Options(addresses)
	if err != nil {
		return nil, err
	}
	client, err := pawl.NewHTTPClient(slices.Concat(opts, []pawl.Option{DiscardLog}, more)...)
	if err != nil {
		return nil, &UsageError{errors.Unwrap(err)}
	}
	return client, nil
}

// EnvironmentWithoutCredentials returns the environment of this process for a child that must not act
// with its permissions. A join token in PAWL_TOKEN is kept.
func EnvironmentWithoutCredentials() []string {
	names := []string{"PAWL_TOKEN_FILE", "PAWL_KEYS", "PAWL_CLUSTER_KEY", "PAWL_CLIENT_CERT_FILE", "PAWL_CLIENT_KEY_FILE"}
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		return slices.Contains(names, name) || name == "PAWL_TOKEN" && keyring.IsClientToken(strings.TrimSpace(value))
	})
}

// Dial connects to comma-separated addresses with these credentials. The caller closes the client.
func (c Credentials) Dial(ctx context.Context, addresses string) (*pawl.Client, error) {
	opts, err := c.Options(addresses)
	if err != nil {
		return nil, err
	}
	return pawl.Dial(ctx, append(opts, DiscardLog)...)
}
