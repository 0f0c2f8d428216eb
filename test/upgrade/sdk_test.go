package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// openFunctions runs every scenario in two deployments of each released SDK, and records the steps that start.
// Since 0.5.0, a third deployment has a pinned build.
type openFunctions struct {
	fleet       *fleet.Fleet
	client      *pawl.Client
	old         program
	driver      string // the URL of serveStep
	deployments []*deployment
	endLoops    atomic.Bool

	mu         sync.Mutex
	steps      map[string][]string // the arguments of the steps outside loops, by test name
	callers    map[string][]string // the ids of the executions that ran those steps, by test name
	callbacks  map[string]string   // the published URL, by test name
	iterations map[string]int      // by execution id
	keys       map[string]string   // the idempotency key of each call, by execution id and argument
}

// deployment is a worker with its own function and step.
type deployment struct {
	name, language string
	replaced       bool // the current SDK takes over after the upgrade
	build          int  // the worker's build, from 1; 0 means none
	worker         *process
	unblock        chan struct{}           // closed to let the blocked steps end
	executions     map[string]*scenarioRun // by scenario
	recorded       *scenarioRun            // nil unless the deployment has a recording
}

// scenarioRun is the execution of a scenario in one deployment.
type scenarioRun struct {
	*pawl.Execution[any]
	scenario
	test string // DEPLOYMENT/SCENARIO; the programs pass it to every step and child
}

// startFunctions starts the scenarios, and waits until each is suspended or blocked in its step.
func startFunctions(t *testing.T, ctx context.Context, f *fleet.Fleet, old program) *openFunctions {
	o := &openFunctions{fleet: f, client: dial(t, ctx, f), old: old, callers: map[string][]string{}, callbacks: map[string]string{},
		keys: map[string]string{}, steps: map[string][]string{}, iterations: map[string]int{}}
	driver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { o.serveStep(t, w, r) }))
	t.Cleanup(driver.Close)
	o.driver = driver.URL + "/"
	for language := range old.workers {
		o.deployments = append(o.deployments,
			&deployment{name: language + "_released", language: language, unblock: make(chan struct{})},
			&deployment{name: language + "_replaced", language: language, replaced: true, unblock: make(chan struct{})})
		if old.hasBuilds() {
			o.deployments = append(o.deployments, &deployment{name: language + "_pinned", language: language, build: 1})
		}
	}
	for _, d := range o.deployments {
		o.startWorker(t, d, old)
		if d.build > 0 {
			promote(t, ctx, o.client, d.buildName())
		}
		awaitRegistration(t, ctx, o.client, d.name)
		if old.hasInteractions() && d.replaced {
			o.record(t, ctx, d)
		}
		d.executions = map[string]*scenarioRun{}
		for name, s := range d.scenarios(old) {
			d.executions[name] = o.startScenario(t, ctx, d, name, s)
		}
	}
	for _, d := range o.deployments {
		for name, e := range d.executions {
			if strings.HasPrefix(name, "canceled") {
				testwait.Until(t, d.name+" to wait in the scenario "+name, func() bool { return o.paused(t, ctx, e) })
				must(t, e.Cancel(ctx, "not needed"))
			}
			testwait.NoError(t, d.name+" to pause in the scenario "+name, func() error {
				if steps := o.stepsOf(e.test); !o.paused(t, ctx, e) || !slices.Equal(steps, e.before) {
					return fmt.Errorf("got the steps %q and the tasks %v", steps, o.get(t, ctx, e.ID).Tasks)
				}
				return nil
			})
		}
	}
	return o
}

// scenarios returns the scenarios that the deployment starts on a release.
func (d *deployment) scenarios(old program) map[string]scenario {
	if d.build > 0 {
		return map[string]scenario{"pinned": pinnedScenario}
	}
	selected := maps.Clone(scenarios)
	if old.hasInteractions() {
		maps.Copy(selected, interactionScenarios)
	}
	if old.hasBuilds() {
		maps.Copy(selected, repairScenarios)
	}
	return selected
}

// buildName returns the value of PAWL_BUILD.
func (d *deployment) buildName() string {
	if d.build == 0 {
		return ""
	}
	return fmt.Sprint(d.name, "/", d.build)
}

func awaitRegistration(t *testing.T, ctx context.Context, c *pawl.Client, function string) {
	t.Helper()
	testwait.NoError(t, "the registration of "+function, func() error {
		_, err := c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: function, Version: 1})
		return err
	})
}

func (o *openFunctions) startScenario(t *testing.T, ctx context.Context, d *deployment, name string, s scenario) *scenarioRun {
	test := d.name + "/" + name
	e, err := pawl.RemoteFunction[any, any](d.name).Start(ctx, o.client, map[string]any{"test": test, "script": json.RawMessage(d.expand(s.script))})
	must(t, err)
	return &scenarioRun{e, s, test}
}

