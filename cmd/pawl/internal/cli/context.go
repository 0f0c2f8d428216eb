package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/pawlhq/pawl/transport/document"
)

const (
	// DefaultContext always exists, and refers to DefaultAddress, where "pawl dev" listens.
	DefaultContext = "default"
	// DefaultAddress is the client address of "pawl dev".
	DefaultAddress = "127.0.0.1:8080"
	// fromCurrentContext is the source of an address that no flag or variable has selected.
	fromCurrentContext = "the current context"
)

// ContextFile holds a user's named clusters.
type ContextFile struct {
	Current  string                    `yaml:"current,omitempty"`
	Contexts map[string]ClusterContext `yaml:"contexts"`

	Path string `yaml:"-"` // empty if the user has no home directory
}

// ClusterContext holds the connection settings of one cluster.
type ClusterContext struct {
	Address string `yaml:"address"`
	// The namespace and the credentials apply only while the context also provides the address.
	Namespace      string `yaml:"namespace,omitempty"`
	Token          string `yaml:"token,omitempty"`
	TokenFile      string `yaml:"token_file,omitempty"`
	CAFile         string `yaml:"ca_file,omitempty"`
	ClientCertFile string `yaml:"client_cert_file,omitempty"`
	ClientKeyFile  string `yaml:"client_key_file,omitempty"`
}

// ReadContexts reads the context file. A missing file is treated as empty.
func ReadContexts() (*ContextFile, error) {
	f := &ContextFile{Path: os.Getenv("PAWL_CONTEXT_FILE")}
	if dir, err := os.UserConfigDir(); err == nil && f.Path == "" {
		f.Path = filepath.Join(dir, "pawl", "contexts.yaml")
	}
	// Under sudo or a supervisor, the home directory may be another user's and unreadable. Treat the file as missing.
	if _, err := os.Stat(f.Path); err != nil {
		return f, nil
	}
	text, err := os.ReadFile(f.Path)
	if err != nil {
		return nil, Usagef("contexts: %w", err)
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true) // a misspelt "current" would send commands to another cluster
	if err := d.Decode(f); err != nil && !errors.Is(err, io.EOF) {
		return nil, Usagef("contexts: %s must have the form current: NAME and contexts: {NAME: {address: ADDRESSES}}: %w", f.Path, document.ExplainWhitespace(text, err))
	}
	return f, nil
}

// Names returns the sorted names of all contexts, including the default context.
func (f *ContextFile) Names() []string {
	names := append(slices.Collect(maps.Keys(f.Contexts)), DefaultContext)
	slices.Sort(names)
	return slices.Compact(names)
}

// Address returns the addresses of a context, or a usage error if it does not exist.
func (f *ContextFile) Address(name string) (string, error) {
	if name == DefaultContext {
		return DefaultAddress, nil
	}
	c, ok := f.Contexts[name]
	if !ok {
		return "", Usagef("context: %q does not exist; the contexts are: %s", name, strings.Join(f.Names(), ", "))
	}
	return c.Address, nil
}

// Save replaces the file atomically, so that other commands never read a partial file. Only its owner
// can read the new file, because it may hold tokens.
func (f *ContextFile) Save() error {
	if f.Path == "" {
		return Usagef("contexts: there is no home directory; set PAWL_CONTEXT_FILE to a file name")
	}
	path := f.Path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return Usagef("contexts: %s is not a regular file", path)
	}
	text, err := yaml.Marshal(f)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return err
	}
	next, err := os.CreateTemp(filepath.Dir(path), ".contexts-")
	if err != nil {
		return err
	}
	defer os.Remove(next.Name()) // the file has been renamed by then, or is not needed
	_, err = next.Write(text)
	if err = errors.Join(err, next.Sync(), next.Close()); err != nil {
		return err
	}
	return os.Rename(next.Name(), path)
}

func (c ClusterContext) credentials() Credentials {
	return Credentials{Token: c.Token, TokenFile: c.TokenFile, CAFile: c.CAFile, ClientCertFile: c.ClientCertFile, ClientKeyFile: c.ClientKeyFile}
}

