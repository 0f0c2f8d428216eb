//go:build unix

package conformance_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// execution is an execution that a case observes.
type execution struct {
	*pawl.Execution[any]
	r      *run
	stalls bool // the case expects a stall
}

// start starts version 1 of the function main.
func (r *run) start(script string) *execution {
	r.Helper()
	return r.startFunction("main", script)
}

func (r *run) startFunction(name, script string) *execution {
	r.Helper()
	return r.observe(r.send(r.ctx, name, script))
}

// startMany starts n executions of main, in a few commits.
func (r *run) startMany(n int, script string) {
	r.Helper()
	started, errs := make([]*pawl.Execution[any], n), make([]error, n)
	inParallel(n, func(i int) { started[i], errs[i] = r.send(r.ctx, "main", script) })
	for i := range n {
		r.observe(started[i], errs[i])
	}
}

// inParallel calls f for 0 to n - 1. If f fails the test with Fatal, only its goroutine stops.
func inParallel(n int, f func(i int)) {
	const goroutines = 50
	var all sync.WaitGroup
	for first := range goroutines {
		all.Go(func() {
			for i := first; i < n; i += goroutines {
				f(i)
			}
		})
	}
	all.Wait()
}

func (r *run) send(ctx context.Context, name, script string) (*pawl.Execution[any], error) {
	f := pawl.RemoteFunction[any, any](r.prefix + name)
	f.Version = 1
	return f.Start(ctx, r.client, map[string]any{"test": r.name, "script": json.RawMessage(r.qualify(script))})
}

// registerFunction creates the definition of a function whose worker has not started yet.
func (r *run) registerFunction(name string) {
	r.Helper()
	durable := r.rules == forwardOnly
	_, err := r.client.Functions().Register(r.ctx, &apiv1.RegisterFunctionRequest{Name: r.prefix + name, Version: 1, ForwardOnly: durable, Strict: durable})
	check(r, err)
}

func (r *run) observe(e *pawl.Execution[any], err error) *execution {
	r.Helper()
	check(r, err)
	x := &execution{Execution: e, r: r}
	r.mu.Lock()
	r.executions = append(r.executions, x)
	r.mu.Unlock()
	return x
}

// execution returns the execution of a function that the case has not started itself.
func (r *run) execution(id string) *execution {
	r.Helper()
	return r.observe(pawl.RemoteFunction[any, any]("").Execution(r.client, id), nil)
}

func (x *execution) signal(name, payload string) {
	x.r.Helper()
	x.r.point()
	check(x.r, x.Signal(x.r.ctx, name, json.RawMessage(payload)))
}

// fix moves an execution of fragile or brittle to version 2, which has variant 1 of the script.
func (x *execution) fix() {
	x.r.Helper()
	check(x.r, x.Upgrade(x.r.ctx, pawl.WithVersion(2)))
}

// read returns the execution and all attempts of its tasks.
func (x *execution) read() (e *apiv1.Execution, tasks []*apiv1.Task) {
	x.r.Helper()
	for req := (&apiv1.GetExecutionRequest{ExecutionId: x.ID, Tasks: true, PageBySize: true}); ; {
		page, err := x.r.client.Executions().Get(x.r.ctx, req)
		check(x.r, err)
		if e == nil { // The tasks are then at least as new as the status.
			e = page.Execution
		}
		tasks = append(tasks, page.Tasks...)
		if req.FirstSerial = page.NextSerial; page.NextSerial == 0 {
			return e, tasks
		}
	}
}

// task returns the newest attempt of a call, or of "$function". It returns nil if there is none.
func (x *execution) task(ref string) *apiv1.Task {
	x.r.Helper()
	_, tasks := x.read()
	for _, t := range slices.Backward(tasks) {
		if strings.TrimPrefix(t.Ref, x.r.prefix) == ref {
			return t
		}
	}
	return nil
}

// child waits until a call has started its child execution, and returns the child.
func (x *execution) child(ref string) *execution {
	x.r.Helper()
	x.r.until("the child of "+ref, func() bool { return x.task(ref).GetChildId() != "" })
	return x.r.execution(x.task(ref).ChildId)
}

