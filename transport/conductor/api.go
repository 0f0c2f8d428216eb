package conductor

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// CallTimeout bounds a call that does not wait by design, once its body is there. Java's
	// client gives up after ten seconds.
	CallTimeout = 9 * time.Second
	// WaitTimeout bounds a call that waits by design.
	WaitTimeout = CallTimeout + maxWait
	// MaxBodyBytes is the largest body that any route may accept.
	MaxBodyBytes = maxBody
	// writeTime bounds how long a client may take to read its answer.
	writeTime = 30 * time.Second
)

// API serves Conductor's REST API. Its methods are safe for concurrent use.
type API struct {
	deps     Deps
	routes   []route
	tree     *tree
	document func() []byte // builds the OpenAPI document on first use
	// late counts reports on tasks that had ended already, or whose lease was over.
	late   atomic.Int64
	polled polled
}

// New makes an API that is ready to serve.
func New(d Deps) *API {
	a := &API{deps: d, routes: table()}
	a.tree = newTree(a.routes)
	a.document = sync.OnceValue(func() []byte { return openAPI(a.routes, d.Version) })
	return a
}

// call is one request under way.
type call struct {
	w      http.ResponseWriter
	r      *http.Request
	ctx    context.Context //nolint:containedctx // it lives as long as the request
	limits Limits
	path   map[string]string
	values
}

// begin gives the call its time, until end is called.
func (c *call) begin() (end context.CancelFunc) {
	c.ctx, end = context.WithTimeout(c.r.Context(), c.limits.Timeout)
	return end
}

func (c *call) text(name string) string   { return must(c.texts, name) }
func (c *call) number(name string) int64  { return must(c.numbers, name) }
func (c *call) flag(name string) bool     { return must(c.flags, name) }
func (c *call) list(name string) []string { return c.lists[name] }

// must gives a value that the table promises.
func must[V any](m map[string]V, name string) V {
	v, ok := m[name]
	if !ok {
		panic("conductor: the table has no parameter " + name)
	}
	return v
}

// plain is an answer that is a bare text.
type plain string

// figures is an answer in Prometheus' text format.
type figures string

// empty is an answer without a body.
type empty struct{}

// Limits bounds one call.
type Limits struct {
	MaxBytes int           // of the decompressed body
	Timeout  time.Duration // starts when the body has arrived
}

// Match is the route of a request, or the reason why it has none.
type Match struct {
	route *route
	path  []string
	err   error
}

// Operation returns the name of the route, as listed by Operations. It is empty if Serve will only
// respond with an error.
func (m Match) Operation() string {
	if m.route == nil || m.route.absent {
		return ""
	}
	return m.route.name
}

// Match finds the route of a request, without reading its body.
func (a *API) Match(r *http.Request) Match {
	path, err := unescaped(r.URL)
	if err != nil {
		return Match{err: err}
	}
	found, allowed := a.tree.find(methodOf(r), path)
	switch {
	case found != nil:
		return Match{route: found, path: path}
	case len(allowed) > 0:
		slices.Sort(allowed)
		err = &refusal{status: http.StatusMethodNotAllowed, message: "Request method '" + r.Method + "' is not supported",
			allow: strings.Join(slices.Compact(allowed), ", ")}
	case len(path) > 0 && missing[path[0]] != "":
		err = absent(missing[path[0]])
	default:
		err = notFound("No such endpoint: " + r.Method + " " + r.URL.Path)
	}
	return Match{err: err}
}

// ServeHTTP serves a request with the default limits. Like Serve, it does not authenticate the caller.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.Serve(w, r, a.Match(r), Limits{MaxBytes: MaxBodyBytes, Timeout: CallTimeout})
}

