//go:build unix

package conformance_test

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// run is one case in one language and mode. Cases write names without a prefix. The run adds the prefix
// of its workers, which separates the queues of cases with their own workers.
type run struct {
	*testing.T
	*suite
	ctx  context.Context
	name string
	// startPosition is a log position before the first request of the case, or "" if no node has reported one.
	startPosition string

	// A case sets these fields before it starts an execution.
	prefix  string
	lease   int
	spared  bool // see spareWorkers
	repeats bool // steps may start again in every mode

	changesTriggers bool // the workers need the permission to create and delete triggers

	// sharesKey maps the reference name of a call to that of the earlier call whose work it repeats.
	sharesKey map[string]string

	hasDifference atomic.Bool // see differs

	rounds []*round // empty without faults
	chosen []int    // the point for each round

	mu         sync.Mutex
	executions []*execution
	workers    []*worker
	points     int    // that the case has passed
	joined     int    // the rounds that the case has joined
	heldBy     *round // the last round for which the case has stopped at a point
	onePoint   bool   // see skipPoints
	missed     error  // see failIfLate
	starts     []start
	urls       []string // the callback URLs that steps have published
	gates      map[string]chan struct{}
	replies    map[string]func(start) string
}

// start is a step's report to the driver.
type start struct {
	Test, Step, Execution, Ref, Key string
	Undoes                          string // the key of the step that declares this compensation
	URL                             string // set only by the operation publish, which is not a start
	Arg                             any
	Attempt                         int

	worker     int
	superseded chan struct{} // closed when the next attempt starts
	number     int           // counts the starts of the call, from 1
}

// matches reports whether the selector is the step's name, or its name and its argument, such as "a 1".
func (s start) matches(selector string) bool {
	name, arg, hasArg := strings.Cut(selector, " ")
	return name == s.Step && (!hasArg || arg == toJSON(s.Arg))
}

func (r *run) execute(t *testing.T, c func(*run)) {
	ctx, cancel := context.WithTimeout(t.Context(), *deadline)
	t.Cleanup(cancel)
	r.T, r.ctx = t, ctx
	defer func() {
		if r.Failed() {
			r.describe()
		}
	}()
	if status, err := r.client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{}); err == nil {
		r.startPosition = status.Position
	}
	c(r)
	r.checkStarts()
	r.checkDifference()
	check(r, r.missedFault())
}

// describe logs the state of a case that has failed.
func (r *run) describe() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	reader := &run{T: r.T, suite: r.suite, ctx: ctx, name: r.name, prefix: r.prefix} // The case's context may have ended.
	for _, x := range r.executions[:min(len(r.executions), 12)] {
		x := &execution{Execution: x.Execution, r: reader, stalls: true}
		lines := x.records()
		r.Logf("execution %s:\n%s\nreasons: %.1500q", x.ID, strings.Join(lines[max(len(lines)-8, 0):], "\n"), slices.Compact(x.reasons()))
	}
}

// checkStarts checks the rules that apply to the steps of every case.
func (r *run) checkStarts() {
	first, attempts := map[string]start{}, map[string]bool{}
	for _, s := range r.started("") {
		if s.Key == "" { // a plain call
			continue
		}
		attempt := fmt.Sprint(s.Key, " ", s.Step, " ", s.Ref, " ", s.Attempt)
		other, seen := first[s.Key]
		switch {
		case attempts[attempt]:
			r.Errorf("attempt %d of %s has started twice", s.Attempt, s.Ref)
		case seen && (other.Execution != s.Execution || other.Ref != s.Ref && other.Ref != r.sharesKey[s.Ref]):
			r.Errorf("%s and %s have the same idempotency key", other.Ref, s.Ref)
		case s.number > 1 && r.mode != faults && !r.repeats:
			r.Errorf("%s has started %d times, want once", s.Ref, s.number)
		}
		first[s.Key], attempts[attempt] = s, true
	}
}

// isolate gives the case its own queues. The case must then deploy its workers.
func (r *run) isolate() { r.prefix, r.workers = strings.ToLower(r.name)+"_", nil }

// useStable moves the case to the worker that is never killed.
func (r *run) useStable() {
	r.spareWorkers()
	r.prefix, r.workers = "stable_", []*worker{r.stable}
}

// size returns the size of a long case in the run's mode.
func (r *run) size(inPlain, inReplay, inFaults int) int {
	return map[mode]int{plain: inPlain, replay: inReplay, faults: inFaults}[r.mode]
}

