package main

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pawlhq/pawl/transport/document"
)

const (
	// defaultContext always exists, and refers to defaultAddress, where "pawl dev" listens.
	defaultContext = "default"
	defaultAddress = "127.0.0.1:8080"
	// fromCurrentContext is the source of an address that no flag or variable has selected.
	fromCurrentContext = "the current context"
)

// contextFile holds a user's named clusters.
type contextFile struct {
	Current  string                    `yaml:"current,omitempty"`
	Contexts map[string]clusterContext `yaml:"contexts"`

	path string `yaml:"-"` // empty if the user has no home directory
}

// clusterContext holds the connection settings of one cluster.
type clusterContext struct {
	Address string `yaml:"address"`
	// The credentials apply only while the context also provides the address.
	Token          string `yaml:"token,omitempty"`
	TokenFile      string `yaml:"token_file,omitempty"`
	CAFile         string `yaml:"ca_file,omitempty"`
	ClientCertFile string `yaml:"client_cert_file,omitempty"`
	ClientKeyFile  string `yaml:"client_key_file,omitempty"`
}

// readContexts reads the context file. A missing file is treated as empty.
func readContexts() (*contextFile, error) {
	f := &contextFile{path: os.Getenv("PAWL_CONTEXT_FILE")}
	if dir, err := os.UserConfigDir(); err == nil && f.path == "" {
		f.path = filepath.Join(dir, "pawl", "contexts.yaml")
	}
	// Under sudo or a supervisor, the home directory may be another user's and unreadable. Treat the file as missing.
	if _, err := os.Stat(f.path); err != nil {
		return f, nil
	}
	text, err := os.ReadFile(f.path)
	if err != nil {
		return nil, usagef("contexts: %w", err)
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true) // a misspelt "current" would send commands to another cluster
	if err := d.Decode(f); err != nil && !errors.Is(err, io.EOF) {
		return nil, usagef("contexts: %s must have the form current: NAME and contexts: {NAME: {address: ADDRESSES}}: %w", f.path, document.ExplainWhitespace(text, err))
	}
	return f, nil
}

func (f *contextFile) names() []string {
	names := append(slices.Collect(maps.Keys(f.Contexts)), defaultContext)
	slices.Sort(names)
	return slices.Compact(names)
}

func (f *contextFile) address(name string) (string, error) {
	if name == defaultContext {
		return defaultAddress, nil
	}
	c, ok := f.Contexts[name]
	if !ok {
		return "", usagef("context: %q does not exist; the contexts are: %s", name, strings.Join(f.names(), ", "))
	}
	return c.Address, nil
}

// save replaces the file atomically, so that other commands never read a partial file. Only its owner
// can read the new file, because it may hold tokens.
func (f *contextFile) save() error {
	if f.path == "" {
		return usagef("contexts: there is no home directory; set PAWL_CONTEXT_FILE to a file name")
	}
	path := f.path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return usagef("contexts: %s is not a regular file", path)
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
