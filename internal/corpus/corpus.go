// Package corpus reads third-party Conductor definitions for the tests that have the build tag
// "corpus". The definitions are not in the repository, because some of them have no licence.
//
// The environment variable PAWL_CORPUS holds the absolute path of a directory with two
// subdirectories of JSON files: "definitions" and "invalid".
package corpus

import (
	"iter"
	"os"
	"path/filepath"
	"testing"
)

// Files yields the name and the content of each JSON file in a subdirectory of the corpus, sorted by name.
// It fails the test if PAWL_CORPUS is not set, or if the subdirectory has no such file.
func Files(t testing.TB, subdirectory string) iter.Seq2[string, []byte] {
	t.Helper()
	root := os.Getenv("PAWL_CORPUS")
	if !filepath.IsAbs(root) {
		t.Fatalf("PAWL_CORPUS is %q, want the absolute path of the corpus: run make corpus CORPUS=DIR", root)
	}
	pattern := filepath.Join(root, subdirectory, "*.json")
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no files match %s", pattern)
	}
	return func(yield func(string, []byte) bool) {
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !yield(filepath.Base(file), source) {
				return
			}
		}
	}
}
