//go:build unix

package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
)

var quickStarts = flag.String("quickstarts", "go-json", "the quick starts to run, separated by spaces; make quickstarts installs what the others need")

const clone = "../.."

func TestQuickStartsRun(t *testing.T) {
	seed.SkipIfShort(t)
	for name := range strings.FieldsSeq(*quickStarts) {
		t.Run(name, func(t *testing.T) { typePage(t, "first-hour", "examples/quickstart/"+name) })
	}
}

func TestExamplesRun(t *testing.T) {
	seed.SkipIfShort(t)
	for _, name := range pagesIn(t, "examples") {
		if name != "README" { // The index has no example.
			t.Run(name, func(t *testing.T) { typePage(t, "examples/"+name, ".") })
		}
	}
}

func TestPagesRunInATerminal(t *testing.T) {
	seed.SkipIfShort(t)
	for _, name := range []string{"workflow-language", "search", "events", "schedules", "workers", "testing", "errors", "compensation", "from-temporal", "policies", "http-calls", "mcp"} {
		t.Run(name, func(t *testing.T) { typePage(t, name, "") })
	}
}

func TestDeploymentTutorialRuns(t *testing.T) {
	seed.SkipIfShort(t)
	typePage(t, "deploying", ".")
}

func TestPagesShowTheFilesOfTheirExamples(t *testing.T) {
	pages := []string{"tutorial", "first-hour"}
	for _, name := range pagesIn(t, "examples") {
		pages = append(pages, "examples/"+name)
	}
	for _, page := range pages {
		eachBlock(t, page, func(language, file, shown string) string {
			if file == "" || language == "console" {
				return shown
			}
			source, err := os.ReadFile(filepath.Join(clone, file))
			if err != nil || string(source) != shown+"\n" && !*rewrite {
				t.Fatalf("docs/%s.md does not show %s as it is (%v); -rewrite copies it", page, file, err)
			}
			return strings.TrimSuffix(string(source), "\n")
		})
	}
}

// The page shows one copy of the workflow, and each directory has its own.
func TestJSONQuickStartsHaveTheSameWorkflow(t *testing.T) {
	shown, err := os.ReadFile(filepath.Join(clone, "examples/quickstart/go-json/checkout.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, language := range []string{"python", "typescript", "go", "java"} {
		path := filepath.Join(clone, "examples/quickstart/conductor-"+language, "checkout.json")
		if got, err := os.ReadFile(path); !bytes.Equal(got, shown) {
			t.Errorf("%s differs from the copy in go-json (%v)", path, err)
		}
	}
}

func pagesIn(t *testing.T, folder string) []string {
	names, err := filepath.Glob(filepath.Join(clone, "docs", folder, "*.md"))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s: %d pages, %v", folder, len(names), err)
	}
	for i, path := range names {
		names[i] = strings.TrimSuffix(filepath.Base(path), ".md")
	}
	return names
}

