package transport

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	callbackPrefix = "/callbacks/"
	callbackPost   = "POST " + callbackPrefix + "{token}"
	callbackGet    = "GET " + callbackPrefix + "{token}"
	// callbackTokenBytes is the size of a token. A URL has it in hexadecimal.
	callbackTokenBytes = 16
	// callbackWait limits the wait for a worker's validation. Many webhook senders time out after ten seconds.
	callbackWait = 5 * time.Second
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
	id, err := taskID("taskId", req.TaskId)
	if err != nil {
		return nil, changeError(err)
	}
	if t.s.deps.PublicURL == "" {
		return nil, changeError(&fsm.Rejection{Code: fsm.Conflict,
			Message: "this node cannot create callback URLs; start every node with --public-url, such as https://pawl.example.org"})
	}
	v, err := t.s.view(ctx, nil)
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
	out, err := t.s.change(ctx, "", c) // It checks the permission and the lease.
	if err != nil {
		return nil, err
	}
	url := strings.TrimRight(t.s.deps.PublicURL, "/") + callbackPrefix + out.Result.Task.String() + "." + token
	return &apiv1.IssueCallbackResponse{Url: url, Position: out.Position.String()}, nil
}

func hashCallbackToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// serveCallback serves a callback URL. Only POST changes it, because mail scanners follow links.
func serveCallback(n *Node, w http.ResponseWriter, r *http.Request) {
	res, err := n.handleCallback(r)
	if err != nil {
		f := Describe(n.noted(err))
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

func (n *Node) handleCallback(r *http.Request) (callbackResponse, error) {
	task, token, _ := strings.Cut(r.PathValue("token"), ".")
	id, _ := fsm.ParseID(task)
	switch {
	case token == maskedCallbackToken:
		return callbackMasked, nil
	case id.Serial == 0 || len(token) != 2*callbackTokenBytes:
		return callbackNotFound, nil
	}
	v, err := n.gate.Linearizable(r.Context())
	if err != nil {
		return callbackResponse{}, err
	}
	c := &fsm.CompleteCallback{Task: id, TokenHash: hashCallbackToken(token)}
	var info fsm.CallbackInfo
	if r.URL.RawQuery != "" && r.Method == http.MethodPost {
		if info, err = n.readCallback(r.Context(), v, c); err != nil {
			return callbackResponse{}, err
		}
	}
	body, err := callbackBody(r, info.Strict)
	if err != nil {
		return callbackResponse{}, err
	}
	c.Body = withoutCallbackTokens(id.Exec, body)
	if r.Method == http.MethodPost {
		return n.postCallback(r.Context(), v, c)
	}
	info, err = n.readCallback(r.Context(), v, c)
	res, final := callbackOutcome(info, false)
	if !final {
		res = callbackResponse{http.StatusOK, string(body)}
	} else if res == callbackRefused { // A GET sends nothing that could be refused.
		res = callbackIgnored
	}
	return res, err
}

func (n *Node) readCallback(ctx context.Context, v fsm.View, c *fsm.CompleteCallback) (_ fsm.CallbackInfo, err error) {
	defer fsm.CatchLost(&err)
	if v, err = v.With(c.Task.Exec, n.meteredPast(ctx, v)); err != nil {
		return fsm.CallbackInfo{}, err
	}
	return v.Callback(c), nil
}

// postCallback stores a body as soon as the callback is open, and waits for its validation.
func (n *Node) postCallback(ctx context.Context, v fsm.View, c *fsm.CompleteCallback) (callbackResponse, error) {
	timeout, stored := n.deps.After(callbackWait), false
	for delay := minCallbackPoll; ; delay = min(2*delay, maxCallbackPoll) {
		info, err := n.readCallback(ctx, v, c)
		stored = stored || info.State == fsm.CallbackUnvalidated && info.HasBody
		res, final := callbackOutcome(info, stored)
		if info.ListsRepeat && !stored {
			n.listRepeat(ctx, c)
		}
		if err != nil || final {
			return res, err
		}
		at := position(v)
		if info.State == fsm.CallbackOpen {
			// The sender has no subject: the token authorises the command. After a conflict, another sender was faster.
			out, err := n.propose(ctx, byConnect, proposal{body: c, internal: true})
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
			case <-n.deps.After(delay):
			}
		}
		if v, err = n.gate.AtLeast(ctx, at); err != nil {
			return res, err
		}
	}
}

// listRepeat records on the execution that a completed callback has received another body. The response does not depend on it.
func (n *Node) listRepeat(ctx context.Context, c *fsm.CompleteCallback) {
	if out, err := n.propose(ctx, byConnect, proposal{body: c, internal: true}); err != nil && !out.Result.Ignored {
		n.deps.Log.Warn("failed to record a repeated callback with another body", "task", c.Task.String(), "err", err)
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
