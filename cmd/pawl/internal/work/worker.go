package work

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/supervisor"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/charset"
	"github.com/pawlhq/pawl/internal/platform"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/transport/document"
)

// NewWorker returns the command "pawl worker".
func NewWorker(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("worker", "List workers, or run a command as a worker", "  pawl worker run --type resize --exec ./resize.sh", nil, newWorkerList(g), newWorkerRun(g))
}

type workerFlags struct {
	types       []string
	command     string
	concurrency int
	name        string
	inherit     bool
}

func newWorkerRun(g *cli.Globals) *cobra.Command {
	var f workerFlags
	c := &cobra.Command{
		Use: "run", Short: "Run a shell command for each task of a type",
		Long: `Run a shell command for each task. The command reads the task's input as JSON on
standard input and writes its result as a JSON object to standard output. A
non-zero exit code fails the attempt, with the end of standard error as the
reason. PAWL_TASK_ID, PAWL_EXECUTION_ID, PAWL_LEASE, PAWL_ATTEMPT and
PAWL_IDEMPOTENCY_KEY are set in the command's environment. PAWL_TOKEN and the
other credential variables are removed from it, unless you pass
--inherit-credentials. If the cluster has tracing on, TRACEPARENT and TRACESTATE
identify the span of the attempt.

The task ends when the command exits, even if the command started background
processes. If the task is canceled or its lease is lost, the command's process
group gets SIGTERM, and SIGKILL 2 seconds later. After Ctrl-C or SIGTERM, the
worker gives running commands 10 seconds to finish.`,
		Example: "  pawl worker run --type resize --exec './resize.sh --fast' --concurrency 4", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(f.types) == 0 || f.command == "" {
				return cli.Usagef("pass a task type with --type and a command with --exec")
			}
			if f.concurrency < 1 || f.concurrency > maxConcurrency {
				return cli.Usagef("concurrency: %d is not from 1 to %d", f.concurrency, maxConcurrency)
			}
			return runWorker(cmd, g, f)
		},
	}
	c.Flags().StringArrayVar(&f.types, "type", nil, "task type; repeatable")
	c.Flags().StringVar(&f.command, "exec", "", "command to run with sh, or with cmd.exe on Windows")
	c.Flags().IntVar(&f.concurrency, "concurrency", 1, "maximum number of concurrent tasks for each type")
	c.Flags().StringVar(&f.name, "name", "", "worker name shown on tasks (default: host name and process id)")
	c.Flags().BoolVar(&f.inherit, "inherit-credentials", false, "keep PAWL_TOKEN and the other credential variables in the command's environment")
	return c
}

// maxConcurrency bounds the commands that run at a time: each is a process.
const maxConcurrency = 1000

