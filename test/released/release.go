package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// commandTimeout stops a compiler or a test runner that hangs. It allows for a cold build cache on a busy machine.
const commandTimeout = 20 * time.Minute

var (
	// staged matches the programs of a release and the files that they read. It matches no source of an SDK or the server.
	staged = regexp.MustCompile(`^(examples/|docs/.*\.md$|(test|jepsen)/conformance/|sdk/(\w+/)?\w+_test\.go$|` +
		`sdk/python/(tests/|pyproject\.toml)|sdk/typescript/(test/|(package|tsconfig)\.json))`)
	// unstaged matches the exceptions: build files that would select the released SDK, packaging tests,
	// programs for Conductor's SDKs, and programs that need third-party frameworks.
	unstaged = regexp.MustCompile(`/(go\.(mod|sum|work)|prepare|test_packaging\.py|test_layers\.py|test_versions\.py|(package|versions)\.test\.ts)$|` +
		`^examples/(quickstart/conductor-|frameworks/|support-chat/)|^sdk/typescript/test/(ai|consumers)/`)
	// adapterTests matches a sample of the agent adapters' tests, and their helpers. It overrides both expressions above.
	// The sample runs each adapter in forward-only functions. The full set would add four minutes for each release.
	adapterTests = regexp.MustCompile(`^test/agents/(test_(forward_only|langchain|repeated_tools)|conftest|harness|shop|three_agents|dying_mcp_server)\.py$|` +
		`^examples/support-chat/scripted_model\.py$|^sdk/typescript/test/ai/((forward-only|tool-errors)\.test|fixtures|model-server)\.ts$`)

	// links maps paths in a staged tree to the current SDKs and their installed dependencies.
	links = map[string]string{
		"sdk/python/.venv":            "sdk/python/.venv",
		"sdk/typescript/dist":         "sdk/typescript/dist",
		"sdk/typescript/node_modules": "sdk/typescript/node_modules",
		"node_modules/@pawlhq/sdk":    "sdk/typescript",
		"node_modules/@types":         "sdk/typescript/node_modules/@types",
		"node_modules/zod":            "sdk/typescript/node_modules/zod",
	}
)

// release is a staged tree: the programs of a release in their original layout, with links to the current SDKs.
type release struct {
	version string
	// root is the current repository, and source is the complete source tree of the release.
	root, source string
	// dir is the staged tree. It is inside the current Go module, and hidden so that code checks ignore it.
	dir string
	// files holds the content of the staged files by relative path.
	files map[string]string
}

// stageRelease replaces the staged tree of a release. It adds testdata/VERSION as the directory "manual".
func stageRelease(version, source string) (*release, error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	r := &release{version, root, source, filepath.Join(root, "bin/released", version, ".tree"), map[string]string{}}
	if err := os.RemoveAll(r.dir); err != nil {
		return nil, err
	}
	names, err := listFiles(source)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if staged.MatchString(name) && !unstaged.MatchString(name) || adapterTests.MatchString(name) {
			err = errors.Join(err, r.stageFile(filepath.Join(source, name), name))
		}
	}
	manual := filepath.Join(suiteDir, "testdata", version)
	cases, listErr := listFiles(manual)
	if !errors.Is(listErr, fs.ErrNotExist) {
		err = errors.Join(err, listErr)
	}
	for _, name := range cases {
		err = errors.Join(err, r.stageFile(filepath.Join(manual, name), "manual/"+name))
	}
	for name, target := range links {
		link := filepath.Join(r.dir, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(filepath.Join(root, target), link))
	}
	return r, errors.Join(err, r.writeOverlay(names))
}

// listFiles returns the relative paths of the files below dir, without installed packages and build output.
func listFiles(dir string) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{"node_modules", ".venv", "__pycache__", "dist", "build"}, entry.Name()):
			return fs.SkipDir
		case entry.Type().IsRegular():
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

func (r *release) stageFile(from, name string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	r.files[name] = string(content)
	to := filepath.Join(r.dir, name)
	return errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, content, 0o755)) // Some files are scripts.
}

// find returns the sorted paths of the staged files that match a regular expression.
func (r *release) find(expression string) []string {
	re := regexp.MustCompile(expression)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.files)), func(name string) bool { return !re.MatchString(name) })
}

// below returns the staged files in a directory and its subdirectories.
func (r *release) below(dir string) []string { return r.find("^" + regexp.QuoteMeta(dir) + "/") }

// anyContains reports whether the content of any of the staged files matches re.
func (r *release) anyContains(names []string, re *regexp.Regexp) bool {
	return slices.ContainsFunc(names, func(name string) bool { return re.MatchString(r.files[name]) })
}

// withHelpers returns a test file and the other files below its directory, except for tests and private helpers.
// Only the tests of agent adapters get the adapters' helpers, which import the frameworks.
func (r *release) withHelpers(test string, isTest *regexp.Regexp, isPrivate func(source string) bool) []string {
	return slices.DeleteFunc(r.below(path.Dir(test)), func(name string) bool {
		unrelated := adapterTests.MatchString(name) && !adapterTests.MatchString(test)
		return name != test && (unrelated || isTest.MatchString(name) || isPrivate(r.files[name]))
	})
}

// execute runs a command with the current server binary, and returns its outcome under the name check.
func (r *release) execute(check, dir string, command ...string) result {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.WaitDelay = dir, 10*time.Second
	// The address and the credentials of a real cluster must not reach the tests.
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "PAWL_") && !strings.HasPrefix(v, "PAWL_TEST_LOGS=")
	})
	cmd.Env = append(cmd.Env, "PAWL_BINARY="+r.root+"/bin/pawl")
	out, err := cmd.CombinedOutput()
	if err != nil {
		out = fmt.Appendf(out, "\n%s: %v\n", command[0], errors.Join(err, ctx.Err()))
	}
	return result{check, err != nil, string(out)}
}
