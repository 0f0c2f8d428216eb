package serverless

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/serverless/simulator"
)

var serverBinary = flag.String("pawl", "", "the absolute path of the server binary")

// timeout is the duration of an invocation. The programs have the same value.
const timeout = 8 * time.Second

var runtimes = map[string]string{
	"lambda":  ".venv/bin/python -m awslambdaric shop.handler",
	"uvicorn": ".venv/bin/python -m uvicorn --host 127.0.0.1 --port $PORT --lifespan on shop:app",
	"node":    "node programs/typescript/shop.mjs",
	"golang":  "../../bin/serverless-worker",
}

type cluster struct {
	*fleet.Fleet
	client *pawl.Client
	apps   []*application
}

// application is one runtime with its own build, platform and ledger.
type application struct {
	*cluster
	name, build, secret string
	platform            *simulator.Platform
	ledger              *ledger
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startCluster(t *testing.T, nodes int, secret string) *cluster {
	if *serverBinary == "" {
		t.Skip(`run "make serverless"`)
	}
	t.Parallel()
	f, err := fleet.New(testlog.Dir(t), nodes, "wan")
	check(t, err)
	t.Cleanup(f.Stop)
	f.Program = *serverBinary
	for _, n := range f.Nodes {
		n.Program = f.Program
	}
	f.Set("--allow-addresses", "127.0.0.1/32")
	check(t, f.Start(t.Context()))
	c := &cluster{Fleet: f}
	c.client, err = pawl.Dial(t.Context(), f.ClientOptions()...)
	check(t, err)
	t.Cleanup(c.client.Close)
	for name := range runtimes {
		c.apps = append(c.apps, c.deploy(t, name, secret))
	}
	return c
}

func (c *cluster) deploy(t *testing.T, name, secret string) *application {
	a := &application{cluster: c, name: name, build: name + "/1", secret: secret,
		ledger: &ledger{released: make(chan struct{}), requests: map[string][]effect{}}}
	ledgerServer, log := httptest.NewServer(a.ledger), testlog.File(t, name)
	t.Cleanup(ledgerServer.Close)
	a.platform = simulator.New(simulator.Config{Lambda: name == "lambda", Timeout: timeout, Command: func() *exec.Cmd {
		cmd := exec.Command("sh", "-c", "exec "+runtimes[name])
		cmd.Stdout, cmd.Stderr = log, log
		cmd.Env = append(c.Environment(), "PAWL_ADDR="+strings.Join(c.Addresses(), ","), "PAWL_BUILD="+a.build, "PAWL_WAKE_SECRET="+secret,
			"LEDGER="+ledgerServer.URL, "PYTHONPATH=programs/python:../../sdk/python/src", "no_proxy=127.0.0.1")
		return cmd
	}})
	t.Cleanup(a.platform.Close)
	return a
}

// phase runs a subtest for all runtimes concurrently, and stops the test if one fails.
func (c *cluster) phase(t *testing.T, name string, test func(*testing.T, *application)) {
	var all sync.WaitGroup
	for _, a := range c.apps {
		all.Go(func() { t.Run(name+"/"+a.name, func(t *testing.T) { test(t, a) }) })
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
}

// try runs the CLI, and returns an error unless its output, followed by its exit code, contains each text.
func (c *cluster) try(line string, texts ...string) error {
	cmd := c.Command(strings.Fields(line)...)
	out, _ := cmd.CombinedOutput()
	got := fmt.Sprintf("%s exit=%d", strings.Join(strings.Fields(string(out)), " "), cmd.ProcessState.ExitCode())
	for _, want := range texts {
		if !strings.Contains(got, want) {
			return fmt.Errorf("pawl %s: got %s, want %s", line, got, want)
		}
	}
	return nil
}

func (c *cluster) run(t *testing.T, line string) {
	t.Helper()
	check(t, c.try(line, "exit=0"))
}

func (c *cluster) put(t *testing.T, line, format string, args ...any) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "document.json")
	check(t, os.WriteFile(file, fmt.Appendf(nil, format, args...), 0o600))
	c.run(t, line+" "+file)
}

// awaitResponse polls a path of the first node until the response contains a text.
func (c *cluster) awaitResponse(t *testing.T, path, want string) {
	t.Helper()
	testwait.NoError(t, path, func() error {
		res, err := c.HTTPClient().Get(c.URL(c.Nodes[0].Client) + path)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		got, err := io.ReadAll(res.Body)
		if err == nil && !strings.Contains(string(got), want) {
			err = fmt.Errorf("got %s, want %s", got, want)
		}
		return err
	})
}

func (a *application) putIntegration(t *testing.T, url, secret string) {
	t.Helper()
	a.put(t, "integration put", `{"name":%q,"type":"webhook","configuration":{"url":%q,"secret":%q}}`, a.name, url, secret)
}

func (a *application) wakeCommand() string {
	return "build wake " + a.build + " --sink webhook:" + a.name
}

func release(t *testing.T, a *application) {
	a.putIntegration(t, a.platform.URL, a.secret)
	a.run(t, a.wakeCommand())
	a.run(t, "build promote "+a.build)
}

// start starts a function. An order with the prefix "durable_" selects the function's forward-only version.
func (a *application) start(t *testing.T, function, order string) *pawl.Execution[any] {
	t.Helper()
	forwardOnly := strings.HasPrefix(order, "durable_")
	if forwardOnly {
		function = "durable_" + function
	}
	e, err := pawl.Definition[any, any]{Name: a.name + "_" + function}.Start(t.Context(), a.client, map[string]string{"order": order})
	check(t, err)
	info, err := e.Info(t.Context())
	check(t, err)
	if info.ForwardOnly != forwardOnly {
		t.Fatalf("order %s has forward_only=%t, want %t", order, info.ForwardOnly, forwardOnly)
	}
	return e
}

func (a *application) awaitIdle(t *testing.T) {
	t.Helper()
	a.awaitResponse(t, "/demand?build="+a.build, `"demand":0`)
	testwait.Until(t, "the end of all invocations", func() bool { return a.platform.Stats().Active == 0 })
}

func outcome(t *testing.T, e *pawl.Execution[any]) error {
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	_, err := e.Wait(ctx)
	return err
}