// connectWorker retries for as long as the cluster asks for it, for example while the issuer of the worker's
// JWT is down. It fails if no node responds, because the address may be wrong.
func connectWorker(cmd *cobra.Command, g *cli.Globals) (*pawl.Client, error) {
	log := pawl.WithLogger(slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
	for {
		if c, err := g.Connect(cmd.Context(), log); !cli.IsBackoffRequest(err) || cmd.Context().Err() != nil {
			return c, err
		}
	}
}

func runWorker(cmd *cobra.Command, g *cli.Globals, f workerFlags) error {
	c, err := connectWorker(cmd, g)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := refuseFunctions(cmd.Context(), c, f.types); err != nil {
		return err
	}
	var opts []pawl.WorkerOption
	if f.name != "" {
		opts = append(opts, pawl.WithName(f.name))
	}
	// The command processes untrusted input, and its error output is stored in the cluster.
	environment := cli.EnvironmentWithoutCredentials()
	if f.inherit {
		environment = os.Environ()
	}
	if g.Namespace() != "" {
		environment = append(environment, cli.NamespaceVariable+"="+g.Namespace())
	}
	w := pawl.NewWorker(c, opts...)
	for _, t := range f.types {
		pawl.Handle(w, t, func(ctx context.Context, t *pawl.Task[json.RawMessage]) (json.RawMessage, error) {
			return RunCommand(ctx, f.command, environment, t)
		}, pawl.WithConcurrency(f.concurrency))
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "working on %s for %s, up to %s per type at a time; press Ctrl-C to stop\n", strings.Join(f.types, ", "), g.Address+cli.InNamespace(g.Namespace()), cli.Count(f.concurrency, "task"))
	if err := cli.PrintJSONIf(g.JSON(), cmd, map[string]any{"types": f.types, "address": g.Address, "concurrency": f.concurrency}); err != nil {
		return err
	}
	return w.Run(cmd.Context())
}

// functionLookupTime limits the check for functions, because a worker must also start while there is no leader.
const functionLookupTime = 3 * time.Second

// refuseFunctions rejects the task types of durable functions. It accepts a type whose definition it cannot read,
// because the server also keeps an ordinary worker from finishing a function.
func refuseFunctions(ctx context.Context, c *pawl.Client, types []string) error {
	ctx, cancel := context.WithTimeout(ctx, functionLookupTime)
	defer cancel()
	for _, taskType := range types {
		name, version, ok := def.ParseFunctionQueue(taskType)
		if !ok {
			continue
		}
		res, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: name, Version: version})
		if err != nil {
			continue
		}
		if plan, _ := def.Recompile([]byte(res.Definition.Source)); plan != nil && plan.Function {
			return cli.Refusalf(string(fsm.Conflict), "type: %s is a durable function, which a command cannot run; start the program that declares it and calls serve() (Serve in Go)", taskType)
		}
	}
	return nil
}

// RunCommand runs the shell command of a worker for one task, and returns the task's output.
func RunCommand(ctx context.Context, line string, environment []string, t *pawl.Task[json.RawMessage]) (json.RawMessage, error) {
	c := taskProcess(ctx, line)
	c.Stdin = bytes.NewReader(t.Input)
	c.Env = append(cli.EnvironmentWithTrace(environment, t.Trace), "PAWL_TASK_ID="+t.ID, "PAWL_EXECUTION_ID="+t.Execution,
		fmt.Sprintf("PAWL_LEASE=%d", t.Lease), fmt.Sprintf("PAWL_ATTEMPT=%d", t.Attempt), "PAWL_IDEMPOTENCY_KEY="+t.IdempotencyKey)
	var out beginning
	c.Stdout = &out
	if err := runProcess(c); err != nil {
		return nil, err
	}
	if out.size > cli.MaxPayload {
		return nil, pawl.Terminal(fmt.Errorf("standard output %w", &document.TooLargeError{Size: out.size, Most: cli.MaxPayload}))
	}
	result, err := charset.Text(out.kept)
	if err != nil {
		return nil, pawl.Terminal(fmt.Errorf("standard output: %w", err))
	}
	if result = bytes.TrimSpace(result); len(result) == 0 {
		return json.RawMessage("{}"), nil
	}
	err = document.Check(result)
	if err == nil && result[0] != '{' {
		err = errors.New("it must start with {")
	}
	if err != nil {
		return nil, pawl.Terminal(fmt.Errorf("standard output is not a JSON object: %w", err))
	}
	return result, nil
}

// beginning keeps what fits into a payload of what a command writes, and counts the rest.
type beginning struct {
	kept []byte
	size int64
}

// Write takes everything.
func (b *beginning) Write(p []byte) (int, error) {
	b.size += int64(len(p))
	b.kept = append(b.kept, p[:min(len(p), cli.MaxPayload-len(b.kept))]...)
	return len(p), nil
}

func newWorkerList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the workers connected to any node", Aliases: []string{"ls"},
		Long: `List the workers of the whole cluster, with their free slots, their leased
tasks, and the tasks per second dispatched to them in the last 10 seconds. A
polling worker is listed for 30 seconds after its last poll, or for 10 minutes
while it holds a task.`,
		Example: "  pawl worker list\n  pawl worker list -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Workers().List(ctx, &apiv1.ListWorkersRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				if len(res.Unreached) > 0 {
					fmt.Fprintln(cmd.ErrOrStderr(), UnreachedText(res))
				}
				_, err = fmt.Fprintln(cmd.OutOrStdout(), strings.Join(WorkerLines(res.Workers, time.Now()), "\n"))
				return err
			})
		},
	}
}

