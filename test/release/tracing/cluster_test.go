package tracing

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
)

var bin = flag.String("bin", "", "directory with pawl-static, otlpreceiver and tracing-program; make ship-tracing builds them")

const (
	testTimeout = 4 * time.Minute
	traceURL    = "https://traces.example/trace/"
)

// prefixes selects the programs. The Python program runs once with def and once with async def.
var prefixes = []string{"go", "python", "asyncio", "typescript"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is a fleet of nodes that export their spans to a receiver.
type cluster struct {
	*fleet.Fleet
	t        *testing.T
	ctx      context.Context
	receiver *receiver
	client   *pawl.Client
}

// newCluster starts the receiver, but no node. It removes the user's OpenTelemetry settings, so that no span
// leaves this machine.
func newCluster(t *testing.T, nodes int) *cluster {
	if *bin == "" {
		t.Skip("run make ship-tracing")
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "OTEL_") || name == "TRACEPARENT" || name == "TRACESTATE" {
			t.Setenv(name, "") // restores the value after the test
			must(t, os.Unsetenv(name))
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	c := &cluster{t: t, ctx: ctx, receiver: startReceiver(t)}
	var err error
	c.Fleet, err = fleet.New(testlog.Dir(t), nodes, "lan")
	must(t, err)
	c.Program = filepath.Join(*bin, "pawl-static")
	for _, n := range c.Nodes {
		n.Program = c.Program
	}
	return c
}

// start starts the nodes, which export to an address with an OTLP protocol.
func (c *cluster) start(protocol, address string) {
	c.t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", protocol)
	c.t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+address)
	c.t.Setenv("PAWL_TRACE_URL", traceURL+"{trace_id}")
	c.t.Cleanup(func() {
		c.Stop()
		if c.t.Failed() {
			for _, n := range c.Nodes {
				c.t.Logf("log of %s: %s", n.Name, n.LastLog())
			}
		}
	})
	must(c.t, c.Start(c.ctx))
	var err error
	c.client, err = pawl.Dial(c.ctx, c.ClientOptions()...)
	must(c.t, err)
	c.t.Cleanup(c.client.Close)
	c.apply(`{"name": "probe", "version": 1, "tasks": [{"name": "noop", "taskReferenceName": "noop", "type": "NOOP"}]}`)
	// A new cluster turns tracing on shortly after its first election.
	testwait.Until(c.t, "an execution with a trace", func() bool { return c.get(c.run("probe")).Execution.TraceId != "" })
}

func (c *cluster) apply(format string, args ...any) {
	c.t.Helper()
	must(c.t, c.client.Apply(c.ctx, fmt.Appendf(nil, format, args...)))
}

type empty struct{}

func definition(name string) pawl.Definition[empty, empty] {
	return pawl.Definition[empty, empty]{Name: name}
}

// run runs a workflow to its end, and returns the execution id.
func (c *cluster) run(name string) string {
	c.t.Helper()
	e, err := definition(name).Start(c.ctx, c.client, empty{})
	must(c.t, err)
	c.wait(e.ID)
	return e.ID
}

func (c *cluster) wait(id string) {
	c.t.Helper()
	_, err := definition("").Execution(c.client, id).Wait(c.ctx)
	must(c.t, err)
}

// awaitExport waits until every node knows that all spans have been sent. It fails if a node has dropped any.
func (c *cluster) awaitExport() {
	c.t.Helper()
	for _, n := range c.Nodes {
		testwait.NoError(c.t, "the export of all spans", func() error {
			resp, err := c.HTTPClient().Get(c.URL(n.Client) + "/metrics")
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err != nil {
				return err
			}
			lines := strings.Split(string(body), "\n")
			for _, line := range lines {
				if strings.HasPrefix(line, "pawl_spans_dropped_total") && !strings.HasSuffix(line, " 0") {
					c.t.Fatalf("%s has dropped spans: %s", n.Name, line)
				}
			}
			if !slices.Contains(lines, "pawl_spans_waiting 0") {
				return fmt.Errorf("%s still has unsent spans", n.Name)
			}
			return nil
		})
	}
}

// process is a running program.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	output bytes.Buffer
}

// program starts one of the programs that the package comment describes.
func (c *cluster) program(prefix string, args ...string) *process {
	command := map[string][]string{
		"go":         {filepath.Join(*bin, "tracing-program")},
		"python":     {"programs/python/.venv/bin/python", "programs/python/main.py"},
		"asyncio":    {"programs/python/.venv/bin/python", "programs/python/main.py"},
		"typescript": {"node", "programs/typescript/main.mjs"},
	}[prefix]
	return c.launch(nil, slices.Concat(command, []string{prefix}, args)...)
}

// launch starts a client of the cluster with additional environment variables.
func (c *cluster) launch(environment []string, args ...string) *process {
	p := &process{t: c.t, cmd: exec.CommandContext(c.ctx, args[0], args[1:]...)}
	p.cmd.Stdout, p.cmd.Stderr = &p.output, &p.output
	var addresses []string
	for _, address := range c.Addresses() {
		addresses = append(addresses, c.URL(address))
	}
	p.cmd.Env = slices.Concat(c.Environment(), environment, []string{
		"PAWL_ADDR=" + strings.Join(addresses, ","), "PYTHONPATH=../../../sdk/python/src", "OTEL_SERVICE_NAME=test",
		"OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf", "OTEL_EXPORTER_OTLP_ENDPOINT=http://" + c.receiver.http, "OTEL_BSP_SCHEDULE_DELAY=100",
	})
	if c.Keys != "" {
		token, err := c.RootToken()
		must(c.t, err)
		p.cmd.Env = append(p.cmd.Env, "PAWL_TOKEN="+token)
	}
	must(c.t, p.cmd.Start())
	c.t.Cleanup(func() {
		if p.cmd.ProcessState == nil {
			p.kill()
			c.t.Logf("output of %s: %s", p.cmd, &p.output)
		}
	})
	return p
}

// wait waits for a successful exit, and returns the output.
func (p *process) wait() string {
	p.t.Helper()
	if err := p.cmd.Wait(); err != nil {
		p.t.Fatalf("%s: %v\n%s", p.cmd, err, &p.output)
	}
	return strings.TrimSpace(p.output.String())
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // It may have exited.
	_ = p.cmd.Wait()
}

// stop shuts workers down gracefully, so that they export their remaining spans.
func stop(workers ...*process) {
	for _, p := range workers {
		p.t.Helper()
		must(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, p := range workers {
		p.wait()
	}
}

// programs starts every program with the same arguments.
func (c *cluster) programs(args ...string) []*process {
	var all []*process
	for _, prefix := range prefixes {
		all = append(all, c.program(prefix, args...))
	}
	return all
}
