package service

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// callbackTokenBytes is the size of a token. A URL has it in hexadecimal.
	callbackTokenBytes = 16
	// CallbackWait limits the wait for a worker's validation. Many webhook senders time out after ten seconds.
	CallbackWait = 5 * time.Second
	// During that wait, the node reads its own State at intervals that double from the first value to the second.
	minCallbackPoll, maxCallbackPoll = 2 * time.Millisecond, 100 * time.Millisecond
)

// callbackResponse is an HTTP status with its explanation.
type callbackResponse struct {
	status  int
	message string
}

const otherResponse = "This link has already been used with another response, and the first response stands."

var (
	callbackCompleted = callbackResponse{http.StatusNoContent, "Your response has been recorded."}
	callbackRepeated  = callbackResponse{http.StatusNoContent, "This link has already been used, and the first response stands."}
	callbackIgnored   = callbackResponse{http.StatusNoContent, otherResponse}
	callbackRefused   = callbackResponse{http.StatusConflict, otherResponse}
	callbackUnread    = callbackResponse{http.StatusGone, "This link has expired: your response was received, but the execution stopped waiting without reading it."}
	callbackReceived  = callbackResponse{http.StatusAccepted, "Your response has been received. The result of its validation is not available."}
	callbackGone      = callbackResponse{http.StatusGone, "This link has expired: the execution no longer waits for it."}
	callbackBusy      = callbackResponse{http.StatusServiceUnavailable, "Your response was not recorded, because the callback is busy. Try again shortly."}
	callbackNotFound  = callbackResponse{http.StatusNotFound, "This callback URL does not exist."}
	callbackMasked    = callbackResponse{http.StatusNotFound, "The token of this URL was replaced by ***, because Pawl never stores tokens. " +
		"Pass the callback's handle to the step that sends the URL, instead of returning the URL from a step."}
)

// IssueCallback returns the URL of a callback. Only the hash of its token enters the log.
func (t *tasks) IssueCallback(ctx context.Context, req *apiv1.IssueCallbackRequest) (*apiv1.IssueCallbackResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if t.node.Deps.PublicURL == "" {
		return nil, wire.ChangeError(&fsm.Rejection{Code: fsm.Conflict,
			Message: "this node cannot create callback URLs; start every node with --public-url, such as https://pawl.example.org"})
	}
	v, err := t.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	c := &fsm.IssueCallback{Task: id, Lease: fsm.Lease(req.Lease), Ref: req.Ref, Handle: req.Id}
	secret := v.CallbackToken(c)
	if secret == nil {
		secret = make([]byte, callbackTokenBytes)
		_, _ = rand.Read(secret) // It never fails.
	}
	token := hex.EncodeToString(secret)
	c.TokenHash = hashCallbackToken(token)
	out, err := t.node.Change(ctx, "", c) // It checks the permission and the lease.
	if err != nil {
		return nil, err
	}
	url := strings.TrimRight(t.node.Deps.PublicURL, "/") + gate.CallbackPrefix + out.Result.Task.String() + "." + token
	return &apiv1.IssueCallbackResponse{Url: url, Position: out.Position.String()}, nil
}

func hashCallbackToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// ServeCallback serves a callback URL. Only POST changes it, because mail scanners follow links.
func ServeCallback(n *node.Node, w http.ResponseWriter, r *http.Request) {
	res, err := handleCallback(n, r)
	if err != nil {
		f := wire.Describe(n.LogInternal(err))
		if res = (callbackResponse{f.HTTP, f.Message}); f.RetryAfter > 0 {
			w.Header().Set("Retry-After", f.RetrySeconds())
		}
	}
	switch res {
	case callbackBusy:
		w.Header().Set("Retry-After", "1")
	case callbackRepeated:
		w.Header().Set(repeatedHeader, sameBody)
	case callbackIgnored, callbackRefused:
		w.Header().Set(repeatedHeader, differentBody)
	}
	writeCallbackResponse(w, r, res)
}

