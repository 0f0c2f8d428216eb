//go:build unix

package conformance_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/pawlhq/pawl/internal/testlog"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// code is the part of a program's configuration that a case chooses. Its names have no prefix.
type code struct {
	Functions   []function      `json:"functions"`
	Steps       []step          `json:"steps"`
	Entities    []entity        `json:"entities"`
	Domain      string          `json:"domain"`
	StepDomain  string          `json:"stepDomain"`
	Concurrency int             `json:"concurrency"`
	Run         json.RawMessage `json:"run"`

	build     string
	reference bool   // use the Go program
	proxy     string // connect only to this address
}

type function struct {
	Name    string   `json:"name"`
	Version int      `json:"version"`
	Variant int      `json:"variant"`
	Dropped []string `json:"dropped"`

	Triggers     []trigger `json:"triggers,omitempty"`
	Requests     bool      `json:"requests,omitempty"`
	MessageOrder string    `json:"messageOrder,omitempty"`
}

type entity struct {
	Name    string `json:"name"`
	Variant int    `json:"variant"`
}

// definitions returns the functions and the methods of the entities.
func (c code) definitions() []function {
	all := slices.Clone(c.Functions)
	for _, e := range c.Entities {
		all = append(all, function{Name: e.Name + ".change"}, function{Name: e.Name + ".revert"})
	}
	return all
}

type trigger struct {
	Name      string `json:"name"`
	Cron      string `json:"cron,omitempty"`
	Input     any    `json:"input,omitempty"`
	Event     string `json:"event,omitempty"`
	Condition string `json:"condition,omitempty"`
	Key       string `json:"key,omitempty"`
}

type step struct {
	Name string   `json:"name"`
	Kind string   `json:"kind"`
	Was  []string `json:"was"`

	Shared       bool   `json:"shared,omitempty"`
	Strict       bool   `json:"strict,omitempty"`
	Compensation string `json:"compensation,omitempty"`
	Retries      *int   `json:"retries,omitempty"`
	Timeout      int    `json:"timeout,omitempty"`
	Progress     int    `json:"progress,omitempty"`
}

func driven(names ...string) (steps []step) {
	for _, name := range names {
		steps = append(steps, step{Name: name, Kind: "driven"})
	}
	return steps
}

// basicCode is the code of most cases that need their own process.
var basicCode = code{Functions: []function{{Name: "main"}}, Steps: driven("a", "b", "c", "undo")}

// worker is a program with one configuration. It runs in at most one process at a time.
type worker struct {
	id      int
	command string
	env     []string
	log     processLog

	mu      sync.Mutex
	cmd     *exec.Cmd
	exited  chan struct{}
	stopped bool // it is expected to exit, so a fault must not start it again
}

// deploy registers the task types of the code, and starts a worker.
func (r *run) deploy(c code) *worker {
	r.Helper()
	r.register(c)
	return r.launch(c)
}

// register registers the functions and gives them and the steps task types without long delays.
func (r *run) register(c code) {
	r.Helper()
	var types []string
	for _, s := range c.Steps {
		types = append(types, r.taskType(s.Name, `"retryCount":50,"retryDelaySeconds":0`))
	}
	for _, f := range c.definitions() {
		delay := 0
		if f.Name == "fragile" || f.Name == "Upgraded.change" { // It stalls until a case fixes it.
			delay = 1
		}
		queue := fmt.Sprintf("%s.v%d", f.Name, max(f.Version, 1))
		types = append(types, r.taskType(queue, fmt.Sprintf(`"retryCount":200,"retryDelaySeconds":%d`, delay)))
	}
	r.apply("[" + strings.Join(types, ",") + "]")
}

// launch starts a worker, and waits until it has registered its functions.
func (r *run) launch(c code) *worker {
	r.Helper()
	w := r.startWorker(c)
	if c.Run == nil {
		for _, f := range c.definitions() {
			r.awaitDefinition(w, f)
		}
	}
	return w
}

// startWorker is launch without the wait.
func (r *run) startWorker(c code) *worker {
	r.Helper()
	w := &worker{id: int(r.workerIDs.Add(1)), command: r.tested, stopped: c.Run != nil}
	w.log = processLog{testlog.File(r, fmt.Sprint(r.prefix, "worker", w.id))}
	if c.reference {
		w.command = r.reference
	}
	if r.nginx != nil {
		c.proxy = cmp.Or(c.proxy, "https://"+r.nginx.Address)
	}
	w.env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "PAWL_") }),
		"CONFORMANCE="+r.configuration(c, w.id), "PAWL_ADDR="+cmp.Or(c.proxy, strings.Join(r.addresses, ",")))
	if c.build != "" {
		w.env = append(w.env, "PAWL_BUILD="+c.build)
	}
	if c.proxy != "" {
		w.env = append(w.env, "PAWL_DISCOVERY=false")
	}
	if r.nginx != nil {
		w.env = append(w.env, "PAWL_CA_FILE="+r.nginx.CAFile, "PAWL_TOKEN="+r.issueToken(c, w.id))
	}
	check(r, w.start())
	r.Cleanup(w.kill)
	r.mu.Lock()
	r.workers = append(r.workers, w)
	r.mu.Unlock()
	return w
}

