package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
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

// scenarios are the functions that stay open during the upgrade. test/conformance/README.md defines the
// script language. STEP is the deployment's only step, and serveStep selects its behaviour by its argument.
// The released version receives a cancellation for each scenario whose name starts with "canceled".
var scenarios = map[string]struct {
	script        string
	before, after []string // the arguments of the steps that start before and after the upgrade
	outcome       string
}{
	"signal": {
		`["list", ["step",STEP,"a"], ["wait","resume",3600000], ["step",STEP,"b"]]`,
		[]string{"a"}, []string{"b"}, `COMPLETED {"result":["a","payload","b"]}`,
	},
	// The duration of the upgrade is unknown, so this function sleeps in a loop until a step fails.
	"timer": {
		`["do", ["step",STEP,"a"], ["try", ["repeat",1000, ["do", ["sleep",5000], ["step",STEP,["index"]]]]], ["wait","resume",0], ["step",STEP,"b"]]`,
		[]string{"a"}, []string{"b"}, `COMPLETED {"result":"b"}`,
	},
	"step": {
		`["list", ["step",STEP,"a"], ["step",STEP,"block"], ["wait","resume",0], ["step",STEP,"b"]]`,
		[]string{"a", "block"}, []string{"b"}, `COMPLETED {"result":["a","block","payload","b"]}`,
	},
	"saga": {
		`["do", ["step",STEP,"a"], ["compensate",STEP,"undo a"], ["step",STEP,"b"], ["compensate",STEP,"undo b"], ["wait","resume",0], ["step",STEP,"fail"]]`,
		[]string{"a", "b"}, []string{"fail", "undo b", "undo a"}, "FAILED",
	},
	"retried step": {
		`["list", ["step",STEP,"block and retry"], ["step",STEP,"b"]]`,
		[]string{"block and retry"}, []string{"block and retry", "b"}, `COMPLETED {"result":["block and retry","b"]}`,
	},
	"compensating": {
		`["do", ["compensate",STEP,"undo a"], ["compensate",STEP,"block"], ["compensate",STEP,"undo c"], ["step",STEP,"fail"]]`,
		[]string{"fail", "undo c", "block"}, []string{"undo a"}, "FAILED",
	},
	"retried compensation": {
		`["do", ["compensate",STEP,"undo a"], ["compensate",STEP,"block and retry"], ["compensate",STEP,"undo c"], ["step",STEP,"fail"]]`,
		[]string{"fail", "undo c", "block and retry"}, []string{"block and retry", "undo a"}, "FAILED",
	},
	// The cancellation has interrupted nothing yet, because the step is running.
	"canceled in a step": {
		`["do", ["compensate",STEP,"undo a"], ["step",STEP,"block"], ["compensate",STEP,"undo block"], ["step",STEP,"b"]]`,
		[]string{"block"}, []string{"undo block", "undo a"}, "TERMINATED",
	},
	"canceled and compensating": {
		`["do", ["compensate",STEP,"undo a"], ["compensate",STEP,"block"], ["compensate",STEP,"undo c"], ["wait","never",0]]`,
		[]string{"undo c", "block"}, []string{"undo a"}, "TERMINATED",
	},
	// The function has handled its cancellation, which must not interrupt it again.
	"canceled and caught": {
		`["do", ["compensate",STEP,"undo a"], ["try",["wait","never",0]], ["step",STEP,"block"], ["step",STEP,"b"]]`,
		[]string{"block"}, []string{"b"}, `COMPLETED {"result":"b"}`,
	},
}

// openFunctions runs every scenario in two deployments of each released SDK, and records the steps that start.
type openFunctions struct {
	fleet       *fleet.Fleet
	client      *pawl.Client
	driver      string // the URL of serveStep
	deployments []*deployment
	endLoops    atomic.Bool

	mu         sync.Mutex
	steps      map[string][]string // the arguments of the steps outside loops, by execution id
	iterations map[string]int      // by execution id
	keys       map[string]string   // the idempotency key of each call, by execution id and argument
}