// control records the start of a step, waits while the case holds the step, and returns its script.
func (r *run) control(s start) string {
	r.mu.Lock()
	s.Step, s.Ref, s.number = strings.TrimPrefix(s.Step, r.prefix), strings.TrimPrefix(s.Ref, r.prefix), 1
	for _, earlier := range r.starts {
		if earlier.Key == s.Key && earlier.Step == s.Step {
			s.number++
			if !isClosed(earlier.superseded) {
				close(earlier.superseded)
			}
		}
	}
	s.superseded = make(chan struct{})
	r.starts = append(r.starts, s)
	gate := lookup(r.gates, s)
	r.mu.Unlock()
	r.stepPoint()
	if gate != nil {
		select {
		case <-gate:
		case <-s.superseded: // Attempts that have lost their leases must not fill the worker's slots.
		case <-r.ctx.Done():
		}
	}
	r.mu.Lock()
	reply := lookup(r.replies, s)
	r.mu.Unlock()
	if reply == nil {
		return toJSON(literal(s.Arg))
	}
	return r.qualify(reply(s))
}

func lookup[T any](bySelector map[string]T, s start) (value T) {
	for selector, v := range bySelector {
		if s.matches(selector) {
			return v
		}
	}
	return value
}

// literal returns the script that evaluates to a value.
func literal(value any) any {
	list, ok := value.([]any)
	if !ok {
		return value
	}
	script := []any{"list"}
	for _, item := range list {
		script = append(script, literal(item))
	}
	return script
}

// hold keeps the selected steps running until release.
func (r *run) hold(selectors ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, selector := range selectors {
		r.gates[selector] = make(chan struct{})
	}
}

func (r *run) release(selector string) {
	r.point()
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.gates[selector])
}

// reply sets the script of the selected steps. By default, a step returns its argument.
func (r *run) reply(selector, script string) {
	r.replyWith(selector, func(start) string { return script })
}

func (r *run) replyWith(selector string, script func(start) string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replies[selector] = script
}

// started returns the starts of the selected steps, or all starts for "".
func (r *run) started(selector string) []start {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.starts), func(s start) bool { return selector != "" && !s.matches(selector) })
}

func (r *run) awaitStart(selector string) {
	r.Helper()
	r.until("the start of "+selector, func() bool { return len(r.started(selector)) > 0 })
}

// expectCalls checks the steps that have run, in the order of their first starts, such as "a 1, b 2".
func (r *run) expectCalls(want string) {
	r.Helper()
	var calls []string
	for _, s := range r.started("") {
		if s.number == 1 {
			calls = append(calls, s.Step+" "+toJSON(s.Arg))
		}
	}
	if got := strings.Join(calls, ", "); got != want {
		r.Errorf("the steps that have run are %q, want %q", got, want)
	}
}

// printed counts the occurrences of a text in the logs of the case's workers.
func (r *run) printed(text string) (n int) {
	for _, w := range r.workers {
		n += strings.Count(w.log.text(), text)
	}
	return n
}

var namedOperation = regexp.MustCompile(`\["(step|step_raising|inline|compensate|child|detach|call|method|request|send|step_in|entity_items|find)", *"`)

// qualify adds the prefix to the steps and functions in a script or a definition. It also replaces
// $PREFIX and $TEST, for the other places that need them.
func (r *run) qualify(script string) string {
	script = namedOperation.ReplaceAllString(script, "${0}"+r.prefix)
	return strings.NewReplacer("$PREFIX", r.prefix, "$TEST", r.name).Replace(script)
}

func (r *run) apply(documents string) {
	r.Helper()
	check(r, r.client.Apply(r.ctx, []byte(r.qualify(documents))))
}

// taskType returns the document of a task type with the case's lease and more fields.
func (r *run) taskType(name, fields string) string {
	return fmt.Sprintf(`{"name":"$PREFIX%s","responseTimeoutSeconds":%d,"retryLogic":"FIXED",%s}`, name, r.lease, fields)
}

func (r *run) awaitDefinition(w *worker, f function) {
	r.Helper()
	r.until("the registration of "+f.Name, func() bool {
		if !w.running() {
			r.Fatalf("the worker has exited:\n%s", w.log.tail())
		}
		_, err := r.client.Definitions().Get(r.ctx, &apiv1.GetDefinitionRequest{Name: r.prefix + f.Name, Version: int32(max(f.Version, 1))})
		return err == nil
	})
}

// toJSON returns compact JSON with sorted keys.
func toJSON(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err)
	}
	return strings.TrimSpace(text.String())
}