// eachBlock visits the fenced blocks of a page. With -rewrite, it replaces them with the results of visit.
func eachBlock(t *testing.T, name string, visit func(language, file, text string) string) {
	path := filepath.Join(clone, "docs", name+".md")
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.Split(string(page), "\n```")
	for i := 1; i < len(parts); i += 2 { // every second part is inside a fence
		info, text, _ := strings.Cut(parts[i], "\n")
		language, file, _ := strings.Cut(info, " ")
		parts[i] = info + "\n" + visit(language, file, text)
	}
	if now := strings.Join(parts, "\n```"); *rewrite && now != string(page) {
		if err := os.WriteFile(path, []byte(now), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// typePage runs the commands of a page in a shell, against a separate pawl dev. It runs them in a directory of the
// clone or, if none is given, in an empty directory where it saves the files that the page shows.
func typePage(t *testing.T, name, folder string) {
	t.Parallel()
	dir := filepath.Join(clone, folder)
	if folder == "" {
		dir = t.TempDir()
	}
	newLearner(t, dir).follow(name, folder == "")
}

// follow runs the commands of a page. With saveFiles, it also saves the files that the page shows.
func (l *learner) follow(name string, saveFiles bool) {
	t := l.t
	eachBlock(t, name, func(language, file, text string) string {
		if file != "" && saveFiles {
			if err := os.WriteFile(filepath.Join(l.dir, file), []byte(text+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if language != "console" || t.Failed() { // later commands may wait for the one that failed
			return text
		}
		if file != "" && file != filepath.Base(l.dir) { // The block belongs to another quick start.
			return text
		}
		return converse(t, l.enter, "\n"+text)[1:]
	})
}

// pageLimit is the timeout for all commands of a page, which may have to compile the server.
const pageLimit = 8 * time.Minute

// learner runs each line in a separate shell, so that each output can be compared. It carries variables
// over from one line to the next.
type learner struct {
	t         *testing.T
	ctx       context.Context
	abort     context.CancelFunc
	dir, node string
	env       []string
	// jobs has one function for each background command, which stops the command and waits for it.
	jobs []func()
}

func newLearner(t *testing.T, dir string) *learner {
	bin := t.TempDir()
	if err := os.Symlink(program(t), filepath.Join(bin, "pawl")); err != nil {
		t.Fatal(err)
	}
	_, addrs := startDev(t, "--nodes", "1")
	ctx, abort := context.WithTimeout(t.Context(), pageLimit)
	t.Cleanup(abort)
	return &learner{t: t, ctx: ctx, abort: abort, dir: dir, node: addrs[0],
		env: append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "PAWL_ADDR="+addrs[0], "PAWL_TIMEOUT="+pageLimit.String(),
			"GOFLAGS="+os.Getenv("GOFLAGS")+" -vet=off")} // else go test would analyse the whole server
}

// enter runs one line and returns its output.
func (l *learner) enter(line string) (out string, ok bool) {
	line = strings.ReplaceAll(line, firstNode, l.node)
	if pair, found := strings.CutPrefix(line, "export "); found {
		l.env = append(l.env, pair)
		return "", true
	}
	if strings.HasPrefix(line, "curl ") { // tests need no curl
		return post(l.ctx, new(reader).words(line)[1:])
	}
	if command, found := strings.CutSuffix(line, " &"); found {
		l.beside(command)
		return "", true
	}
	if job, found := strings.CutPrefix(line, "kill %"); found {
		n, err := strconv.Atoi(job)
		if err != nil || n < 1 || n > len(l.jobs) {
			return "no such job", false
		}
		l.jobs[n-1]()
		return "", true
	}
	if m := assignment.FindStringSubmatch(line); m != nil {
		var errs bytes.Buffer
		sh := l.shell(l.ctx, m[2])
		sh.Stderr = &errs
		value, err := sh.Output()
		l.env = append(l.env, m[1]+"="+strings.TrimSpace(string(value)))
		return errs.String(), err == nil
	}
	printed, err := l.shell(l.ctx, line).CombinedOutput()
	return strings.ReplaceAll(strings.TrimRight(string(printed), "\n"), l.node, firstNode), err == nil
}

// beside runs a worker in the background until the page kills it or the test ends.
func (l *learner) beside(line string) {
	ctx, stop := context.WithCancelCause(l.ctx)
	sh, ended, killed := l.shell(ctx, line), make(chan struct{}), errors.New("killed by the page")
	l.jobs = append(l.jobs, func() { stop(killed); <-ended })
	l.t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		if out, err := sh.CombinedOutput(); l.t.Context().Err() == nil && !errors.Is(context.Cause(ctx), killed) {
			l.t.Errorf("$ %s &\nhas ended: %v\n%s", line, err, out)
			l.abort()
		}
	}()
}

// shell returns a command whose child processes are stopped together with it.
func (l *learner) shell(ctx context.Context, line string) *exec.Cmd {
	sh := exec.CommandContext(ctx, "sh", "-c", line)
	sh.Dir, sh.Env, sh.WaitDelay = l.dir, l.env, runLimit
	sh.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	sh.Cancel = func() error { return syscall.Kill(-sh.Process.Pid, syscall.SIGTERM) }
	return sh
}
