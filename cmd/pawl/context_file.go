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
)

const (
	// defaultContext is always there, and stands for defaultAddress, where "pawl dev" listens.
	defaultContext = "default"
	defaultAddress = "127.0.0.1:8080"
)

// contextFile has the clusters that a user has given names.
type contextFile struct {
	Current  string                    `yaml:"current,omitempty"`
	Contexts map[string]clusterContext `yaml:"contexts"`

	path string // empty for a user without a home
}

// clusterContext is how one cluster is reached.
type clusterContext struct {
	Address string `yaml:"address"`
}

// readContexts gives an empty file when there is none.
func readContexts() (*contextFile, error) {
	f := &contextFile{path: os.Getenv("PAWL_CONTEXT_FILE")}
	if dir, err := os.UserConfigDir(); err == nil && f.path == "" {
		f.path = filepath.Join(dir, "pawl", "contexts.yaml")
	}
	// Under sudo or a supervisor the home may be somebody else's, and closed: that is no file either.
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
		return nil, usagef("contexts: %s must have the form current: NAME and contexts: {NAME: {address: ADDRESSES}}: %w", f.path, err)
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

// save replaces the file as a whole, so that no other command reads half of it.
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
	defer os.Remove(next.Name()) // it has another name by then, or is of no use
	_, err = next.Write(text)
	if err = errors.Join(err, next.Sync(), next.Close()); err != nil {
		return err
	}
	return os.Rename(next.Name(), path)
}
