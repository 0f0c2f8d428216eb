//go:build unix

package conformance_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// This file has the driver's operations for requests, entities and callbacks. The cases share their workers, so every
// key starts with the name of its case.

// begin starts a definition with a JSON input.
func (r *run) begin(name, input string, opts ...pawl.StartOption) *execution {
	r.Helper()
	r.point()
	opts = append(opts, pawl.WithReturnExisting())
	return r.observe(pawl.RemoteFunction[any, any](r.prefix+name).Start(r.ctx, r.client, json.RawMessage(r.qualify(input)), opts...))
}

func scriptInput(script string) string { return `{"test":"$TEST","script":` + script + `}` }

// request sends a request to an execution of main, and returns the request's execution.
func (x *execution) request(name, payload string) *execution {
	x.r.Helper()
	return x.r.begin("main."+name, fmt.Sprintf(`{"id":%q,"payload":%s}`, x.ID, payload))
}

// askOrStart sends the request ask to the case's key, and starts main with the script if necessary.
func (r *run) askOrStart(script string, payload int, opts ...pawl.StartOption) *execution {
	r.Helper()
	return r.begin("main.ask", askInput(script, payload), opts...)
}

func askInput(script string, payload int) string {
	return fmt.Sprintf(`{"key":"$TEST","start":%s,"payload":%d}`, scriptInput(script), payload)
}

// target returns the execution that has received a request.
func (x *execution) target() *execution {
	x.r.Helper()
	e, _ := x.read()
	return x.r.execution(e.RequestTargetId)
}

func methodInput(key, script string) string {
	return `{"entityKey":"$TEST` + key + `","test":"$TEST","script":` + script + `}`
}

// change calls the method Account.change.
func (r *run) change(key, script string, opts ...pawl.StartOption) *execution {
	r.Helper()
	return r.begin("Account.change", methodInput(key, script), opts...)
}

func (r *run) entity(name, key string) *apiv1.Entity {
	r.Helper()
	res, err := r.client.Entities().Get(r.ctx, &apiv1.GetEntityRequest{Type: r.prefix + name, Key: r.name + key})
	check(r, err)
	return res.Entity
}

func (r *run) setEntity(name, key, state string) error {
	_, err := r.client.Entities().Set(r.ctx, &apiv1.SetEntityRequest{Type: r.prefix + name, Key: r.name + key, State: state})
	return err
}

func (r *run) expectState(name, key, want string) {
	r.Helper()
	if got := r.normalize(r.entity(name, key).GetState()); got != want {
		r.Errorf("%s %q has the state %s, want %s", name, key, got, want)
	}
}

// expectItems reads an Account with a method, so it also checks that earlier calls have released the lock.
func (r *run) expectItems(key, want string) {
	r.Helper()
	r.change(key, `["field","items"]`).expectResult(want)
}

// outcome waits for the end of the execution, and returns its status and output.
func (x *execution) outcome() string {
	x.r.Helper()
	x.awaitEnd()
	lines := x.records()
	return lines[len(lines)-1]
}

func (x *execution) expectOutcome(pattern string) {
	x.r.Helper()
	if got := x.outcome(); !matches(pattern, got) {
		x.r.Errorf("execution %s has the wrong outcome\n got: %s\nwant: %s", x.ID, got, pattern)
	}
}

// expectResult expects a result that is not an object.
func (x *execution) expectResult(pattern any) {
	x.r.Helper()
	x.expectOutcome(fmt.Sprintf(`COMPLETED {"result":%v}`, pattern))
}

func (x *execution) expectError(errorType string) {
	x.r.Helper()
	x.expectOutcome(`FAILED {"error":{*"type":"` + errorType + `"}}`)
}

// caught returns a pattern for the value of try after a failed call.
func caught(errorType string) string { return `{"caught":"StepFailed",*"type":"` + errorType + `"}` }

// httpResponse is a response whose body has been read.
type httpResponse struct {
	status int
	header http.Header
	body   string
}

// fetch sends an idempotent HTTP request. It repeats the request while the node is unavailable or overloaded.
func (r *run) fetch(method, url, key, body string) (res httpResponse) {
	r.Helper()
	r.until("a response from "+url, func() bool {
		req, err := http.NewRequestWithContext(r.ctx, method, url, strings.NewReader(body))
		check(r, err)
		req.Header.Set("Content-Type", "application/json")
		if key != "" {
			req.Header.Set("Idempotency-Key", key)
		}
		got, err := r.doHTTP(req)
		if err != nil {
			return false
		}
		defer got.Body.Close()
		text, err := io.ReadAll(got.Body)
		res = httpResponse{got.StatusCode, got.Header, strings.TrimSpace(string(text))}
		// A full inbox also has the status 429, and the case must see that response.
		overloaded := res.status == http.StatusTooManyRequests && strings.Contains(res.body, "overloaded: ")
		nodeDown := r.nginx != nil && res.status == http.StatusBadGateway
		return err == nil && !overloaded && !nodeDown && res.status != http.StatusServiceUnavailable && res.status != http.StatusGatewayTimeout
	})
	return res
}

// callOverHTTP posts to /call. The name may be followed by a query.
func (r *run) callOverHTTP(name, key, input string) httpResponse {
	r.Helper()
	return r.fetch(http.MethodPost, r.baseURL(0)+"/call/"+r.prefix+name, r.name+key, r.qualify(input))
}

// follow waits until a call over HTTP has ended.
func (r *run) follow(res httpResponse) httpResponse {
	r.Helper()
	for res.status == http.StatusAccepted {
		res = r.fetch(http.MethodGet, r.baseURL(0)+res.header.Get("Location"), "", "")
	}
	return res
}

func (r *run) expectResponse(res httpResponse, status int, pattern string) {
	r.Helper()
	if res.status != status || !matches(pattern, strings.ReplaceAll(res.body, "\n", " ")) {
		r.Fatalf("got the response %d %.500s, want %d %s", res.status, res.body, status, pattern)
	}
}

// publishIn makes a step publish the URL of the handle in its argument, and then evaluate the further scripts.
func (r *run) publishIn(step string, scripts ...string) {
	r.replyWith(step, func(s start) string {
		return "[" + strings.Join(append([]string{`"do",["publish",` + toJSON(s.Arg) + `]`}, scripts...), ",") + "]"
	})
}

func (r *run) addURL(url string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.urls = append(r.urls, url)
}

// callbackURL waits until a step has published a URL for a callback, and returns the first one.
func (x *execution) callbackURL(ref string) (url string) {
	x.r.Helper()
	x.r.until("the URL of "+ref, func() bool {
		prefix := "/callbacks/" + x.task(ref).GetId() + "."
		x.r.mu.Lock()
		defer x.r.mu.Unlock()
		if i := slices.IndexFunc(x.r.urls, func(u string) bool { return strings.Contains(u, prefix) }); i >= 0 {
			url = x.r.urls[i]
		}
		return url != ""
	})
	return url
}

// expectPost posts a body to a callback URL. It repeats the POST while no worker has validated the body.
func (r *run) expectPost(url, body string, status int, pattern string) {
	r.Helper()
	r.point()
	var res httpResponse
	r.until("the validation of a callback", func() bool {
		res = r.fetch(http.MethodPost, url, "", body)
		return res.status != http.StatusAccepted
	})
	r.expectResponse(res, status, pattern)
}