func handleCallback(n *node.Node, r *http.Request) (callbackResponse, error) {
	task, token, _ := strings.Cut(r.PathValue("token"), ".")
	id, _ := fsm.ParseID(task)
	switch {
	case token == node.MaskedCallbackToken:
		return callbackMasked, nil
	case id.Serial == 0 || len(token) != 2*callbackTokenBytes:
		return callbackNotFound, nil
	}
	r = r.WithContext(gate.OnOwnAuthority(r.Context(), id.Namespace())) // The token authorises the call.
	v, err := n.Gate.Linearizable(r.Context())
	if err != nil {
		return callbackResponse{}, err
	}
	c := &fsm.CompleteCallback{Task: id, TokenHash: hashCallbackToken(token)}
	var info fsm.CallbackInfo
	if r.URL.RawQuery != "" && r.Method == http.MethodPost {
		if info, err = readCallback(r.Context(), n, v, c); err != nil {
			return callbackResponse{}, err
		}
	}
	body, err := callbackBody(r, info.Strict)
	if err != nil {
		return callbackResponse{}, err
	}
	c.Body = node.WithoutCallbackTokens(id.Exec, body)
	if r.Method == http.MethodPost {
		return postCallback(r.Context(), n, v, c)
	}
	info, err = readCallback(r.Context(), n, v, c)
	res, final := callbackOutcome(info, false)
	if !final {
		res = callbackResponse{http.StatusOK, string(body)}
	} else if res == callbackRefused { // A GET sends nothing that could be refused.
		res = callbackIgnored
	}
	return res, err
}

func readCallback(ctx context.Context, n *node.Node, v fsm.View, c *fsm.CompleteCallback) (_ fsm.CallbackInfo, err error) {
	defer fsm.CatchLost(&err)
	if v, err = v.With(c.Task.Exec, n.MeteredPast(ctx, v)); err != nil {
		return fsm.CallbackInfo{}, err
	}
	return v.Callback(c), nil
}

// postCallback stores a body as soon as the callback is open, and waits for its validation.
func postCallback(ctx context.Context, n *node.Node, v fsm.View, c *fsm.CompleteCallback) (callbackResponse, error) {
	timeout, stored := n.Deps.After(CallbackWait), false
	for delay := minCallbackPoll; ; delay = min(2*delay, maxCallbackPoll) {
		info, err := readCallback(ctx, n, v, c)
		stored = stored || info.State == fsm.CallbackUnvalidated && info.HasBody
		res, final := callbackOutcome(info, stored)
		if info.ListsRepeat && !stored {
			listRepeat(ctx, n, c)
		}
		if err != nil || final {
			return res, err
		}
		at := wire.Position(v)
		if info.State == fsm.CallbackOpen {
			// The sender has no subject: the token authorises the command. After a conflict, another sender was faster.
			out, err := n.Propose(ctx, node.ByConnect, gate.Proposal{Body: c, Internal: true})
			if rej := new(fsm.Rejection); err != nil && !out.Result.Ignored && (!errors.As(err, &rej) || rej.Code != fsm.Conflict) {
				return res, err
			}
			at, stored = out.Position, err == nil && !out.Result.Ignored
		} else {
			select {
			case <-ctx.Done():
				return res, nil
			case <-timeout:
				return res, nil
			case <-n.Deps.After(delay):
			}
		}
		if v, err = n.Gate.AtLeast(ctx, at); err != nil {
			return res, err
		}
	}
}

// listRepeat records on the execution that a completed callback has received another body. The response does not depend on it.
func listRepeat(ctx context.Context, n *node.Node, c *fsm.CompleteCallback) {
	if out, err := n.Propose(ctx, node.ByConnect, gate.Proposal{Body: c, Internal: true}); err != nil && !out.Result.Ignored {
		n.Deps.Log.Warn("failed to record a repeated callback with another body", "task", c.Task.String(), "err", err)
	}
}

// callbackOutcome returns the response for the state of a callback, and whether waiting can no longer change it. stored
// means that the callback has held the sender's body during this HTTP request.
func callbackOutcome(info fsm.CallbackInfo, stored bool) (_ callbackResponse, final bool) {
	switch {
	case info.State == fsm.CallbackUnknown && stored: // for example, the function has already continued with new input
		return callbackReceived, true
	case info.State == fsm.CallbackUnknown:
		return callbackNotFound, true
	case stored && !info.HasBody:
		return callbackResponse{http.StatusBadRequest, "The body was rejected: " + cmp.Or(info.Problem, "it does not fit the type of the callback")}, true
	case info.State == fsm.CallbackGone && info.HasBody:
		return callbackUnread, true
	case info.State == fsm.CallbackGone:
		return callbackGone, true
	case info.State == fsm.CallbackCompleted && stored:
		return callbackCompleted, true
	case info.State == fsm.CallbackCompleted && info.HasBody:
		return callbackRepeated, true
	case info.State == fsm.CallbackCompleted && info.Strict:
		return callbackRefused, true
	case info.State == fsm.CallbackCompleted:
		return callbackIgnored, true
	case stored:
		return callbackReceived, false
	}
	return callbackBusy, false
}

