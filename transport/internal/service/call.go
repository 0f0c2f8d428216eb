package service

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/callresult"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/rawjson"
)

// The headers of the routes that serve StartAndWait and Wait to plain HTTP clients. The bodies are the input and the
// result themselves.
const (
	ExecutionHeader      = "Pawl-Execution"
	IdempotencyKeyHeader = "Idempotency-Key"
)

// callParameters holds the query parameters of a call.
type callParameters struct {
	wait, delay fsm.Millis
	version     int32
}

// ServeCall starts an execution and waits for its result.
func ServeCall(n *node.Node, w http.ResponseWriter, r *http.Request) {
	ctx, name := r.Context(), r.PathValue("name")
	start, wait, err := startOfCall(r)
	if err == nil {
		err = unquoteKey(ctx, n, start)
	}
	if err != nil {
		n.Refuse(w, r, n.LogInternal(err))
		return
	}
	requestID, _ := wire.RequestID(rand.Text()) // lets the node repeat the start after a leader change
	out, err := n.Propose(ctx, node.ByREST, gate.Proposal{ID: requestID, Body: start})
	if out.Result.Mismatch != 0 {
		w.Header().Set(repeatedHeader, differentBody)
		w.Header().Set(ExecutionHeader, out.Result.Exec.String())
	} else if out.Result.Repeated && start.Key != "" {
		w.Header().Set(repeatedHeader, sameBody)
	}
	if err != nil {
		n.Refuse(w, r, n.LogInternal(wire.ClientFields(err)))
		return
	}
	id := out.Result.Exec
	var x *apiv1.Execution
	if out.Result.Repeated {
		x, err = resultOfCall(ctx, n, name, id, wait)
	} else if wait > 0 {
		x, err = awaitCall(ctx, n, name, id, wait)
	}
	if err != nil || x == nil { // The start is committed, so the client must get its location in any case.
		x = &apiv1.Execution{Id: id.String(), Status: apiv1.Execution_Status(fsm.Running)}
	}
	writeCallResult(w, r, name, x)
}

// ServeCallResult waits for the result of an earlier call.
func ServeCallResult(n *node.Node, w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	p, err := parseCallParameters(r.URL.RawQuery, "wait")
	id, badID := wire.ParseExecID("executionId", r.PathValue("executionId"))
	var x *apiv1.Execution
	if err = cmp.Or(err, badID); err == nil {
		x, err = resultOfCall(r.Context(), n, name, id, p.wait)
	}
	if err != nil {
		n.Refuse(w, r, n.LogInternal(err))
		return
	}
	writeCallResult(w, r, name, x)
}

// resultOfCall checks that an execution belongs to a definition whose results the caller may read, and waits for it.
func resultOfCall(ctx context.Context, n *node.Node, name string, id fsm.ExecID, wait fsm.Millis) (_ *apiv1.Execution, err error) {
	defer fsm.CatchLost(&err)
	v, err := n.Gate.Linearizable(ctx)
	if err == nil {
		err = n.Gate.RequireResult(ctx, name)
	}
	if err == nil {
		v, err = v.With(id, n.Past(ctx, v))
	}
	if err != nil {
		return nil, err
	}
	if v.StartName(id) != name {
		return nil, wire.NotFound("execution", id.String()+" of "+strconv.Quote(wire.Truncate(name, fsm.MaxName)))
	}
	info, _ := v.Execution(id)
	if wait == 0 || info.Status.Terminal() {
		return wire.Execution(&info), info.OutputError()
	}
	return awaitCall(ctx, n, name, id, wait)
}

func awaitCall(ctx context.Context, n *node.Node, name string, id fsm.ExecID, wait fsm.Millis) (*apiv1.Execution, error) {
	resp, err := (&executions{n}).wait(ctx, id, name, int32(wait), nil)
	return resp.GetExecution(), err
}

