package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// sdk describes how to test a patched copy of an SDK that is not written in Go.
type sdk struct {
	dir      string   // the SDK's directory in the checkout; bugs change files in its subdirectory src
	tests    string   // the pkg of its layers
	packages string   // the make target that installs its test tools
	copied   []string // the files and directories that the copy contains, relative to dir
	linked   []string // those that it shares with the checkout, relative to dir
	// build lists the commands that compile the copy. They run in the copy's directory.
	build [][]string
	// command returns the command that runs a test of a file, or all its tests if name is empty.
	command func(ctx context.Context, root, copyDir, file, name string) *exec.Cmd
	// passed and failed match the result of one test in the command's output. Their first group is the test's name.
	passed, failed *regexp.Regexp
}

var pythonSDK = &sdk{
	dir:      "sdk/python",
	tests:    "./sdk/python/tests",
	packages: "python-sdk-build",
	copied:   []string{"src"},
	command:  pytestCommand,
	passed:   regexp.MustCompile(`(?m)^PASSED \S+?::(\w+)`),
	failed:   regexp.MustCompile(`(?m)^FAILED \S+?::(\w+)`),
}

var typescriptSDK = &sdk{
	dir:      "sdk/typescript",
	tests:    "./sdk/typescript/test",
	packages: "typescript-sdk-packages",
	copied:   []string{"src", "test", "scripts", "package.json", "tsconfig.json"},
	linked:   []string{"node_modules", "../../docs", "../../examples"},
	build:    [][]string{{"node", "scripts/build.js"}, {"node_modules/.bin/tsc", "--project", "test", "--noCheck"}},
	command:  nodeTestCommand,
	passed:   regexp.MustCompile(`(?m)^ok \d+ - ([^#\n]+)$`), // A skipped test has a comment after its name.
	failed:   regexp.MustCompile(`(?m)^not ok \d+ - ([^#\n]+)$`),
}

var sdks = []*sdk{pythonSDK, typescriptSDK}

// sdkOf returns the SDK that contains a source file, or nil for Go code.
func sdkOf(file string) *sdk {
	for _, s := range sdks {
		if strings.HasPrefix(file, s.dir+"/src/") {
			return s
		}
	}
	return nil
}

// sdkTestedBy returns the SDK that a layer tests, or nil for Go tests.
func sdkTestedBy(l layer) *sdk {
	for _, s := range sdks {
		if l.pkg == s.tests {
			return s
		}
	}
	return nil
}

// pytestCommand runs the checkout's tests. PYTHONPATH precedes the installed SDK, also in child processes.
func pytestCommand(ctx context.Context, root, copyDir, file, name string) *exec.Cmd {
	dir := filepath.Join(root, "sdk", "python")
	c := exec.CommandContext(ctx, filepath.Join(dir, ".venv", "bin", "python"), "-m", "pytest", "--quiet", "--exitfirst",
		"-rfp", "--color=no", "-p", "no:cacheprovider", filepath.Join("tests", strings.TrimSuffix(file+"::"+name, "::")))
	c.Dir = dir
	c.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(copyDir, "src"), "PYTHONDONTWRITEBYTECODE=1")
	return c
}

// nodeTestCommand runs a compiled test file directly. With --test, Node would report a crash of the file as a failed test.
func nodeTestCommand(ctx context.Context, _, copyDir, file, name string) *exec.Cmd {
	args := []string{"--test-reporter=tap"}
	if name != "" {
		args = append(args, "--test-name-pattern=^"+regexp.QuoteMeta(name)+"$")
	}
	c := exec.CommandContext(ctx, "node", append(args, filepath.Join("build", strings.TrimSuffix(file, ".ts")+".js"))...)
	c.Dir = copyDir
	return c
}

// plantInSDK is plant for a bug in the Python or TypeScript SDK.
func (f *workspace) plantInSDK(ctx context.Context, b *bug) (finding, error) {
	changed, err := b.change(f.root)
	if err != nil {
		return finding{}, err
	}
	original, err := f.originalSDK(ctx, b.sdk)
	if err != nil {
		return finding{}, err
	}
	patched, err := f.copySDK(ctx, b.sdk, changed)
	if err != nil {
		return finding{}, err
	}
	began := time.Now()
	for _, l := range b.layers {
		file, name, _ := strings.Cut(l.tests, "::")
		failed, err := f.trySDK(ctx, b.sdk, patched, file, name)
		if err != nil {
			return finding{}, err
		}
		if failed == "" {
			continue
		}
		found := finding{l, file + "::" + failed, time.Since(began)}
		if failed, err = f.trySDK(ctx, b.sdk, original, file, failed); failed != "" {
			err = fmt.Errorf("%s fails without the bug too", failed)
		}
		return found, err
	}
	return finding{after: time.Since(began)}, errNotFound
}

// originalSDK returns the directory of a copy without a bug. The first call also builds everything that the tests need.
func (f *workspace) originalSDK(ctx context.Context, s *sdk) (string, error) {
	if dir, ok := f.originals[s]; ok {
		return dir, nil
	}
	command := []string{"make", s.packages}
	if os.Getenv("PAWL_BINARY") == "" {
		command = append(command, "program")
	}
	if err := runIn(ctx, f.root, command); err != nil {
		return "", err
	}
	dir, err := f.copySDK(ctx, s, nil)
	if err == nil {
		f.originals[s] = dir
	}
	return dir, err
}

// copySDK copies an SDK, replaces the changed files and compiles the result. It returns the directory of the copy.
func (f *workspace) copySDK(ctx context.Context, s *sdk, changed map[string]string) (string, error) {
	root, err := os.MkdirTemp(f.temp, "checkout")
	if err != nil {
		return "", err
	}
	dir := filepath.Join(root, s.dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	for _, name := range s.copied {
		if err := copyPath(filepath.Join(f.root, s.dir, name), filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	for _, name := range s.linked {
		if err := os.Symlink(filepath.Join(f.root, s.dir, name), filepath.Join(dir, name)); err != nil {
			return "", err
		}
	}
	for file, source := range changed {
		if err := os.WriteFile(filepath.Join(root, file), []byte(source), 0o600); err != nil {
			return "", err
		}
	}
	for _, command := range s.build {
		if err := runIn(ctx, dir, command); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// trySDK runs tests against a copy of an SDK, and returns the name of the first that fails, or an empty name if all pass.
func (f *workspace) trySDK(ctx context.Context, s *sdk, copyDir, file, name string) (string, error) {
	ctx, stop := context.WithTimeout(ctx, layerTime)
	defer stop()
	c := s.command(ctx, f.root, copyDir, file, name)
	// The last value of a variable takes effect, so the caller's PAWL_BINARY replaces this default.
	c.Env = append([]string{"PAWL_BINARY=" + filepath.Join(f.root, "bin", "pawl")}, c.Environ()...)
	c.WaitDelay = time.Second
	out, err := c.CombinedOutput()
	if m := s.failed.FindSubmatch(out); m != nil {
		return string(m[1]), nil
	}
	if err != nil {
		return "", fmt.Errorf("run %s: %w\n%s", file, err, out)
	}
	if !s.passed.Match(out) {
		return "", fmt.Errorf("%s has no test %s", file, name)
	}
	return "", nil
}

// copyPath copies a file or a directory.
func copyPath(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return os.CopyFS(to, os.DirFS(from))
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, data, 0o600)
}

// runIn runs a command in a directory. An error includes the command's output.
func runIn(ctx context.Context, dir string, command []string) error {
	c := exec.CommandContext(ctx, command[0], command[1:]...)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, out)
	}
	return nil
}