// callbackBody returns the payload of a request to a callback URL, encoded like that of a signal. If the request has
// no body, the payload is its query. Otherwise the query is ignored, unless withQuery is set.
func callbackBody(r *http.Request, withQuery bool) ([]byte, error) {
	body, err := io.ReadAll(r.Body) // limitBody has bounded it
	if err != nil {
		return nil, wire.BodyError(err)
	}
	if len(body) == 0 {
		body, err = queryValue(r.URL)
	} else if body, err = bodyValue(r.Header, body); err == nil && withQuery {
		body, err = addQuery(body, r.URL)
	}
	if err != nil {
		return nil, err
	}
	if _, hasResult := expr.Get(body, "result"); expr.KindOf(body) != expr.Map || hasResult && expr.Count(body) == 1 {
		body = fmt.Appendf(nil, `{"result":%s}`, body)
	}
	return body, nil
}

func bodyValue(h http.Header, body []byte) ([]byte, error) {
	body, err := delivered(h, body)
	if err != nil {
		return nil, err
	}
	return jsonOrText("body", body, strings.Contains(strings.ToLower(h.Get("Content-Type")), "json"))
}

func queryValue(u *url.URL) ([]byte, error) {
	if query := u.Query(); query.Has("json") {
		return jsonOrText("json", []byte(query.Get("json")), true)
	}
	f := form{}
	f.readPairs(u.RawQuery, "text/plain")
	return jsonOrText("query", f.document(), false)
}

func jsonOrText(field string, text []byte, mustBeJSON bool) ([]byte, error) {
	if err := expr.Check(text); err != nil && mustBeJSON {
		return nil, wire.BadField(field, "must be valid JSON: "+err.Error())
	} else if err != nil {
		return expr.AppendString(nil, wire.ValidText(string(text))), nil
	}
	return bytes.TrimSpace(text), nil
}

// addQuery adds the query parameters to a body. A body that is not an object becomes the member "result".
func addQuery(body []byte, u *url.URL) ([]byte, error) {
	query, err := queryValue(u)
	if err != nil {
		return nil, err
	}
	if expr.KindOf(query) != expr.Map {
		return nil, wire.BadField("query", "must describe a JSON object if the request has a body")
	}
	if expr.KindOf(body) != expr.Map {
		body = fmt.Appendf(nil, `{"result":%s}`, body)
	}
	parameters := maps.Collect(expr.Members(expr.AppendAlike(nil, query)))
	for name, value := range expr.Members(body) {
		if other, ok := parameters[name]; ok && !bytes.Equal(other, expr.AppendAlike(nil, value)) {
			return nil, wire.BadField("query", fmt.Sprintf("the parameter %.64q has another value in the body; rename the parameter", name))
		}
	}
	return expr.Merge(body, query), nil
}

const callbackPage = `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark"><title>Confirmation</title>
<style>body{font:1.1rem/1.5 system-ui,sans-serif;max-width:36rem;margin:4rem auto;padding:0 1rem}
pre{white-space:pre-wrap;overflow-wrap:anywhere}button{font:inherit;padding:.5rem 1.5rem}</style>
<main>%s</main></html>
`

// writeCallbackResponse writes a page for a browser, and plain text for other senders. The status 200 selects the page
// with the button, and its message is the payload that the button sends.
func writeCallbackResponse(w http.ResponseWriter, r *http.Request, res callbackResponse) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Robots-Tag", "noindex")
	// Some HTTP libraries accept HTML by default, so the request must also be a form.
	fromButton := strings.Contains(r.Header.Get("Accept"), "text/html") && strings.Contains(r.Header.Get("Content-Type"), "form")
	if r.Method == http.MethodPost && !fromButton {
		if res.status == http.StatusNoContent {
			w.WriteHeader(res.status)
		} else {
			http.Error(w, res.message, res.status)
		}
		return
	}
	content := "<p>" + html.EscapeString(res.message) + "</p>"
	switch res.status {
	case http.StatusOK:
		content = "<h1>Send this response?</h1><pre>" + html.EscapeString(res.message) + `</pre><form method="post"><button>Confirm</button></form>`
	case http.StatusNoContent:
		res.status = http.StatusOK
	}
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'")
	w.WriteHeader(res.status)
	_, _ = fmt.Fprintf(w, callbackPage, content) // The client may have disconnected.
}
