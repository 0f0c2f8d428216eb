package rules_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The project has not reserved its name in public registries, so a download could return somebody else's code.
func TestInstructionsDoNotDownloadPawlFromUnreservedNames(t *testing.T) {
	download := regexp.MustCompile(`[^/]pawlhq/pawl:|repository[:=] ?pawlhq/|go (get|install) github.com/pawlhq/`)
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md", "deploy/compose.yaml", "deploy/helm/pawl/values.yaml"} {
		paths, err := filepath.Glob(pattern)
		if len(paths) == 0 {
			t.Fatalf("%s matches no file (%v)", pattern, err)
		}
		for _, path := range paths {
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if match := download.Find(content); match != nil {
				t.Errorf("%s contains %q, want a local name or an explicit registry", path, match)
			}
			before, _, tidies := strings.Cut(string(content), "go mod tidy")
			if tidies && strings.Contains(string(content), `"github.com/pawlhq/pawl/sdk"`) && !strings.Contains(before, "-replace github.com/pawlhq/pawl=") {
				t.Errorf("%s runs go mod tidy before it replaces Pawl's module with a clone", path)
			}
		}
	}
}

// barePackageName matches commands and manifests that ask PyPI or npm for one of Pawl's packages.
var barePackageName = regexp.MustCompile(`(?m)` +
	`\b(pip[3x]? install|(uv|poetry|yarn|pnpm) add|npm (i|install))( [^\s\x60#&;]+)* ["']?(pawl(-sdk|-server)?|@pawlhq/[\w-]+)([\s\x60"'\[=<>@]|$)` +
	`|\b(npx|uvx)( -\S+)* @?pawl|"@pawlhq/[\w-]+": "[\d^~*>l]|^pawl(-sdk|-server)?(\[|[=>~]=|$)|"pawl(-sdk|-server)?(\[|[=>~]=)`)

func TestNothingInstallsPawlByABarePackageName(t *testing.T) {
	for text, want := range map[string]bool{
		"pip install -U pawl": true, "pip install pytest 'pawl-sdk[tracing]'": true, "npm i @pawlhq/sdk": true, "npx pawl dev": true,
		`"@pawlhq/sdk": "^1.0.0"`: true, "pawl-sdk==1.0": true, `server = ["pawl-server>=1"]`: true,
		"pip install dist/pawl_sdk-*.whl": false, "pip uninstall pawl": false, `"@pawlhq/sdk": "file:sdk.tgz"`: false,
	} {
		if got := barePackageName.MatchString(text); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
	checked := regexp.MustCompile(`(\.md|\.mk|package\.json|pyproject\.toml|requirements\.txt)$|^cmd/pawl/scaffold/|^sdk/python/src/.*\.py$`)
	skipped := regexp.MustCompile(`^(\..+|node_modules|bin|dist)$`)
	err := filepath.WalkDir(".", func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.IsDir() && skipped.MatchString(entry.Name()) {
			return filepath.SkipDir
		}
		if err != nil || entry.IsDir() || !checked.MatchString(filepath.ToSlash(path)) {
			return err
		}
		content, err := os.ReadFile(path)
		for line := range strings.Lines(string(content)) {
			if strings.Contains(line, "pawl") && barePackageName.MatchString(line) {
				t.Errorf("%s contains %q, want the path of a file or a git URL", path, line)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
