package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/redact"
)

const (
	// httpRoom is how many HTTP steps a node works on at once. They wait for others most
	// of the time, and all but httpLarge have no more than web.SmallBody of a response in memory.
	httpRoom  = 128
	httpLarge = 8
	// maxExcerpt bounds what a reason quotes of a body.
	maxExcerpt = 300
	// httpFailed begins the reason of each call that failed, as in Conductor.
	httpFailed = "Failed to invoke HTTP task due to: "
)

// HTTP is the kind of HTTP steps. It calls with client, which decides what may be called.
func HTTP(client *http.Client, views Views) Kind {
	c := newCaller(client, views)
	return Kind{Queues: []fsm.Queue{"$http"}, Room: httpRoom, Renew: true, Do: c.do, Failure: failTask}
}

// failTask is the failure of a leased task.
func failTask(l fsm.Leased, why string) fsm.Body {
	return &fsm.FailTask{Task: l.Task, Lease: l.Lease, Reason: why}
}

// caller makes the calls that steps ask for.
type caller struct {
	client *http.Client
	views  Views
	large  chan struct{} // a place for each task with a large response
}

func newCaller(client *http.Client, views Views) *caller {
	return &caller{client: client, views: views, large: make(chan struct{}, httpLarge)}
}

// room lets the requests of a task wait for one place, which is theirs until the task's context ends.
func (c *caller) room(task context.Context) func(context.Context) error {
	var once sync.Once
	var err error
	return func(ctx context.Context) error {
		once.Do(func() {
			select {
			case c.large <- struct{}{}:
				context.AfterFunc(task, func() { <-c.large })
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		})
		return err
	}
}

func (c *caller) do(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
	filled, err := Complete(ctx, c.views, l)
	if err != nil { // another node may be able to
		return nil, false
	}
	answer, why, provider := c.call(ctx, filled)
	switch {
	case ctx.Err() != nil:
		return nil, false
	case why != "":
		v, _ := c.views.Stale()
		return provider.addTo(v, &fsm.FailTask{Task: l.Task, Lease: l.Lease, Reason: why, Output: failedOutput(answer, why)}), true
	}
	return &fsm.CompleteTask{Task: l.Task, Lease: l.Lease, Output: answer.output()}, true
}

// call makes the call of a task whose secrets are filled in. It says why when that has
// failed, and gives what was answered nevertheless; neither holds a secret. Both mean
// nothing when ctx has ended.
func (c *caller) call(ctx context.Context, l fsm.Leased) (answer *httpResponse, why string, provider providerStatus) {
	m := redact.New(l.Secrets).Strict()
	r, err := readRequest(l)
	if err != nil {
		return nil, m.Text(err.Error()), providerStatus{neutral: true}
	}
	r.Large = c.room(ctx)
	got, err := r.Hedge(ctx, c.client, r.attempts)
	if err == nil && r.Accepts(got.Status) {
		return newResponse(got, redact.New(l.Secrets)), "", provider
	}
	if got != nil {
		answer = newResponse(got, m)
	}
	if err != nil {
		return answer, httpFailed + m.Text(err.Error()), providerStatus{neutral: setbackOf(err).final}
	}
	why = httpFailed + strings.TrimSpace(strconv.Itoa(got.Status)+" "+m.Text(got.Reason)) + ": " + excerpt(got.Body, m)
	return answer, why, statusOfProvider(got.Status, got.Header)
}

// excerpt quotes the start and the end of a body.
func excerpt(body []byte, m redact.Mask) string {
	if len(body) == 0 {
		return "[no body]"
	}
	return `"` + redact.Shorten(m.Text(string(body)), maxExcerpt) + `"`
}

// httpResponse is the output of a step under the name response.
type httpResponse struct {
	Headers      http.Header     `json:"headers"`
	StatusCode   int             `json:"statusCode"`
	ReasonPhrase string          `json:"reasonPhrase"`
	Body         json.RawMessage `json:"body"`
}

func newResponse(r *web.Response, m redact.Mask) *httpResponse {
	out := &httpResponse{Headers: http.Header{}, StatusCode: r.Status, ReasonPhrase: m.Text(r.Reason),
		Body: m.JSON(responseBody(r))}
	for name, values := range r.Header {
		for _, v := range values {
			out.Headers[name] = append(out.Headers[name], m.Text(v))
		}
	}
	return out
}

// output is what a task keeps; nothing when there was no answer.
func (r *httpResponse) output() []byte {
	if r == nil {
		return nil
	}
	return object(map[string]any{"response": r})
}

// failedOutput is what a task keeps of a call that failed: the answer or, where nobody has
// answered, why.
func failedOutput(answer *httpResponse, why string) []byte {
	if cause, called := strings.CutPrefix(why, httpFailed); answer == nil && called {
		return object(map[string]any{"response": cause})
	}
	return answer.output()
}

// object writes JSON of parts that are known to have some.
func object(members map[string]any) []byte {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // it would make a body larger
	if err := e.Encode(members); err != nil {
		panic("builtin: " + err.Error())
	}
	return []byte(b.String())
}

// responseBody gives a body as Conductor does: an object or a list as it is, a number as
// a double, and any other text as a string.
func responseBody(r *web.Response) []byte {
	if len(r.Body) == 0 {
		return []byte("null")
	}
	if expr.Check(r.Body) == nil {
		text := strings.TrimSpace(string(r.Body))
		switch text[0] {
		case '{', '[':
			return []byte(text)
		case '"':
			return expr.AppendString(nil, textOf([]byte(text)))
		case 't', 'f', 'n':
			return expr.AppendString(nil, text)
		}
		if f, err := strconv.ParseFloat(text, 64); err == nil || errors.Is(err, strconv.ErrRange) && f == 0 {
			return []byte(expr.FormatJavaDouble(f))
		}
	}
	return expr.AppendString(nil, string(r.Body))
}
