//go:build unix

package ledger_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/test/serverless/simulator"
)

var serverless = flag.Bool("serverless", false, "run the family builds under the serverless runtimes of Python and TypeScript")

const (
	// invocationTimeout leaves time for the steps that the bank holds until a fault. ledger.mjs has the same value.
	invocationTimeout = 2 * time.Minute
	wakeSecret        = "the-wake-secret-of-the-ledger-test"
)

// serverlessCommands start the interpreters under the runtimes that "make serverless-packages" installs.
var serverlessCommands = map[string][]string{
	"python":     {"../serverless/.venv/bin/python", "-m", "awslambdaric", "serverless.handler"},
	"typescript": {"node", "../serverless/programs/typescript/ledger.mjs"},
}

// deployServerless deploys a build on a simulated platform, unless it has one. The platform drops the next wake, and
// repeats the one after it. The result kills the build's processes.
func (o *rollout) deployServerless(i int, env []string) (kill func()) {
	if o.platforms[i] == nil {
		o.platforms[i] = o.round.startPlatform(i, append(env, "PAWL_WAKE_SECRET="+wakeSecret, "PYTHONPATH=programs/python:../../sdk/python/src", "no_proxy=127.0.0.1"))
	}
	o.platforms[i].Inject(simulator.Drop, simulator.Repeat)
	return o.platforms[i].KillAll
}

func (r *round) startPlatform(i int, env []string) *simulator.Platform {
	name := fmt.Sprint("build", i)
	log, file := testlog.File(r.t, name), filepath.Join(r.fleet.Dir, name+".json")
	p := simulator.New(simulator.Config{Lambda: r.language == "python", Timeout: invocationTimeout, Command: func() *exec.Cmd { return r.newProcess(log, env...) }})
	r.t.Cleanup(func() { r.t.Logf("the platform of %s: %+v", buildNames[i], p.Stats()); p.Close() })
	check(r.t, os.WriteFile(file, []byte(encode(object{"name": name, "type": "webhook", "configuration": object{"url": p.URL, "secret": wakeSecret}})), 0o600))
	execute(r.t, r.fleet.Command("integration", "put", file))
	execute(r.t, r.fleet.Command("build", "wake", buildNames[i], "--sink", "webhook:"+name))
	return p
}
