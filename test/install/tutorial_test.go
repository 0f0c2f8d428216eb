package install

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/ports"
)

// commandTimeout limits one command of the tutorial, which may have to wait until the Go SDK is compiled.
const commandTimeout = 4 * time.Minute

var (
	// headingOrBlock captures a heading, or the language, file name and text of a code block.
	headingOrBlock = regexp.MustCompile("(?ms)^(#[^\n]+)|^```(\\w+) ?(\\S*)\n(.*?)^```")
	generatedID    = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

// The test follows docs/tutorial.md in an empty directory: it saves the program, applies the diffs and runs the commands.
func TestTutorial(t *testing.T) {
	t.Parallel()
	page := strings.NewReplacer(
		"tsx typescript @types/node", *tools, // The offline cache has only these versions.
		"python3 -m venv", `"$PYTHON" -m venv --without-pip`, // Installing pip would take seconds.
		"pip install", `"$PYTHON" -m pip --python .venv install --no-compile`,
	).Replace(string(must(os.ReadFile("../../docs/tutorial.md"))))
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		page = strings.NewReplacer("*linux*x86_64", "*", "linux-x64-*", "*").Replace(page)
	}
	for _, language := range []string{"Python", "TypeScript", "Go"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			term := newTerminal(t)
			term.follow(page, language)
			if ledger := term.run("cat ledger.txt"); strings.Count(ledger, " charge ") != 5 {
				t.Errorf("got\n%s\nwant four charges and one ignored request", ledger)
			}
			if language == "TypeScript" { // tsx does not check types.
				term.run("tsc --noEmit --strict --skipLibCheck --module nodenext --types node orders.ts")
			}
		})
	}
}

// terminal runs commands in one bash process, so variables and background jobs work as they do for a reader.
type terminal struct {
	t         *testing.T
	dir, logs string
	input     io.Writer
	exitCodes *bufio.Scanner
	kill      func()
}

func newTerminal(t *testing.T) *terminal {
	s, address := newShell(t), must(ports.Free(1))[0]
	// The page needs the usual tools and Go's caches, so the shell keeps the caller's PATH and HOME.
	inherited := slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "PAWL_") })
	s.env = slices.Concat(inherited, s.env, []string{
		"HOME=" + os.Getenv("HOME"), "PATH=" + os.Getenv("PATH"), "CLONE=" + must(filepath.Abs("../..")),
		"PAWL_LISTEN=" + address, "PAWL_ADDR=" + address, "PAWL_CONTEXT_FILE=" + filepath.Join(os.DevNull, "none"),
		"GOPROXY=off", "GOFLAGS=" + os.Getenv("GOFLAGS") + " -ldflags=-s",
	})
	bash := s.command(t.Context(), "exec bash")
	bash.Cancel = func() error { return platform.SignalGroup(bash.Process.Pid, syscall.SIGKILL) }
	term := &terminal{t, s.dir, t.TempDir(), must(bash.StdinPipe()), bufio.NewScanner(must(bash.StdoutPipe())), func() { _ = bash.Cancel() }}
	check(bash.Start())
	t.Cleanup(func() { term.kill(); _ = bash.Wait() })
	return term
}

// follow executes the code blocks of a page, except those in the tabs of other languages.
func (term *terminal) follow(page, language string) {
	var program string
	var inOtherTab bool
	for _, match := range headingOrBlock.FindAllStringSubmatch(page, -1) {
		switch heading, kind, file, text := match[1], match[2], match[3], match[4]; {
		case heading != "":
			inOtherTab = heading != "### "+language && slices.Contains([]string{"### Python", "### TypeScript", "### Go"}, heading)
		case inOtherTab:
		case file != "":
			program = filepath.Join(term.dir, filepath.Base(file))
			check(os.WriteFile(program, []byte(text), 0o644))
		case kind == "diff":
			term.applyDiff(program, text)
		case kind == "console":
			term.runTranscript(text)
		default:
			term.t.Fatalf("cannot execute this block:\n%s", match[0])
		}
	}
}

func (term *terminal) applyDiff(path, diff string) {
	var before, after string
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}
	source := string(must(os.ReadFile(path)))
	if n := strings.Count(source, before); n != 1 {
		term.t.Fatalf("got %d matches for this diff, want 1:\n%s", n, diff)
	}
	check(os.WriteFile(path, []byte(strings.Replace(source, before, after, 1)), 0o644))
}

// runTranscript runs each line that starts with $. A command must print the text below it, or succeed if there is none.
func (term *terminal) runTranscript(text string) {
	for _, entry := range strings.Split("\n"+strings.TrimSpace(text), "\n$ ")[1:] {
		line, want, hasOutput := strings.Cut(entry, "\n")
		if !hasOutput {
			term.run(line)
		} else if got, _ := term.enter(line); generatedID.ReplaceAllString(got, "ID") != generatedID.ReplaceAllString(want, "ID") {
			term.t.Errorf("$ %s\ngot\n%s\nwant\n%s", line, got, want)
		}
	}
}

// run returns the output of a command line, and fails the test if the command fails.
func (term *terminal) run(line string) string {
	out, ok := term.enter(line)
	if !ok {
		term.t.Fatalf("$ %s\n%s", line, out)
	}
	return out
}

// enter returns the output of a command line, and whether it succeeded. A failed test logs the output of background jobs.
func (term *terminal) enter(line string) (out string, ok bool) {
	log := must(os.CreateTemp(term.logs, ""))
	check(log.Close())
	output := func() string { return strings.TrimSpace(string(must(os.ReadFile(log.Name())))) }
	term.t.Cleanup(func() {
		if term.t.Failed() && strings.HasSuffix(line, "&") {
			term.t.Logf("$ %s\n%s", line, output())
		}
	})
	defer time.AfterFunc(commandTimeout, term.kill).Stop()
	fmt.Fprintf(term.input, "{ %s\n} </dev/null >'%s' 2>&1; echo $?\n", line, log.Name())
	if !term.exitCodes.Scan() {
		term.t.Fatalf("$ %s\n%s\nthe command timed out, or the shell exited", line, output())
	}
	return output(), term.exitCodes.Text() == "0"
}