// deployment is a worker with its own function and step.
type deployment struct {
	name, language string
	replaced       bool // the current SDK takes over after the upgrade
	worker         *process
	unblock        chan struct{}                   // closed to let the blocked steps end
	executions     map[string]*pawl.Execution[any] // by scenario
}

// startFunctions starts the scenarios, and waits until each is suspended or blocked in its step.
func startFunctions(t *testing.T, ctx context.Context, f *fleet.Fleet, old program) *openFunctions {
	o := &openFunctions{fleet: f, client: dial(t, ctx, f), keys: map[string]string{}, steps: map[string][]string{}, iterations: map[string]int{}}
	driver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { o.serveStep(t, w, r) }))
	t.Cleanup(driver.Close)
	o.driver = driver.URL + "/"
	for language := range old.workers {
		o.deployments = append(o.deployments,
			&deployment{name: language + "_released", language: language, unblock: make(chan struct{})},
			&deployment{name: language + "_replaced", language: language, replaced: true, unblock: make(chan struct{})})
	}
	for _, d := range o.deployments {
		o.startWorker(t, d, old)
		testwait.NoError(t, "the registration of "+d.name, func() error {
			_, err := o.client.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: d.name, Version: 1})
			return err
		})
		d.executions = map[string]*pawl.Execution[any]{}
		for name, s := range scenarios {
			script := json.RawMessage(strings.ReplaceAll(s.script, "STEP", `"`+d.name+`_step"`))
			e, err := pawl.RemoteFunction[any, any](d.name).Start(ctx, o.client, map[string]any{"test": d.name, "script": script})
			must(t, err)
			d.executions[name] = e
		}
	}
	for _, d := range o.deployments {
		for name, e := range d.executions {
			if strings.HasPrefix(name, "canceled") {
				testwait.Until(t, d.name+" to wait in the scenario "+name, func() bool { return o.paused(t, ctx, e.ID) })
				must(t, e.Cancel(ctx, "not needed"))
			}
			testwait.NoError(t, d.name+" to pause in the scenario "+name, func() error {
				if steps := o.stepsOf(e.ID); !o.paused(t, ctx, e.ID) || !slices.Equal(steps, scenarios[name].before) {
					return fmt.Errorf("got the steps %q and the tasks %v", steps, o.get(t, ctx, e.ID).Tasks)
				}
				return nil
			})
		}
	}
	return o
}

// paused reports whether a function is suspended, or blocked in a step.
func (o *openFunctions) paused(t *testing.T, ctx context.Context, id string) bool {
	return slices.ContainsFunc(o.stepsOf(id), blocks) || slices.ContainsFunc(o.get(t, ctx, id).Tasks, (*apiv1.Task).GetSuspended)
}

// blocks reports whether the step with this argument runs until the cluster is upgraded.
func blocks(arg string) bool { return strings.HasPrefix(arg, "block") }

// replace deploys the current SDK. The blocked steps end only after the released worker has returned its functions,
// so that the current SDK continues each of them, also between two compensations.
func (o *openFunctions) replace(t *testing.T, ctx context.Context, d *deployment, now program) {
	leased := func(task *apiv1.Task) bool { return task.Ref == "$function" && task.Ended == nil && task.Lease != 0 }
	d.worker.endAfter(t, func() {
		for name, e := range d.executions {
			testwait.Until(t, d.name+" to return the scenario "+name, func() bool { return !slices.ContainsFunc(o.get(t, ctx, e.ID).Tasks, leased) })
		}
		close(d.unblock)
	})
	for name, e := range d.executions {
		if got, want := o.stepsOf(e.ID), scenarios[name].before; !slices.Equal(got, want) {
			t.Errorf("%s, %s: the released worker has started the steps %q, want %q", d.name, name, got, want)
		}
	}
	o.startWorker(t, d, now)
}

