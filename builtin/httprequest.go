package builtin

//lint:file-ignore ST1005 some errors are told in Conductor's words

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// dueTimeout is what connecting and silence may take, in milliseconds, where a
	// definition says nothing: Conductor's.
	dueTimeout = 3000
	// maxTimeout bounds both, in milliseconds: a day.
	maxTimeout = 24 * 60 * 60 * 1000
	// maxHedges bounds the requests that go out for one call.
	maxHedges = 10
	// maxBody bounds the body of a response, so that it fits the report of its task
	// together with its headers.
	maxBody = fsm.MaxPayload - 128<<10
	// idempotencyHeader carries the step's key unless the step names another header. Idempotency-Key is not the
	// default, because some services replay a stored failure for it, and net/http repeats a POST that has it.
	idempotencyHeader = "Pawl-Idempotency-Key"
)

var httpMethods = []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
	http.MethodOptions, http.MethodTrace}

// httpRequest is what an HTTP step asks for.
type httpRequest struct {
	web.Request
	attempts int
}

// readRequest reads the input of a task: http_request in it, or its own keys.
func readRequest(l fsm.Leased) (*httpRequest, error) {
	f := requestFields(l.Input)
	r := &httpRequest{Request: web.Request{
		Method: strings.ToUpper(f.text("method")), URL: strings.TrimSpace(f.text("uri")), Header: headers(f), MaxBody: maxBody,
		Connect: time.Duration(f.number("connectionTimeOut", dueTimeout, 1, maxTimeout)) * time.Millisecond,
		Silence: time.Duration(f.number("readTimeOut", dueTimeout, 1, maxTimeout)) * time.Millisecond,
		Accepts: accepts(f),
	}, attempts: f.within("hedgingConfig").number("maxAttempts", 1, 1, maxHedges)}
	addTraceHeaders(r.Header, httpContext(l))
	if name := cmp.Or(f.text("idempotencyHeader"), idempotencyHeader); !l.Key.First.IsZero() && r.Header.Get(name) == "" {
		r.Header.Set(name, l.Key.String())
	}
	if f.flag("encode", true) {
		r.URL = web.Address(r.URL)
	}
	var err error
	if r.Body, err = requestBody(f, r.Header.Get("Content-Type")); err != nil {
		return nil, err
	}
	switch {
	case *f.wrong != nil:
		return nil, *f.wrong
	case r.URL == "":
		return nil, errors.New("Missing HTTP URI.  See documentation for HttpTask for required input parameters")
	case r.Method == "":
		return nil, errors.New("No HTTP method specified")
	case !slices.Contains(httpMethods, r.Method):
		return nil, fmt.Errorf("method: %q is not one of %s", cut(r.Method), strings.Join(httpMethods, ", "))
	}
	if u, err := url.Parse(r.URL); err != nil {
		return nil, fmt.Errorf("uri: %w", web.Cause(err))
	} else if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("uri: must start with http:// or https:// and a host")
	}
	return r, nil
}

func requestFields(input []byte) *fields {
	f := readFields(input)
	if inner := f.within("http_request"); len(inner.of) > 0 {
		return inner
	}
	return f
}

// headers gives what is sent before the body.
func headers(f *fields) http.Header {
	h := http.Header{"User-Agent": {"pawl"}, "Accept": {"application/json"}, "Content-Type": {"application/json"}}
	if accept := f.texts("accept"); len(accept) > 0 {
		h["Accept"] = []string{strings.Join(accept, ", ")}
	}
	if t := f.text("contentType"); t != "" {
		h.Set("Content-Type", t)
	}
	for name, v := range f.within("headers").of {
		if values := textsOf(v); len(values) > 0 {
			h[http.CanonicalHeaderKey(name)] = values
		}
	}
	return h
}

// requestBody gives a text as it is and anything else as JSON, or as a form where the
// type says so.
func requestBody(f *fields, contentType string) ([]byte, error) {
	v, ok := f.get("body")
	if !ok {
		return nil, nil
	}
	if v[0] == '"' {
		return []byte(textOf(v)), nil
	}
	if !strings.HasPrefix(strings.ToLower(contentType), "application/x-www-form-urlencoded") {
		return v, nil
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(v, &members) != nil {
		return nil, errors.New("body: must be an object or a string for a form")
	}
	form := url.Values{}
	for name, member := range members {
		form[name] = textsOf(member)
	}
	return []byte(form.Encode()), nil
}

// accepts gives the codes of success: 2xx, and what acceptedStatusCodes names besides,
// such as 404 or 3xx.
func accepts(f *fields) func(int) bool {
	patterns := []string{"2xx"}
	for _, p := range f.texts("acceptedStatusCodes") {
		p = strings.ToLower(strings.TrimSpace(p))
		if len(p) != 3 || strings.Trim(p, "0123456789x") != "" || p[0] == 'x' {
			f.fail("acceptedStatusCodes", []byte(p), "a status code such as 404 or 3xx")
		}
		patterns = append(patterns, p)
	}
	return func(status int) bool {
		return slices.ContainsFunc(patterns, func(p string) bool {
			for i, digit := range fmt.Sprint(status) {
				if p[i] != 'x' && rune(p[i]) != digit {
					return false
				}
			}
			return true
		})
	}
}