// reasons returns the reasons of the failed attempts, and then the execution's reason.
func (x *execution) reasons() (reasons []string) {
	x.r.Helper()
	e, tasks := x.read()
	for _, t := range tasks {
		if t.Reason != "" {
			reasons = append(reasons, t.Reason)
		}
	}
	return append(reasons, e.Reason)
}

// expectReason checks that one of the reasons matches a regular expression, in any case.
func (x *execution) expectReason(pattern string) {
	x.r.Helper()
	if reasons := x.reasons(); !slices.ContainsFunc(reasons, regexp.MustCompile("(?is)"+pattern).MatchString) {
		x.r.Errorf("got the reasons %q, want one that matches %q", reasons, pattern)
	}
}

// awaitStall waits for a failed attempt of the function, whose reason must match all patterns.
func (x *execution) awaitStall(patterns ...string) {
	x.r.Helper()
	x.stalls = true
	x.r.until("a stall", func() bool {
		e, tasks := x.read()
		if e.Status != apiv1.Execution_RUNNING {
			x.r.Fatalf("the execution is %v, want a stall", e.Status)
		}
		return slices.ContainsFunc(tasks, isStall)
	})
	for _, pattern := range patterns {
		x.expectReason(pattern)
	}
}

func isStall(t *apiv1.Task) bool { return t.Ref == "$function" && t.Status == apiv1.Task_FAILED }

// await waits until count records match a pattern.
func (x *execution) await(count int, pattern string) {
	x.r.Helper()
	x.r.until(fmt.Sprintf("%d records like %q", count, pattern), func() bool {
		lines := x.records()
		if len(slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !matches(pattern, line) })) >= count {
			return true
		}
		if last := lines[len(lines)-1]; last != "RUNNING" && last != "PAUSED" {
			x.r.Fatalf("the execution has ended without %d records like %q", count, pattern)
		}
		return false
	})
}

// awaitUnloaded waits until no worker holds the function.
func (x *execution) awaitUnloaded() {
	x.r.Helper()
	x.r.until("the function to be unloaded", func() bool { return x.task("$function").Lease == 0 })
}

// awaitSuspended waits until the function has made a call and is unloaded. It returns the reference name
// of the last call.
func (x *execution) awaitSuspended() (ref string) {
	x.r.Helper()
	x.r.until("the function to be suspended", func() bool {
		_, tasks := x.read()
		leased := false
		for _, t := range tasks {
			if t.Ref == "$function" {
				leased = t.Lease != 0
			} else {
				ref = t.Ref
			}
		}
		return ref != "" && !leased
	})
	return ref
}

// awaitEnd waits for the end of the execution.
func (x *execution) awaitEnd() {
	x.r.Helper()
	_, err := x.Wait(x.r.ctx)
	if _, failed := errors.AsType[*pawl.ExecutionError](err); !failed {
		check(x.r, err)
	}
	x.r.awaitKill() // A timeout or a cancellation can end the execution while its step is held. Its records must survive the kill.
}

// expect waits for the end of the execution, and compares its records with the lines of want.
func (x *execution) expect(want string) {
	x.r.Helper()
	x.awaitEnd()
	x.expectNow(want)
}

func (x *execution) expectNow(want string) {
	x.r.Helper()
	x.r.compare(x.records(), lines(want))
}

// expectInAnyOrder is like expect, for calls whose order depends on timing.
func (x *execution) expectInAnyOrder(want string) {
	x.r.Helper()
	x.awaitEnd()
	x.r.compare(slices.Sorted(slices.Values(x.records())), slices.Sorted(slices.Values(lines(want))))
}

func (r *run) compare(got, want []string) {
	r.Helper()
	got, want = append(got, "no more records"), append(want, "no more records")
	for i := range min(len(got), len(want)) {
		if !matches(want[i], got[i]) {
			r.Errorf("record %d differs\n got: %s\nwant: %s", i+1, got[i], want[i])
			return
		}
	}
}