// Serve serves a request with the route of its Match, so the route that was authorised is the one that runs.
func (a *API) Serve(w http.ResponseWriter, r *http.Request, m Match, limits Limits) {
	begun, name, code := time.Now(), "unknown", http.StatusOK
	defer func() { a.deps.Calls.Observe(name, strconv.Itoa(code), time.Since(begun)) }()
	defer func() {
		if v := recover(); v != nil {
			if v == http.ErrAbortHandler { //nolint:errorlint // net/http compares it so
				panic(v)
			}
			if lost, ok := v.(fsm.Lost); ok { // see fsm.CatchLost
				code = a.fail(w, lost.Err)
				return
			}
			a.deps.Log.Error("panic in handler", "method", r.Method, "path", r.URL.Path, "panic", v, "stack", string(debug.Stack()))
			code = a.fail(w, fmt.Errorf("panic: %v", v))
		}
	}()
	route, answer, err := a.serve(w, r, m, limits)
	if route != nil {
		name = route.method + " " + route.path
	}
	if err != nil {
		code = a.fail(w, err)
		return
	}
	if _, down := answer.(unhealthy); down {
		code = http.StatusServiceUnavailable
	}
	a.answer(w, r, route, answer)
}

// Refuse answers a call that is not looked at.
func (a *API) Refuse(w http.ResponseWriter, err error) { _ = a.fail(w, err) }

func (a *API) serve(w http.ResponseWriter, r *http.Request, m Match, limits Limits) (*route, any, error) {
	found := m.route
	if found == nil {
		return nil, nil, m.err
	}
	if found.changes {
		if err := a.deps.Own(r); err != nil {
			return nil, nil, err
		}
	}
	c := &call{w: w, r: r, limits: limits, path: found.bind(m.path)}
	asked, err := queryOf(r.URL)
	if err != nil {
		return found, nil, err
	}
	if c.values, err = parse(found.query, asked); err != nil {
		return found, nil, err
	}
	if err := a.refuseForeignID(r.Context(), c.path["workflowId"], c.path["taskId"]); err != nil {
		return found, nil, err
	}
	answer, err := found.does.do(a, c)
	return found, answer, err
}

// answer writes what a handler gave, in the type that its endpoint has.
func (a *API) answer(w http.ResponseWriter, asked *http.Request, r *route, answer any) {
	hurry(w)
	switch answer := answer.(type) {
	case nil, empty:
		w.Header().Set("Content-Length", "0")
		w.WriteHeader(max(r.none, http.StatusOK))
	case plain:
		write(w, http.StatusOK, "text/plain;charset=UTF-8", []byte(answer))
	case figures:
		write(w, http.StatusOK, "text/plain; version=0.0.4; charset=utf-8", packed(w, asked, []byte(answer)))
	case page:
		write(w, http.StatusOK, "text/html;charset=UTF-8", []byte(answer))
	case json.RawMessage:
		write(w, http.StatusOK, "application/json", packed(w, asked, answer))
	case unhealthy:
		body, _ := encode(answer.body) // strings and booleans always encode
		write(w, http.StatusServiceUnavailable, "application/json", body)
	case unfinished:
		write(w, http.StatusPartialContent, "application/json", answer)
	case long:
		if err := answer.send(w, asked); err != nil {
			a.deps.Log.Debug("failed to send the whole response", "err", err)
			panic(http.ErrAbortHandler) // the client must not take it for whole
		}
	default:
		body, err := encode(answer)
		if err != nil {
			a.fail(w, fmt.Errorf("encode the response: %w", err))
			return
		}
		write(w, http.StatusOK, "application/json", packed(w, asked, body))
	}
}

// hurry bounds how long the client may take to read. The bound stays with the connection, so
// each answer sets it anew.
func hurry(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTime))
}

// fail tells why a call was not done, and gives the status that says so.
func (a *API) fail(w http.ResponseWriter, err error) int {
	hurry(w)
	body, header := a.failure(err)
	a.deps.Refusals.Add(cmp.Or(body.Code, strings.ToLower(strings.ReplaceAll(http.StatusText(body.Status), " ", "_"))))
	if body.Status == http.StatusInternalServerError {
		a.deps.Log.Error("request failed", "err", err)
	}
	for name, value := range header {
		w.Header()[name] = value
	}
	raw, _ := encode(body) // texts and numbers
	write(w, body.Status, "application/json", raw)
	return body.Status
}

func write(w http.ResponseWriter, status int, kind string, body []byte) {
	w.Header().Set("Content-Type", kind)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client has gone: nobody to tell
}

// encode writes JSON without escapes that only browsers need: payloads stay as they are.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte{'\n'}), nil
}