// expand replaces the placeholders in a JSON text with the names of the deployment's declarations.
func (d *deployment) expand(text string) string {
	name := func(suffix string) string { return `"` + d.name + suffix + `"` }
	return strings.NewReplacer("FUNCTION", name(""), "ENTITY", name("_entity"), "STEP", name("_step"), "MODEL", name(".model")).Replace(text)
}

// paused reports whether a function has reached the state in which it awaits the upgrade.
func (o *openFunctions) paused(t *testing.T, ctx context.Context, e *scenarioRun) bool {
	res := o.get(t, ctx, e.ID)
	if strings.HasSuffix(e.test, "/failed batch") {
		return res.Execution.Ended != nil
	}
	if strings.HasSuffix(e.test, "/parked") {
		return res.Execution.ParkedCalls > 0
	}
	return slices.ContainsFunc(o.stepsOf(e.test), blocks) || slices.ContainsFunc(res.Tasks, (*apiv1.Task).GetSuspended)
}

// blocks reports whether the step with this argument runs until the cluster is upgraded.
func blocks(arg string) bool { return strings.HasPrefix(arg, "block") }

// replace deploys the current SDK. The blocked steps end only after the released worker has returned its functions,
// so that the current SDK continues each of them, also between two compensations.
func (o *openFunctions) replace(t *testing.T, ctx context.Context, d *deployment, now program) {
	leased := func(task *apiv1.Task) bool { return task.Ref == "$function" && task.Ended == nil && task.Lease != 0 }
	d.worker.endAfter(t, func() {
		for name, e := range d.executions {
			o.mu.Lock()
			ids := slices.Compact(slices.Concat([]string{e.ID}, o.callers[e.test]))
			o.mu.Unlock()
			for _, id := range ids {
				testwait.Until(t, d.name+" to return the scenario "+name, func() bool { return !slices.ContainsFunc(o.get(t, ctx, id).Tasks, leased) })
			}
		}
		close(d.unblock)
	})
	for name, e := range d.executions {
		if got, want := o.stepsOf(e.test), e.before; !slices.Equal(got, want) {
			t.Errorf("%s, %s: the released worker has started the steps %q, want %q", d.name, name, got, want)
		}
	}
	o.startWorker(t, d, now)
}

// finish replaces the workers of half of the deployments, resumes all functions, and checks their steps and outcomes.
func (o *openFunctions) finish(t *testing.T, ctx context.Context, now program) {
	for _, d := range o.deployments {
		switch {
		case d.replaced:
			o.replace(t, ctx, d, now)
		case d.build > 0:
			defer o.promoteNextBuild(t, ctx, d, now).end(t)
		default:
			close(d.unblock)
		}
		for name, e := range d.executions {
			o.resume(t, ctx, e)
			o.repair(t, ctx, name, e)
		}
	}
	o.endLoops.Store(true)
	for _, d := range o.deployments {
		for _, e := range d.executions {
			o.checkOutcome(t, ctx, e)
		}
		d.worker.end(t)
		if d.recorded != nil {
			o.checkReplays(t, ctx, d, now)
		}
	}
}

// promoteNextBuild starts and promotes a build with the current SDK, and starts an execution on it. It returns the
// new worker. The released worker keeps running.
func (o *openFunctions) promoteNextBuild(t *testing.T, ctx context.Context, d *deployment, now program) *process {
	next := &deployment{name: d.name, language: d.language, build: d.build + 1}
	o.startWorker(t, next, now)
	promote(t, ctx, o.client, next.buildName())
	d.executions["promoted"] = o.startScenario(t, ctx, d, "promoted", promotedScenario)
	return next.worker
}

// repair performs the operator's action for one of repairScenarios.
func (o *openFunctions) repair(t *testing.T, ctx context.Context, name string, e *scenarioRun) {
	switch name {
	case "parked":
		if n, err := o.client.ResumeParked(ctx, pawl.ParkedCalls{Execution: e.ID}); n != 1 || err != nil {
			t.Errorf("%s: got %d parked calls and %v, want 1", e.test, n, err)
		}
	case "rounds":
		testwait.Until(t, e.test+" to fail", func() bool { return o.get(t, ctx, e.ID).Execution.Ended != nil })
		if n, err := e.Compensate(ctx); n != 2 || err != nil {
			t.Errorf("%s: got %d compensations of earlier rounds and %v, want 2", e.test, n, err)
		}
	case "failed batch":
		must(t, e.Retry(ctx, pawl.WithRequiredConfirmation()))
	}
}

// resume sends the signal or the callback that a scenario waits for.
func (o *openFunctions) resume(t *testing.T, ctx context.Context, e *scenarioRun) {
	if strings.Contains(e.script, `"resume"`) {
		must(t, e.Signal(ctx, "resume", "payload"))
	}
	if !strings.Contains(e.script, `"callback"`) {
		return
	}
	o.mu.Lock()
	url := o.callbacks[e.test]
	o.mu.Unlock()
	for range 2 { // a sender may repeat its POST
		if got, err := postCount(url, 1); got != http.StatusNoContent || err != nil {
			t.Errorf("%s: the callback returned %d, %v; want 204", e.test, got, err)
		}
	}
}