func (r *run) configuration(c code, worker int) string {
	qualified := func(names []string) []string {
		list := []string{}
		for _, name := range names {
			list = append(list, r.prefix+name)
		}
		return list
	}
	config := struct {
		code
		Driver      string `json:"driver"`
		Eager       bool   `json:"eager"`
		ForwardOnly bool   `json:"forwardOnly"`
	}{
		code{Functions: []function{}, Steps: []step{}, Entities: []entity{}, Domain: c.Domain, StepDomain: c.StepDomain, Concurrency: cmp.Or(c.Concurrency, 128), Run: c.Run},
		fmt.Sprint(r.driver, "/steps/", worker), r.mode == replay, r.rules == forwardOnly,
	}
	for _, f := range c.Functions {
		config.Functions = append(config.Functions, function{r.prefix + f.Name, max(f.Version, 1), f.Variant, qualified(f.Dropped), f.Triggers, f.Requests, f.MessageOrder})
	}
	for _, e := range c.Entities {
		config.Entities = append(config.Entities, entity{r.prefix + e.Name, e.Variant})
	}
	for _, s := range c.Steps {
		s.Name, s.Was = r.prefix+s.Name, qualified(s.Was)
		if s.Compensation != "" {
			s.Compensation = r.prefix + s.Compensation
		}
		config.Steps = append(config.Steps, s)
	}
	return toJSON(config)
}

// evaluate runs a script in a program that serves nothing, and returns its value.
func (r *run) evaluate(c code, script string) string {
	r.Helper()
	c.Run = json.RawMessage(r.qualify(script))
	w := r.launch(c)
	r.awaitExit(w)
	for line := range strings.Lines(w.log.text()) {
		if value, ok := strings.CutPrefix(line, "result "); ok {
			return r.normalize(value)
		}
	}
	r.Fatal("the program has printed no result")
	return ""
}

// expectClientError is like evaluate, but the program must fail and print the text.
func (r *run) expectClientError(c code, script, text string) {
	r.Helper()
	c.Run = json.RawMessage(r.qualify(script))
	w := r.launch(c)
	r.until("the client to exit", func() bool { return !w.running() })
	if state := w.cmd.ProcessState; state.Success() || !strings.Contains(w.log.text(), text) {
		r.Errorf("%s has ended with %v, want the error %q", script, state, text)
	}
}

// stop shuts a worker down gracefully.
func (r *run) stop(w *worker) {
	r.Helper()
	r.awaitJoined()
	r.terminate(w)
	r.awaitExit(w)
}

// terminate sends SIGTERM after the worker's current process has connected. A process that is still
// starting has no signal handler yet.
func (r *run) terminate(w *worker) {
	r.Helper()
	w.mu.Lock()
	w.stopped = true
	name := regexp.MustCompile(fmt.Sprintf(`[/:]%d\b`, w.cmd.Process.Pid))
	w.mu.Unlock()
	r.until("the worker to connect", func() bool {
		list, err := r.client.Workers().List(r.ctx, &apiv1.ListWorkersRequest{})
		return err == nil && slices.ContainsFunc(list.Workers, func(listed *apiv1.Worker) bool { return name.MatchString(listed.Name) })
	})
	w.end(syscall.SIGTERM)
}

func (r *run) awaitExit(w *worker) {
	r.Helper()
	r.until("the worker to exit", func() bool { return !w.running() })
	if state := w.cmd.ProcessState; !state.Success() {
		r.Fatalf("the worker has ended with %v, want exit code 0", state)
	}
}

// start requires w.mu if w is shared.
func (w *worker) start() error {
	cmd, exited := exec.Command(w.command), make(chan struct{})
	cmd.Env, cmd.Stdout, cmd.Stderr = w.env, w.log.File, w.log.File
	if err := cmd.Start(); err != nil {
		return err
	}
	w.cmd, w.exited = cmd, exited
	go func() {
		_ = cmd.Wait() // ProcessState has the result.
		close(exited)
	}()
	return nil
}

func (w *worker) running() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !isClosed(w.exited)
}

// crash kills the process and starts a new one, unless the case has stopped the worker.
func (w *worker) crash() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return nil
	}
	if isClosed(w.exited) {
		return fmt.Errorf("the worker has exited by itself:\n%s", w.log.tail())
	}
	_ = w.cmd.Process.Kill() // It fails only if the process has ended.
	<-w.exited
	return w.start()
}

// kill stops the worker permanently with SIGKILL.
func (w *worker) kill() { <-w.end(syscall.SIGKILL) }

func (w *worker) end(s os.Signal) (exited <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	_ = w.cmd.Process.Signal(s) // It fails only if the process has ended.
	return w.exited
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// processLog collects the output of all processes of a worker.
type processLog struct{ *os.File }

func (l processLog) text() string {
	text, err := os.ReadFile(l.Name())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (l processLog) tail() string { return testlog.Tail(l.Name()) }
