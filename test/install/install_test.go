package install

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testwait"
)

func TestFourCommandsInPython(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run(`"$PYTHON" -m venv --without-pip "$HOME/venv"`) // Installing pip into it would take seconds.
	s.fourCommands(
		`"$PYTHON" -m pip --python "$HOME/venv" install --no-compile "$DIST"/pawl_sdk-*.whl "$DIST"/pawl_server-*.whl pytest`,
		"pawl new python .",
		`PATH=/nonexistent "$HOME/venv/bin/pytest"`, // The test kit must find the server without the PATH.
		"pawl sandbox --nodes 1 -- python demo.py")
	s.developmentLoop("pawl", "pawl dev -- python worker.py", "python worker.py", "orders.py")
}

func TestFourCommandsInTypeScript(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	// The prefix stops npm from selecting a project above the temporary directory.
	s.fourCommands(
		`npm install --prefix . "$DIST"/pawlhq-sdk-*.tgz "$DIST"/pawlhq-server-*.tgz `+*tools,
		"node_modules/.bin/pawl new typescript .",
		"npm test",
		"npm run demo")
	s.run("npm run check")
	s.run("node --import tsx orders.test.ts") // The test kit must find the server without npm's PATH.
	s.developmentLoop("node_modules/.bin/pawl", "npm run dev", "node --import tsx worker.ts", "orders.ts")
}

// fourCommands checks that the project's test passes, and that the demo charges its order once, completes it and exits.
func (s *shell) fourCommands(install, create, test, demo string) {
	began := time.Now()
	s.run(install)
	s.run(create)
	if out := s.run(test); !regexp.MustCompile(`\b1 passed|pass 1\b`).MatchString(out) {
		s.t.Errorf("got\n%s\nwant one passed test", out)
	}
	want := regexp.MustCompile(`(?s)charged 500 cents.*kill -9 \d+.*order completed:.*receipt-500.*P7`)
	if out := s.run(demo); !want.MatchString(out) || strings.Count(out, "charged") != 1 {
		s.t.Fatalf("got\n%s\nwant one charge and %s", out, want)
	}
	s.t.Logf("the four commands took %.1f s", time.Since(began).Seconds())
}

// developmentLoop checks that an edit reaches the worker, and that a separate worker survives a restart of the server.
func (s *shell) developmentLoop(pawl, dev, worker, source string) {
	order := func(cents string) {
		testwait.NoError(s.t, "the function is registered", func() error {
			return s.command(s.t.Context(), pawl+" definition get process_order").Run()
		})
		s.run(pawl + ` execution start process_order --input '{"cents": ` + cents + `}'`)
	}
	j := s.start(dev)
	s.env = append(s.env, j.await(`(PAWL_ADDR=\S+)\n`))
	j.await("pawl dev: started")
	path := filepath.Join(s.dir, source)
	check(os.WriteFile(path, bytes.ReplaceAll(must(os.ReadFile(path)), []byte("charged"), []byte("billed")), 0o644))
	j.await("(?s)" + source + " changed; restarting.*pawl dev: started")
	order("100")
	j.await("billed 100 cents")
	j.stop()

	s.env = append(s.env, "PAWL_ADDR="+must(ports.Free(1))[0])
	j = s.start(worker)
	for _, cents := range []string{"200", "300"} {
		server := s.start(pawl + " dev --nodes 1 --listen $PAWL_ADDR")
		server.await("ready in")
		order(cents)
		j.await("billed " + cents + " cents")
		if cents == "300" {
			j.stop() // A worker that has no server waits for its drain timeout.
		}
		server.stop()
	}
}

// sdk/python/tests/test_packaging.py is the equivalent test for pip.
func TestNpmInstallsTheSDKFromAGitURL(t *testing.T) {
	env := append(os.Environ(), "REPOSITORY="+t.TempDir(), "npm_config_prefer_offline=true", "npm_config_audit=false")
	// The test uses a new repository, because the checkout may have uncommitted changes.
	(&shell{t, "../..", env}).run(`git ls-files -co --exclude-standard package.json .gitignore sdk/typescript | tar cf - -T - | tar xf - -C "$REPOSITORY" &&
		cd "$REPOSITORY" && git init -q && git add . && git -c user.name=test -c user.email=test@example.org commit -qm test`)
	s := &shell{t, t.TempDir(), env}
	for _, install := range []string{`npm install --prefix . "git+file://$REPOSITORY"`, "npm ci"} {
		s.run(install)
		s.run(`node --input-type=module -e "import { serve } from '@pawlhq/sdk'; import { testKit } from '@pawlhq/sdk/testing'"`)
		s.run(`node -e "require('@pawlhq/sdk').step('charge', () => 1)"`)
	}
}