// startOfCall returns the command for a POST, and the time to wait for its result.
func startOfCall(r *http.Request) (*fsm.StartExecution, fsm.Millis, error) {
	p, err := parseCallParameters(r.URL.RawQuery, "wait", "version", "delay")
	if err != nil {
		return nil, 0, err
	}
	key := r.Header.Get(IdempotencyKeyHeader)
	if n := len(r.Header.Values(IdempotencyKeyHeader)); n > 1 || n == 1 && key == "" || len(key) > fsm.MaxName {
		return nil, 0, wire.BadField(IdempotencyKeyHeader, fmt.Sprintf("must be one value of 1 to %d bytes", fsm.MaxName))
	}
	input, err := io.ReadAll(r.Body) // limitBody has bounded it
	if err != nil {
		return nil, 0, wire.BodyError(err)
	}
	if input = bytes.TrimSpace(input); len(input) > 0 {
		if err := expr.Check(input); err != nil {
			return nil, 0, wire.BadField("body", "must be JSON: "+err.Error())
		}
		if expr.KindOf(input) != expr.Map {
			input = fmt.Appendf(nil, `{"result":%s}`, input)
		}
	}
	return &fsm.StartExecution{Name: r.PathValue("name"), Version: p.version, Input: input, Key: key, Strategy: fsm.ReturnExisting, Delay: p.delay}, p.wait, nil
}

// parseCallParameters rejects unknown parameters, because a misspelled delay would start the work immediately.
func parseCallParameters(query string, allowed ...string) (callParameters, error) {
	p := callParameters{wait: defaultWaitMillis}
	values, err := url.ParseQuery(query)
	if err != nil {
		return p, wire.BadField("query", err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch value := values.Get(name); {
		case !slices.Contains(allowed, name):
			err = wire.BadField("query", fmt.Sprintf("unknown parameter %.64q; allowed are %s", name, strings.Join(allowed, ", ")))
		case len(values[name]) > 1:
			err = wire.BadField(name, "must not be repeated")
		case name == "wait":
			p.wait, err = durationParameter(name, value, fsm.Millis(wire.MaxWait.Milliseconds()), "from 0 to 60s, such as 500ms or 30s")
		case name == "delay":
			p.delay, err = durationParameter(name, value, fsm.MaxStartDelay, "from 0 to 100 years, such as 90s, 10m or 48h")
		default:
			version, invalid := strconv.ParseUint(value, 10, 31)
			if p.version = int32(version); invalid != nil {
				err = wire.BadField(name, "must be a positive integer, or 0 for the latest")
			}
		}
		if err != nil {
			return p, err
		}
	}
	return p, nil
}

// durationParameter parses a duration and rounds it up to milliseconds.
func durationParameter(name, value string, limit fsm.Millis, allowed string) (fsm.Millis, error) {
	d, err := time.ParseDuration(value)
	if err != nil || d < 0 || d > time.Duration(limit)*time.Millisecond {
		return 0, wire.BadField(name, "must be a duration "+allowed)
	}
	return fsm.Millis((d + time.Millisecond - 1).Milliseconds()), nil
}

func writeCallResult(w http.ResponseWriter, r *http.Request, name string, x *apiv1.Execution) {
	h := w.Header()
	h.Set(ExecutionHeader, x.Id)
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	var body []byte
	switch status := fsm.Status(x.Status); {
	case status == fsm.Completed:
		body = callresult.Unwrap([]byte(x.Output))
	case status.Terminal():
		w.WriteHeader(http.StatusUnprocessableEntity)
		body = callresult.Failure(status, x.Reason, []byte(x.Output))
	default:
		h.Set("Location", gate.RequestOf(r.Context()).PathPrefix()+"/call/"+url.PathEscape(name)+"/"+x.Id)
		w.WriteHeader(http.StatusAccepted)
		body = rawjson.WithStrings([]byte("{}"), "status", status.String(), "executionId", x.Id)
	}
	_, _ = w.Write(append(body, '\n')) // the client may have disconnected
}

// The header Pawl-Repeated marks the response to a call or a callback that has delivered nothing new.
const (
	repeatedHeader = "Pawl-Repeated"
	sameBody       = "same-body"
	differentBody  = "different-body"
)

// unquoteKey removes the quotes from the key of a call. Earlier releases stored them, so the quotes stay if an execution
// has that key, or if the cluster may still have such a node.
func unquoteKey(ctx context.Context, n *node.Node, start *fsm.StartExecution) error {
	plain, quoted := fsm.UnquoteKey(start.Key)
	if !quoted {
		return nil
	}
	v, err := n.RetriedView(ctx)
	if err != nil || v.Version() < fsm.Repairs {
		return err
	}
	used, err := v.KeyIsUsed(start, n.Past(ctx, v))
	if err == nil && !used {
		start.Key, start.KeyWasQuoted = plain, v.Version() >= fsm.QuotedKeys
	}
	return err
}