// Updated returns the context with new addresses, and with the namespace and the credentials from the command's flags.
// It drops the previous credentials if an address is new, because they were not issued for that address.
func (c ClusterContext) Updated(cmd *cobra.Command, addresses string) (ClusterContext, error) {
	flags := CredentialsFromFlags(cmd)
	if flags.Keys != "" {
		return c, Usagef(`keys: a context does not store the cluster key; run "pawl login ADDRESS --keys DIR" to get a token`)
	}
	if flags.Token != "" && flags.TokenFile != "" {
		return c, Usagef("token: cannot be combined with --token-file")
	}
	if !includesAddresses(c.Address, addresses) {
		if c.credentials().identifies() && !flags.identifies() && !IsDryRun(cmd) {
			fmt.Fprintln(cmd.ErrOrStderr(), `warning: the context has a new address, so its credential was removed; run "pawl login", or pass --token-file`)
		}
		c = ClusterContext{Namespace: c.Namespace, CAFile: c.CAFile}
	}
	if f := cmd.Flag("namespace"); f.Changed {
		c.Namespace = f.Value.String()
	}
	if err := checkNamespaceName("namespace", c.Namespace); err != nil && c.Namespace != "" {
		return c, err
	}
	c.Address = addresses
	if cmd.Flag("token").Changed || cmd.Flag("token-file").Changed {
		c.Token, c.TokenFile = flags.Token, ""
	}
	for name, field := range map[string]*string{
		"token-file": &c.TokenFile, "ca-file": &c.CAFile, "client-cert-file": &c.ClientCertFile, "client-key-file": &c.ClientKeyFile,
	} {
		f := cmd.Flag(name)
		if !f.Changed {
			continue
		}
		if *field = f.Value.String(); *field == "" {
			continue
		}
		_, err := os.Stat(*field)
		if err == nil {
			*field, err = filepath.Abs(*field) // Later commands run in other directories.
		}
		if err != nil {
			return c, Usagef("%s: %w", name, err)
		}
	}
	if (c.ClientCertFile == "") != (c.ClientKeyFile == "") {
		return c, Usagef("client-cert-file: must be set together with --client-key-file")
	}
	return c, nil
}

// includesAddresses reports whether every address of the list part is also in the list all.
func includesAddresses(all, part string) bool {
	split := func(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
	return !slices.ContainsFunc(split(part), func(a string) bool { return !slices.Contains(split(all), a) })
}

// Destination is the cluster that a command connects to, and the setting that selected it.
type Destination struct {
	Context string `json:"context"`
	Address string `json:"address"`
	From    string `json:"from"`
	// Namespace is the selected namespace for "pawl context show", and NamespaceFrom is the setting that selected it.
	Namespace     string `json:"namespace,omitempty"`
	NamespaceFrom string `json:"namespaceFrom,omitempty"`
	// Credential describes the credential for "pawl context show".
	Credential string `json:"credential,omitempty"`

	Saved ClusterContext `json:"-"` // zero unless the address comes from this context
}

// DestinationOf selects the cluster. Flags override environment variables, which override the context
// file. PAWL_ADDR overrides PAWL_CONTEXT, so that commands in "pawl sandbox" stay in the sandbox.
func DestinationOf(cmd *cobra.Command) (Destination, error) {
	address, name := cmd.Flag("address"), cmd.Flag("context")
	variable, set := os.LookupEnv("PAWL_ADDR")
	d := Destination{Context: name.Value.String(), From: "PAWL_CONTEXT"}
	switch {
	case address.Changed && name.Changed:
		return d, Usagef("context: cannot be combined with --address")
	case address.Changed:
		return Destination{Address: address.Value.String(), From: "--address"}, nil
	case name.Changed:
		d.From = "--context"
	case set:
		return Destination{Address: variable, From: "PAWL_ADDR"}, nil
	}
	f, err := ReadContexts()
	if err != nil {
		return d, err
	}
	if d.Context == "" && !name.Changed {
		d.Context, d.From = cmp.Or(f.Current, DefaultContext), fromCurrentContext
	}
	d.Address, err = f.Address(d.Context)
	if d.Context != DefaultContext {
		d.Saved = f.Contexts[d.Context]
	}
	return d, err
}

// IsSavedContext reports whether the address comes from a context that the user has saved.
func (d Destination) IsSavedContext() bool { return d.Context != "" && d.Context != DefaultContext }

// explain adds the name of the saved context to a connection error, because the command line may not show it.
func (d Destination) explain(err error) error {
	if !d.IsSavedContext() || ExitCode(err) != ExitUnreachable {
		return err
	}
	advice := `run "pawl context use default"`
	if d.From != fromCurrentContext {
		advice = "pass --context default"
	}
	return fmt.Errorf("%w\nThe address comes from the context %q. To connect to pawl dev, %s", err, d.Context, advice)
}