// checkOutcome waits for the end of a scenario, and checks its result and its steps.
func (o *openFunctions) checkOutcome(t *testing.T, ctx context.Context, run *scenarioRun) {
	var e *apiv1.Execution
	testwait.Until(t, run.test+" to finish", func() bool {
		e = o.get(t, ctx, run.ID).Execution
		return e.Ended != nil
	})
	if got := fmt.Sprint(e.Status, " ", e.Output); !strings.HasPrefix(got, run.outcome) {
		t.Errorf("%s: got %s (%s), want %s", run.test, got, e.Reason, run.outcome)
	}
	if e.FailedCompensations > 0 || strings.Contains(e.Output, "pawl.unconfirmed_steps") {
		t.Errorf("%s: got the output %s, want no effect that is listed as not undone", run.test, e.Output)
	}
	if got, want := o.stepsOf(run.test), slices.Concat(run.before, run.after); !slices.Equal(got, want) {
		t.Errorf("%s: got the steps %q, want %q", run.test, got, want)
	}
}

func (o *openFunctions) startWorker(t *testing.T, d *deployment, p program) {
	d.worker = start(t, d.name+" worker", o.environment(d, "null"), p.workers[d.language])
}

// environment configures a conformance program. run is a script, or null for a worker.
func (o *openFunctions) environment(d *deployment, run string) []string {
	declarations := `"functions":[{"name":FUNCTION,"version":1,"variant":0,"dropped":[]}],
		"steps":[{"name":STEP,"kind":"driven","was":[]}], "entities":[]`
	if o.old.hasInteractions() {
		declarations = `"functions":[{"name":FUNCTION,"version":1,"variant":VARIANT,"dropped":[],"requests":true}],
			"steps":[{"name":STEP,"kind":"driven","was":[]}, {"name":MODEL,"kind":"inline","was":[]}], "entities":[{"name":ENTITY,"variant":0}]`
	}
	declarations = strings.Replace(declarations, "VARIANT", fmt.Sprint(max(d.build-1, 0)), 1)
	config := fmt.Sprintf(`{"driver":%q, "eager":false, "concurrency":32, "run":%s, "stepDomain":"", %s}`, o.driver, run, d.expand(declarations))
	return append(workerEnvironment(o.fleet), "CONFORMANCE="+config, "PAWL_BUILD="+d.buildName())
}

func workerEnvironment(f *fleet.Fleet) []string {
	return append(f.Environment(), "PAWL_ADDR="+strings.Join(f.Addresses(), ","))
}

// serveStep records the start of a step, and responds with the script that ends it. It also receives the URLs of callbacks.
func (o *openFunctions) serveStep(t *testing.T, w http.ResponseWriter, r *http.Request) {
	var step struct {
		Test, Execution, Key, URL string
		Arg                       any
	}
	if err := json.NewDecoder(r.Body).Decode(&step); err != nil {
		t.Errorf("decode the start of a step: %v", err)
		return
	}
	if step.URL != "" {
		o.mu.Lock()
		o.callbacks[step.Test] = step.URL
		o.mu.Unlock()
		fmt.Fprint(w, "null")
		return
	}
	arg := fmt.Sprint(step.Arg)
	var reply any = arg
	if handle, ok := step.Arg.(map[string]any); ok {
		arg, reply = "publish", []any{"publish", handle}
	}
	index, inLoop := step.Arg.(float64)
	o.mu.Lock()
	repeated := checkKey(t, o.keys, step.Execution+" "+arg, step.Key)
	if inLoop {
		if want := o.iterations[step.Execution]; int(index) != want {
			t.Errorf("%s: got loop iteration %v, want %d", step.Test, index, want)
		}
		o.iterations[step.Execution] = int(index) + 1
	} else {
		o.steps[step.Test] = append(o.steps[step.Test], arg)
		o.callers[step.Test] = append(o.callers[step.Test], step.Execution)
	}
	o.mu.Unlock()
	if blocks(arg) {
		d := o.deployments[slices.IndexFunc(o.deployments, func(d *deployment) bool { return strings.HasPrefix(step.Test, d.name+"/") })]
		select {
		case <-d.unblock:
		case <-t.Context().Done():
		}
	}
	switch {
	case arg == "block and retry" && !repeated:
		reply = []any{"error", "busy"}
	case arg == "unusable" && !repeated:
		reply = []any{"not_json"}
	case arg == "fail", arg == "[item 1]" && !repeated, inLoop && o.endLoops.Load():
		reply = []any{"terminal", "Declined", "no funds", nil}
	}
	_ = json.NewEncoder(w).Encode(reply) // the worker may have stopped
}

func (o *openFunctions) stepsOf(test string) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.steps[test])
}

func (o *openFunctions) get(t *testing.T, ctx context.Context, id string) *apiv1.GetExecutionResponse {
	t.Helper()
	res, err := o.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	must(t, err)
	return res
}
