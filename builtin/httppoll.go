package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// pollInterval is the time between two calls, in seconds, where a definition says
	// nothing: Conductor's.
	pollInterval = 60
	// maxPollInterval bounds it, also where it grows with each call: a day.
	maxPollInterval = 24 * 60 * 60
)

// HTTPPoll is the kind of HTTP_POLL steps: the call of an HTTP step, made again until a
// condition on the response holds. Between two calls no node has the task. The number of
// calls is in its output.
func HTTPPoll(client *http.Client, p *Pool, views Views) Kind {
	c := &poller{caller: newCaller(client, views), pool: p}
	return Kind{Queues: []fsm.Queue{"$http_poll"}, Room: httpRoom, Renew: true, Do: c.do, Failure: failTask}
}

type poller struct {
	*caller
	pool *Pool
}

// polling is what an HTTP_POLL step says beside what it calls.
type polling struct {
	condition string
	interval  int // seconds
	strategy  string
	most      int // calls; 0 for no limit
}

func readPolling(input []byte) (polling, error) {
	f, outer := requestFields(input), readFields(input)
	for name, v := range outer.of {
		if _, ok := f.get(name); !ok {
			f.of[name] = v
		}
	}
	p := polling{
		condition: f.text("terminationCondition"), strategy: f.text("pollingStrategy"),
		interval: f.number("pollingInterval", pollInterval, 1, maxPollInterval),
		most:     f.number("maxPollCount", 0, 0, math.MaxInt32),
	}
	switch p.strategy {
	case "", "FIXED", "LINEAR_BACKOFF", "EXPONENTIAL_BACKOFF":
	default:
		f.fail("pollingStrategy", []byte(p.strategy), "FIXED, LINEAR_BACKOFF or EXPONENTIAL_BACKOFF")
	}
	if p.condition == "" {
		f.missing("terminationCondition", "a script that returns true when polling should stop")
	}
	return p, *f.wrong
}

// pause is the time until the next call when count have been made, in seconds.
func (p *polling) pause(count int) int {
	wait := float64(p.interval)
	switch p.strategy {
	case "LINEAR_BACKOFF":
		wait *= float64(count)
	case "EXPONENTIAL_BACKOFF":
		wait *= math.Pow(2, float64(count-1))
	}
	return int(min(wait, maxPollInterval))
}

func (c *poller) do(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
	p, err := readPolling(l.Input)
	if err != nil {
		return failTask(l, err.Error()), true
	}
	v, err := viewOf(ctx, c.views, l)
	if err != nil {
		return nil, false
	}
	filled, err := Complete(ctx, c.views, l)
	if err != nil { // another node may be able to
		return nil, false
	}
	count := callsMade(v, l.Task) + 1
	filled.Key = fsm.TaskKey{} // the polls of a step are not duplicates of each other
	answer, why, provider := c.call(ctx, filled)
	if ctx.Err() != nil {
		return nil, false
	}
	output := map[string]any{"pollCount": count}
	if answer != nil {
		output["response"] = answer
	}
	fail := func(why string) (fsm.Body, bool) {
		return provider.addTo(v, &fsm.FailTask{Task: l.Task, Lease: l.Lease, Reason: why, Output: object(output)}), true
	}
	if why != "" {
		if cause, called := strings.CutPrefix(why, httpFailed); answer == nil && called {
			output["response"] = cause
		}
		return fail(why)
	}
	provider.neutral = true // The provider has responded.
	over, fault, err := c.over(ctx, l.Task.Namespace(), p.condition, answer, count)
	switch {
	case err != nil:
		return nil, false
	case fault != "":
		return fail("terminationCondition: " + fault)
	case over:
		return &fsm.CompleteTask{Task: l.Task, Lease: l.Lease, Output: object(output)}, true
	case count == p.most:
		return fail(fmt.Sprintf("the termination condition is still false after %d calls (maxPollCount)", count))
	}
	return &fsm.ProgressTask{Task: l.Task, Lease: l.Lease, Output: object(output), CallbackSeconds: int32(p.pause(count))}, true //nolint:gosec // bounded
}

// callsMade reads how many calls a task has made from its output.
func callsMade(v fsm.View, id fsm.TaskID) int {
	t, _ := v.Task(id)
	return readFields(t.Output).number("pollCount", 0, 0, math.MaxInt32)
}

// over evaluates a termination condition, whose $.output is the output of an HTTP step.
// What response holds is in $.output too, as older definitions expect it. An error says
// that it was not evaluated.
func (c *poller) over(ctx context.Context, n fsm.Namespace, condition string, answer *httpResponse, count int) (over bool, fault string, err error) {
	input := object(map[string]any{"output": map[string]any{
		"response": answer, "pollCount": count,
		"body": answer.Body, "headers": answer.Headers, "statusCode": answer.StatusCode, "reasonPhrase": answer.ReasonPhrase,
	}})
	o, err := c.pool.Evaluate(ctx, Job{Language: JavaScript, Source: condition, Input: input, Now: time.Now().UnixMilli(), namespace: n})
	if err != nil || o.Failure != fsm.JobDone {
		return false, o.Message, err
	}
	return truthy(o.Result), "", nil
}

// truthy says whether JavaScript takes a value for true.
func truthy(raw json.RawMessage) bool {
	switch string(raw) {
	case "false", "null", "0", `""`:
		return false
	}
	return true
}
