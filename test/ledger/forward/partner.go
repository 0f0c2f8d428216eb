package forward

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// answerWaits lets the partner send the answers that are due in a tick.
func (r *run) answerWaits(ctx context.Context, tick int) {
	for _, n := range r.root.find(isTimedWait) {
		r.answerWait(ctx, n, tick)
	}
}

// answerWait sends the answer of a timed wait once. A signal may precede its wait, but a callback needs its URL.
func (r *run) answerWait(ctx context.Context, n *node, tick int) {
	switch {
	case tick < n.answerTick || !r.answeredAt[n].IsZero():
		return
	case n.Op == "signal":
		_, err := r.api.Signal(ctx, &apiv1.SignalExecutionRequest{ExecutionId: r.roots[0], Ref: "signal", Output: encode(object{"result": n.value})})
		r.accepted("signal", n.ID, err)
	case r.url == "" || !r.postAnswer(ctx, n):
		return
	}
	r.answeredAt[n] = r.now(ctx)
	if tick == killTick {
		r.covered["answer without a worker"] = true
	}
}

// postAnswer reports whether the callback has given a definite response. Otherwise the partner tries again later.
func (r *run) postAnswer(ctx context.Context, n *node) bool {
	status, reply, err := send(ctx, http.MethodPost, r.url, encode(object{"receipt": n.value}))
	r.logf("callback %s: status %d, error %v", n.ID, status, err)
	if err != nil || status > http.StatusInternalServerError {
		return false
	}
	if status != http.StatusNoContent && status != http.StatusGone {
		r.fail(fmt.Errorf("answer %s: status %d: %s", n.ID, status, reply))
	}
	return true
}

// now returns the time of the sandbox's clock.
func (r *run) now(ctx context.Context) time.Time {
	var state struct{ Time time.Time }
	_, reply, err := send(ctx, http.MethodGet, r.namespace.group.Control, "")
	r.fail(cmp.Or(err, json.Unmarshal([]byte(reply), &state)))
	return state.Time
}

// coverWaits records how the timed waits of a finished scenario have ended.
func (r *run) coverWaits() {
	for _, n := range r.root.find(isTimedWait) {
		r.covered["answered "+n.Op] = r.anyExecution(n.function(), (*execution).completed)
		r.covered["timeout of a "+n.Op] = r.timedOutTruly(n)
	}
}
