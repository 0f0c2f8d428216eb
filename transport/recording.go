package transport

import (
	"context"
	"net/http"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/recordingenc"
)

// recordingRoute serves an execution as one JSON file, which docs/internals/protocol.md specifies.
const recordingRoute = "GET /recordings/{executionId}"

// serveRecording streams the recording of an execution. All executions in it are read from one View.
func serveRecording(n *Node, w http.ResponseWriter, r *http.Request) {
	ctx, stop := n.gate.follow(r.Context())
	defer stop()
	id, withChildren, err := recordingRequest(r)
	var v fsm.View
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, defaultDeadline)
		v, err = n.gate.Linearizable(limited)
		cancel()
	}
	var root *fsm.Recording
	if err == nil {
		v = n.present(v)
		root, err = n.loadRecording(ctx, v, id, nil)
	}
	if err != nil {
		n.refuse(w, r, n.noted(err))
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Disposition", `attachment; filename="`+id.String()+`.json"`)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	var load recordingenc.Loader
	if withChildren {
		load = func(id fsm.ExecID, masks []string) (*fsm.Recording, error) { return n.loadRecording(ctx, v, id, masks) }
	}
	if err := recordingenc.Write(ctx, w, root, v.Time(), load); err != nil {
		if ctx.Err() == nil {
			n.deps.Log.Warn("failed to send a recording", "execution", id.String(), "err", err)
		}
		panic(http.ErrAbortHandler) // the client must not mistake the response for a complete file
	}
}

func recordingRequest(r *http.Request) (id fsm.ExecID, withChildren bool, err error) {
	children := r.URL.Query().Get("children")
	if children != "" && children != "true" && children != "false" {
		return id, false, badField("children", "must be true or false")
	}
	id, err = execID("executionId", r.PathValue("executionId"))
	return id, children == "true", err
}

// loadRecording finds an open or archived execution, and reserves the memory for encoding it.
func (n *Node) loadRecording(ctx context.Context, v fsm.View, id fsm.ExecID, masks []string) (_ *fsm.Recording, err error) {
	defer fsm.CatchLost(&err)
	if v, err = v.With(id, n.meteredPast(ctx, v)); err != nil {
		return nil, err
	}
	size := v.ExecutionSize(id, false)
	if err := reserve(ctx, size); err != nil {
		return nil, err
	}
	r, rej := v.Recording(id, masks...)
	if rej != nil {
		return nil, rej
	}
	return r, reserve(ctx, size+r.LargestTask())
}
