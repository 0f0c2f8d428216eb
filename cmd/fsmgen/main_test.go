package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestGeneratedFilesAreCurrent(t *testing.T) {
	const root = "../.."
	files, err := generate(root)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		if got, err := os.ReadFile(filepath.Join(root, path)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is missing or outdated; run make generate", path)
		}
	}
}

// writeTree creates a repository with the given files, and returns its root.
func writeTree(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for path, content := range files {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestTypeThatIsNoTableIsRefused(t *testing.T) {
	for _, declaration := range []string{"int", "struct{}", "struct{ rows *store.Rows[int, int] }", "struct{ store.Rows[int, int] }", "struct{ *other.Rows[int, int] }"} {
		root := writeTree(t, map[string]string{tablesDirectory + "/table_types.go": "package p\ntype wrong " + declaration})
		if _, err := tableMethods(root); err == nil || !strings.Contains(err.Error(), "the type wrong must be") {
			t.Errorf("%s: got %v, want an error that names the type", declaration, err)
		}
	}
}

func TestAliasesForwardEachKindOfDeclaration(t *testing.T) {
	const source = `package command
import "iter"
type Body interface{}
const Limit = 1
var ErrFull error
func Each(command Body, rest ...string) iter.Seq[Body] { return nil }
func Generic[T any](x T) {}
func Unnamed(int) {}
func Catch() { _ = recover() }
func Guard() { defer func() { _ = recover() }() }
func private() {}`
	for list, want := range map[string]string{
		"command:\nBody":    "type Body = command.Body",
		"command:\nLimit":   "const Limit = command.Limit",
		"command:\nErrFull": "var ErrFull = command.ErrFull",
		"command:\nEach":    "func Each(commandName command.Body, rest ...string) iter.Seq[command.Body] { return command.Each(commandName, rest...) }",
		"command:\nGeneric": "must not be generic",
		"command:\nUnnamed": "must name each of its parameters",
		"command:\nCatch":   "calls recover",
		"command:\nGuard":   "func Guard() { command.Guard() }",
		"command:\nprivate": "package command does not export private",
		"command:\nMissing": "package command does not export Missing",
		"Body":              "must follow the directory of its package",
	} {
		got, err := aliases(writeTree(t, map[string]string{exportsFile: list, "fsm/command/a.go": source}))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want it to contain %q", list, got, want)
		}
	}
}
