package fleet

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Secure creates a key directory, which takes over the fleet's key for secrets, and adds it to the
// arguments of every node. A fleet that first starts after this call enforces access control. Secure
// must not run concurrently with other methods.
func (f *Fleet) Secure() error {
	ring, err := keyring.ReadFile(filepath.Join(f.Dir, secretKeyFile))
	if err != nil {
		return err
	}
	dir := filepath.Join(f.Dir, "keys")
	if _, err := keydir.Create(dir, ring); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	f.Keys = dir
	for _, p := range f.Nodes {
		p.unset("--secret-key-file")
		p.set("--keys", dir)
	}
	f.http, err = pawl.NewHTTPClient(f.ClientOptions()...)
	return err
}

// CAFile returns the path of the CA certificate, or "" for an open fleet.
func (f *Fleet) CAFile() string {
	if f.Keys == "" {
		return ""
	}
	return filepath.Join(f.Keys, keyring.CAFile)
}

// RootToken returns a root token of a secure fleet, which is valid for ten minutes.
func (f *Fleet) RootToken() (string, error) {
	ring, err := f.ring()
	if err != nil {
		return "", err
	}
	return ring.RootToken(time.Now()), nil
}

func (f *Fleet) ring() (*keyring.Ring, error) { return keyring.ReadDirectory(f.Keys) }

// ClientOptions returns the options of a client without logs for all nodes, followed by more. On a
// secure fleet, the client runs as root and follows rotations of the keys.
func (f *Fleet) ClientOptions(more ...pawl.Option) []pawl.Option {
	token := pawl.WithToken("")
	if f.Keys != "" {
		token = pawl.WithTokenFunc(keydir.RootTokens(f.ring))
	}
	return append([]pawl.Option{
		pawl.WithAddresses(f.Addresses()...), quiet, token, pawl.WithCAFile(f.CAFile()), pawl.WithClientCertificate("", ""),
	}, more...)
}

// HTTPClient returns a client for requests to single nodes. On a secure fleet, it runs as root and
// upgrades http:// URLs to https://.
func (f *Fleet) HTTPClient() *http.Client { return f.http }

// URL returns the base URL of a node's client address.
func (f *Fleet) URL(address string) string {
	if f.Keys == "" {
		return "http://" + address
	}
	return "https://" + address
}

// Environment returns the environment for a client process of the fleet. It has the fleet's CA instead
// of the CA and the credentials of this process, which belong to another cluster.
func (f *Fleet) Environment() []string {
	variables := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(securityVariables, name)
	})
	if f.Keys != "" {
		variables = append(variables, "PAWL_CA_FILE="+f.CAFile())
	}
	return variables
}

// rootEnvironment is Environment with the key directory, for commands that run as root or read data files.
func (f *Fleet) rootEnvironment() []string {
	if f.Keys == "" {
		return f.Environment()
	}
	return append(f.Environment(), "PAWL_KEYS="+f.Keys)
}

var securityVariables = []string{
	"PAWL_TOKEN", "PAWL_TOKEN_FILE", "PAWL_CA_FILE", "PAWL_CLIENT_CERT_FILE", "PAWL_CLIENT_KEY_FILE", "PAWL_KEYS", "PAWL_CLUSTER_KEY",
}