func lines(text string) (list []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			list = append(list, line)
		}
	}
	return list
}

// matches reports whether a line matches a pattern, in which * stands for any text.
func matches(pattern, line string) bool {
	if !strings.Contains(pattern, "*") {
		return pattern == line
	}
	return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$").MatchString(line)
}

// records returns a line "KIND NAME INPUT OUTCOME OUTPUT" for each call, and then "STATUS OUTPUT" for the
// execution. Empty payloads are omitted.
func (x *execution) records() (lines []string) {
	x.r.Helper()
	line := func(parts ...string) {
		lines = append(lines, strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" || p == "{}" }), " "))
	}
	e, tasks := x.read()
	x.r.checkRules(e, tasks)
	inputs, calls := map[string]string{}, x.calls()
	for _, t := range tasks {
		inputs[t.Ref] = t.Input
		// An upgrade also fails the function's attempt. A later attempt must not hide any other stall.
		if isStall(t) && !x.stalls && !strings.Contains(t.Reason, "upgraded") {
			x.stalls = true
			x.r.Errorf("the function has stalled: %s", t.Reason)
		}
	}
	for _, c := range calls {
		input, known := inputs[c.Ref]
		if !known { // The function has made the call since the first read.
			continue
		}
		switch c.Kind {
		case apiv1.CallKind_CALL_KIND_SLEEP, apiv1.CallKind_CALL_KIND_SIGNAL, apiv1.CallKind_CALL_KIND_REQUEST, apiv1.CallKind_CALL_KIND_CALLBACK:
			input = "" // It is the deadline.
		}
		kind := strings.ToLower(strings.TrimPrefix(c.Kind.String(), "CALL_KIND_"))
		if c.Kind == apiv1.CallKind_CALL_KIND_COMPENSATION {
			kind = "registration"
		} else if c.Compensation {
			kind = "compensation"
		}
		line(kind, strings.TrimPrefix(c.Name, x.r.prefix), x.r.normalize(input), c.Outcome.String(), x.r.normalize(c.Output))
	}
	line(e.Status.String(), x.r.normalize(e.Output))
	return lines
}

// calls returns the calls of a function. Jobs and JSON workflows have none.
func (x *execution) calls() (calls []*apiv1.RecordedCall) {
	x.r.Helper()
	for req := (&apiv1.ListCallsRequest{ExecutionId: x.ID}); ; {
		page, err := x.r.client.Functions().Calls(x.r.ctx, req)
		if errors.Is(err, pawl.ErrConflict) {
			return nil
		}
		check(x.r, err)
		calls = append(calls, page.Journal.GetCalls()...)
		if req.From = page.Journal.GetNext(); req.From == 0 {
			return calls
		}
	}
}

// normalize removes the differences between equivalent payloads, and the fields that the driver has added.
func (r *run) normalize(payload string) string {
	r.Helper()
	if payload == "" {
		return ""
	}
	var value any
	check(r, json.Unmarshal([]byte(payload), &value))
	if fields, ok := value.(map[string]any); ok && fields["test"] == r.name {
		delete(fields, "test")
		delete(fields, "script")
	}
	return strings.ReplaceAll(toJSON(simplify(value)), r.prefix, "")
}

// simplify gives timestamps one format, and replaces the results of the operation big with their length.
func simplify(value any) any {
	switch v := value.(type) {
	case map[string]any:
		if details, ok := v["error"].(map[string]any); ok { // These fields depend on the language.
			delete(details, "stack")
			delete(details, "cause")
		}
		for key := range v {
			v[key] = simplify(v[key])
		}
	case []any:
		for i := range v {
			v[i] = simplify(v[i])
		}
	case string:
		if len(v) > 100 && strings.Trim(v, "x") == "" {
			return fmt.Sprint(len(v), " x")
		}
		if t, err := time.Parse(time.RFC3339Nano, v); err == nil {
			return t.UTC().Format(time.RFC3339Nano)
		}
	}
	return value
}
