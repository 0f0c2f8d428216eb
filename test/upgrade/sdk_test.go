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
}

// openFunctions runs every scenario in two deployments of each released SDK, and records the steps that start.
type openFunctions struct {
	fleet       *fleet.Fleet
	client      *pawl.Client
	driver      string // the URL of serveStep
	deployments []*deployment
	unblock     chan struct{}
	endLoops    atomic.Bool

	mu         sync.Mutex
	steps      map[string][]string // the arguments of the steps outside loops, by execution id
	iterations map[string]int      // by execution id
}

// deployment is a worker with its own function and step.
type deployment struct {
	name, language string
	replaced       bool // the current SDK takes over after the upgrade
	worker         *process
	executions     map[string]*pawl.Execution[any] // by scenario
}

// startFunctions starts the scenarios, and waits until each is suspended or blocked in its step.
func startFunctions(t *testing.T, ctx context.Context, f *fleet.Fleet, old program) *openFunctions {
	o := &openFunctions{fleet: f, client: dial(t, ctx, f), unblock: make(chan struct{}), steps: map[string][]string{}, iterations: map[string]int{}}
	driver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { o.serveStep(t, w, r) }))
	t.Cleanup(driver.Close)
	o.driver = driver.URL + "/"
	for language := range old.workers {
		o.deployments = append(o.deployments,
			&deployment{name: language + "_released", language: language},
			&deployment{name: language + "_replaced", language: language, replaced: true})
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
			testwait.NoError(t, d.name+" to pause in the scenario "+name, func() error {
				steps, tasks := o.stepsOf(e.ID), o.get(t, ctx, e.ID).Tasks
				paused := slices.Contains(steps, "block") || slices.ContainsFunc(tasks, (*apiv1.Task).GetSuspended)
				if !paused || !slices.Equal(steps, scenarios[name].before) {
					return fmt.Errorf("got the steps %q and the tasks %v", steps, tasks)
				}
				return nil
			})
		}
	}
	return o
}

// finish replaces the workers of half of the deployments, resumes all functions, and checks their steps and outcomes.
func (o *openFunctions) finish(t *testing.T, ctx context.Context, now program) {
	close(o.unblock)
	for _, d := range o.deployments {
		if d.replaced {
			d.worker.end(t)
			o.startWorker(t, d, now)
		}
		for _, e := range d.executions {
			must(t, e.Signal(ctx, "resume", "payload"))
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
			if got, want := o.stepsOf(e.Id), slices.Concat(s.before, s.after); !slices.Equal(got, want) {
				t.Errorf("%s, %s: got the steps %q, want %q", d.name, name, got, want)
			}
		}
		d.worker.end(t)
	}
}

func (o *openFunctions) startWorker(t *testing.T, d *deployment, p program) {
	config := fmt.Sprintf(`{"driver":%q, "eager":false, "concurrency":16, "run":null,
		"functions":[{"name":%q,"version":1,"variant":0,"dropped":[]}],
		"steps":[{"name":"%[2]s_step","kind":"driven","was":[]}]}`, o.driver, d.name)
	environment := append(o.fleet.Environment(), "CONFORMANCE="+config, "PAWL_ADDR="+strings.Join(o.fleet.Addresses(), ","))
	d.worker = start(t, d.name+" worker", environment, p.workers[d.language])
}

// serveStep records the start of a step, and responds with the script that ends it.
func (o *openFunctions) serveStep(t *testing.T, w http.ResponseWriter, r *http.Request) {
	var step struct {
		Test, Execution string
		Arg             any
	}
	if err := json.NewDecoder(r.Body).Decode(&step); err != nil {
		t.Errorf("decode the start of a step: %v", err)
		return
	}
	arg := fmt.Sprint(step.Arg)
	index, inLoop := step.Arg.(float64)
	o.mu.Lock()
	if inLoop {
		if want := o.iterations[step.Execution]; int(index) != want {
			t.Errorf("%s: got loop iteration %v, want %d", step.Test, index, want)
		}
		o.iterations[step.Execution] = int(index) + 1
	} else {
		o.steps[step.Execution] = append(o.steps[step.Execution], arg)
	}
	o.mu.Unlock()
	if arg == "block" {
		select {
		case <-o.unblock:
		case <-t.Context().Done():
		}
	}
	if arg == "fail" || inLoop && o.endLoops.Load() {
		fmt.Fprint(w, `["terminal","Declined","no funds",null]`)
		return
	}
	fmt.Fprintf(w, "%q", arg)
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