// WorkerLines returns the lines of the table of workers. It has a column for the application only if a worker names one.
func WorkerLines(workers []*apiv1.Worker, now time.Time) []string {
	named := slices.ContainsFunc(workers, func(w *apiv1.Worker) bool { return w.Application != "" })
	row := func(worker, application string, others ...string) []string {
		if named {
			return append([]string{worker, application}, others...)
		}
		return append([]string{worker}, others...)
	}
	return cli.TableLines(func(t *cli.Table) {
		for _, w := range workers {
			by := "stream"
			if w.Polls {
				by = "polls"
			} else if w.BlockedMillis > 0 {
				by = "blocked"
			}
			t.WideRow(row(cli.TextOrDash(w.Name != "", w.Name), cli.TextOrDash(w.Application != "", w.Application), w.Node, by,
				fmt.Sprint(w.Free), fmt.Sprint(w.Leased), fmt.Sprintf("%.1f", w.Rate), cli.Elapsed(w.Seen, now), strings.Join(w.Queues, ","))...)
		}
	}, row("WORKER", "APPLICATION", "NODE", "MODE", "FREE", "LEASED", "TASKS/S", "SEEN", "QUEUES")...)
}

// UnreachedText returns the warning that some nodes did not report their workers.
func UnreachedText(res *apiv1.ListWorkersResponse) string {
	return "the list may be incomplete: no response from node " + cli.InLine(strings.Join(res.Unreached, ", "))
}

const (
	// outputDelay is how long output is still read after a command has exited. A background process
	// inherits the command's pipes, and may never close them.
	outputDelay = time.Second
	// stopGrace is the time between SIGTERM and SIGKILL. A worker that shuts down waits longer than this.
	stopGrace = 2 * time.Second
	// maxStderr limits the reason taken from standard error. A reason has at most 500 bytes, and the
	// execution's reason also has to hold the task id, the status and the exit code.
	maxStderr = 350
	// stderrBuffer leaves space for trailing white space and for UTF-16.
	stderrBuffer = 64 << 10
)

// taskProcess returns a shell command with its own process group, so that Ctrl-C in the terminal
// reaches only the worker. When ctx ends, the whole group is stopped.
func taskProcess(ctx context.Context, line string) *exec.Cmd {
	c := platform.Shell(ctx, line)
	platform.OwnGroup(c)
	c.WaitDelay = outputDelay
	c.Cancel = func() error {
		supervisor.StopGroup(c.Process.Pid, stopGrace)
		return nil
	}
	return c
}

// runProcess runs c. Its error ends with the last lines of standard error.
func runProcess(c *exec.Cmd) error {
	var stderr tailBuffer
	c.Stderr = &stderr
	err := c.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) { // the command itself succeeded
		return nil
	}
	if text := stderr.text(); text != "" {
		return fmt.Errorf("%w: %s", err, text)
	}
	return err
}

// tailBuffer keeps the end of a stream, and its first bytes, which may be a byte order mark.
type tailBuffer struct{ kept []byte }

// Write never fails.
func (b *tailBuffer) Write(p []byte) (int, error) {
	const head = 4
	b.kept = append(b.kept, p...)
	if len(b.kept) > 2*stderrBuffer {
		from := (len(b.kept) - stderrBuffer) &^ 3 // keeps UTF-16 and UTF-32 aligned
		b.kept = append(b.kept[:head], b.kept[from:]...)
	}
	return len(p), nil
}

// text returns at most maxStderr bytes of the end, starting at a line or at least at a character.
func (b *tailBuffer) text() string {
	raw := b.kept
	if decoded, err := charset.Text(raw); err == nil {
		raw = decoded
	}
	text := strings.TrimSpace(strings.ToValidUTF8(string(raw), "\uFFFD"))
	if len(text) <= maxStderr {
		return text
	}
	text = strings.ToValidUTF8(text[len(text)-maxStderr:], "")
	if partial, rest, ok := strings.Cut(text, "\n"); ok && len(partial) < len(rest) {
		text = "\n" + rest
	}
	return "…" + text
}
