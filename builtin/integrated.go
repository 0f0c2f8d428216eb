package builtin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/redact"
)

const (
	// integratedRoom is how many steps of one type of integration a node works on at
	// once. They wait for others most of the time.
	integratedRoom = 128
	// answerTimeout is how long there may be no sign of an answer, in milliseconds, where
	// a step says nothing: models and tools think for minutes.
	answerTimeout = 10 * 60 * 1000
	// maxPatience bounds the time in which a step is put off because the other side is
	// busy. After it, each refusal fails an attempt.
	maxPatience = time.Hour
)

// integrated is the work on steps that go to an integration.
type integrated struct {
	typ   string // of the integration
	field string // of the input, which names it
	views Views
	// ask has a step done, whose secrets are filled in, and gives its output.
	ask func(ctx context.Context, v fsm.View, i def.Integration, l fsm.Leased) (output map[string]any, err error)
}

// kind is open while there is an integration: until then workers of one's own may serve
// the steps alone.
func (g *integrated) kind() Kind {
	k := Kind{Room: integratedRoom, Renew: true, Do: g.do, Failure: failTask, Open: func() bool {
		v, _ := g.views.Stale()
		return v.Integrates(g.typ)
	}}
	for _, typ := range def.Integrated(g.typ) {
		k.Queues = append(k.Queues, fsm.Queue(typ))
	}
	return k
}

func (g *integrated) do(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
	v, err := viewOf(ctx, g.views, l)
	if err != nil {
		return nil, false
	}
	if l, err = Complete(ctx, g.views, l); err != nil {
		return nil, false
	}
	var output map[string]any
	i, err := g.integration(v, readFields(l.Input).text(g.field))
	if err == nil {
		output, err = g.ask(ctx, v, i, l)
	}
	if ctx.Err() != nil {
		return nil, false
	}
	if pending, ok := errors.AsType[*pendingCall](err); ok {
		return pending.progress(v, l), true
	}
	m := redact.New(append(credentials(i), l.Secrets...))
	if err != nil {
		m = m.Strict()
	}
	var masked []byte
	if output != nil {
		masked = m.JSON(object(output))
	}
	if err == nil {
		return &fsm.CompleteTask{Task: l.Task, Lease: l.Lease, Output: masked}, true
	}
	s := setbackOf(err)
	waited := time.Duration(v.Time()-l.Scheduled) * time.Millisecond
	if s.wait > 0 && waited+s.wait <= maxPatience {
		seconds := int32(s.wait / time.Second) //nolint:gosec // at most maxPatience
		return &fsm.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: seconds, RetryAfter: s.readableIn(v).millis()}, true
	}
	reason := s.reason(m)
	if i.Name != "" {
		reason = "integration " + i.Name + ": " + reason
	}
	return s.addTo(v, &fsm.FailTask{Task: l.Task, Lease: l.Lease, Reason: reason, Terminal: s.final, Output: masked}), true
}

// integration finds the integration that a step names; an address stands for itself.
func (g *integrated) integration(v fsm.View, name string) (def.Integration, error) {
	if strings.Contains(name, "://") && g.typ == "mcp" {
		return def.Integration{Type: g.typ, Configuration: object(map[string]any{"url": name})}, nil
	}
	i, ok, err := v.Connect(name, g.views.Open)
	if err != nil {
		return i, err
	}
	why := ""
	switch {
	case name == "":
		why = "is required: the name of an integration of type " + g.typ
	case !ok:
		why = "there is no integration " + strconv.Quote(name)
	case i.Type != g.typ:
		why = "integration " + strconv.Quote(name) + " is of type " + i.Type + ", not " + g.typ
	case !i.Enabled:
		why = "integration " + strconv.Quote(name) + " is disabled"
	default:
		return i, nil
	}
	return def.Integration{}, &setback{why: g.field + ": " + why, final: true}
}

// credentials are the values that an integration logs in with.
func credentials(i def.Integration) []string {
	all := append([]string{strings.TrimSpace(i.Configuration.Text("apiKey"))}, i.Secrets...)
	for name, value := range i.Configuration.Headers() {
		if words := strings.Fields(value); len(words) > 0 && http.CanonicalHeaderKey(name) == "Authorization" {
			all = append(all, words[len(words)-1])
		}
	}
	return all
}

// request is a call to an integration, with the headers and bounds that hold for it.
func (g *integrated) request(i def.Integration, f *fields, path ...string) (web.Request, error) {
	u, err := url.Parse(web.Address(i.Configuration.Text("url")))
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return web.Request{}, &setback{why: "the integration's url must start with http:// or https:// and a host", final: true}
	}
	r := web.Request{
		URL: u.JoinPath(path...).String(), MaxBody: web.SmallBody, Header: http.Header{"User-Agent": {"pawl"}, "Content-Type": {"application/json"}},
		Connect: time.Duration(f.number("connectionTimeOut", int(web.ConnectTimeout/time.Millisecond), 1, maxTimeout)) * time.Millisecond,
		Silence: time.Duration(f.number("readTimeOut", answerTimeout, 1, maxTimeout)) * time.Millisecond,
	}
	if key := strings.TrimSpace(i.Configuration.Text("apiKey")); key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	for name, value := range i.Configuration.Headers() {
		r.Header.Set(name, strings.TrimSpace(value))
	}
	return r, nil
}

// setback is why a step has no result.
type setback struct {
	why   string
	said  string // by the other side, to be quoted
	final bool   // a further attempt would end the same
	providerStatus
}

// setbackOf judges an error that is none yet by whether it would be the same again.
func setbackOf(err error) *setback {
	var s *setback
	if errors.As(err, &s) {
		return s
	}
	return &setback{why: err.Error(), final: errors.As(err, new(*web.RefusedError)) || errors.As(err, new(*web.TooLargeError))}
}

// Error gives the reason without what the other side said, which may hold secrets.
func (s *setback) Error() string { return s.why }

func (s *setback) reason(m redact.Mask) string {
	if s.said == "" {
		return m.Text(s.why)
	}
	return m.Text(s.why) + ": " + excerpt([]byte(s.said), m)
}

// refusal judges a status that is no success. One that blames the request is final.
func refusal(status int, h http.Header, said string) *setback {
	s := &setback{why: strings.TrimSpace(strconv.Itoa(status) + " " + http.StatusText(status)), said: said, providerStatus: statusOfProvider(status, h)}
	switch status {
	case http.StatusTooManyRequests, http.StatusRequestTimeout, http.StatusConflict, http.StatusTooEarly:
	default:
		s.final = status < 500
	}
	return s
}