// finish replaces the workers of half of the deployments, resumes all functions, and checks their steps and outcomes.
func (o *openFunctions) finish(t *testing.T, ctx context.Context, now program) {
	for _, d := range o.deployments {
		if d.replaced {
			o.replace(t, ctx, d, now)
		} else {
			close(d.unblock)
		}
		for name, e := range d.executions {
			if strings.Contains(scenarios[name].script, `"resume"`) {
				must(t, e.Signal(ctx, "resume", "payload"))
			}
		}
	}
	o.endLoops.Store(true)
	for _, d := range o.deployments {
		for name, s := range scenarios {
			var e *apiv1.Execution
			testwait.Until(t, d.name+" to finish the scenario "+name, func() bool {
				e = o.get(t, ctx, d.executions[name].ID).Execution
				return e.Ended != nil
			})
			if got := fmt.Sprint(e.Status, " ", e.Output); !strings.HasPrefix(got, s.outcome) {
				t.Errorf("%s, %s: got %s (%s), want %s", d.name, name, got, e.Reason, s.outcome)
			}
			if e.FailedCompensations > 0 || strings.Contains(e.Output, "pawl.unconfirmed_steps") {
				t.Errorf("%s, %s: got the output %s, want no effect that is listed as not undone", d.name, name, e.Output)
			}
			if got, want := o.stepsOf(e.Id), slices.Concat(s.before, s.after); !slices.Equal(got, want) {
				t.Errorf("%s, %s: got the steps %q, want %q", d.name, name, got, want)
			}
		}
		d.worker.end(t)
	}
}

func (o *openFunctions) startWorker(t *testing.T, d *deployment, p program) {
	config := fmt.Sprintf(`{"driver":%q, "eager":false, "concurrency":32, "run":null, "entities":[], "stepDomain":"",
		"functions":[{"name":%q,"version":1,"variant":0,"dropped":[]}],
		"steps":[{"name":"%[2]s_step","kind":"driven","was":[]}]}`, o.driver, d.name)
	environment := append(o.fleet.Environment(), "CONFORMANCE="+config, "PAWL_ADDR="+strings.Join(o.fleet.Addresses(), ","))
	d.worker = start(t, d.name+" worker", environment, p.workers[d.language])
}

// serveStep records the start of a step, and responds with the script that ends it.
func (o *openFunctions) serveStep(t *testing.T, w http.ResponseWriter, r *http.Request) {
	var step struct {
		Test, Execution, Key string
		Arg                  any
	}
	if err := json.NewDecoder(r.Body).Decode(&step); err != nil {
		t.Errorf("decode the start of a step: %v", err)
		return
	}
	arg := fmt.Sprint(step.Arg)
	index, inLoop := step.Arg.(float64)
	o.mu.Lock()
	repeated := o.checkKey(t, step.Execution+" "+arg, step.Key)
	if inLoop {
		if want := o.iterations[step.Execution]; int(index) != want {
			t.Errorf("%s: got loop iteration %v, want %d", step.Test, index, want)
		}
		o.iterations[step.Execution] = int(index) + 1
	} else {
		o.steps[step.Execution] = append(o.steps[step.Execution], arg)
	}
	o.mu.Unlock()
	if blocks(arg) {
		d := o.deployments[slices.IndexFunc(o.deployments, func(d *deployment) bool { return d.name == step.Test })]
		select {
		case <-d.unblock:
		case <-t.Context().Done():
		}
	}
	if arg == "block and retry" && !repeated {
		fmt.Fprint(w, `["error","busy"]`)
		return
	}
	if arg == "fail" || inLoop && o.endLoops.Load() {
		fmt.Fprint(w, `["terminal","Declined","no funds",null]`)
		return
	}
	fmt.Fprintf(w, "%q", arg)
}

// checkKey checks that all attempts of a call have one idempotency key, which no other call has. It reports whether
// the call has started before. The caller holds o.mu.
func (o *openFunctions) checkKey(t *testing.T, call, key string) (repeated bool) {
	for other, issued := range o.keys {
		if (other == call) != (issued == key) {
			t.Errorf("%s has the key %q and %s had %q, want equal keys only for the same call", call, key, other, issued)
		}
	}
	_, repeated = o.keys[call]
	o.keys[call] = key
	return repeated
}

func (o *openFunctions) stepsOf(id string) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.steps[id])
}

func (o *openFunctions) get(t *testing.T, ctx context.Context, id string) *apiv1.GetExecutionResponse {
	t.Helper()
	res, err := o.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	must(t, err)
	return res
}
