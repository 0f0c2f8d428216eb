package transport

import (
	"bufio"
	"context"
	"net/http"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// recordingRoute serves an execution as one JSON file, which docs/protocol.md specifies.
	recordingRoute  = "GET /recordings/{executionId}"
	recordingBuffer = 64 << 10
)

// recordedExecution is an execution with the masked fields of its ancestors. Without them, a child's input could reveal
// a value that the same file masks.
type recordedExecution struct {
	id    fsm.ExecID
	masks []string
}

// serveRecording streams the recording of an execution. All executions in it are read from one View.
func (s *Server) serveRecording(w http.ResponseWriter, r *http.Request) {
	ctx, stop := s.gate.follow(r.Context())
	defer stop()
	id, withChildren, err := recordingRequest(r)
	var v fsm.View
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, defaultDeadline)
		v, err = s.gate.Linearizable(limited)
		cancel()
	}
	var root *fsm.Recording
	if err == nil {
		v = s.present(v)
		root, err = s.loadRecording(ctx, v, recordedExecution{id: id})
	}
	if err != nil {
		s.refuse(w, r, s.noted(err))
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Disposition", `attachment; filename="`+id.String()+`.json"`)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	out := &recordingEncoder{w: bufio.NewWriterSize(w, recordingBuffer), canceled: ctx.Err, now: v.Time()}
	if withChildren {
		out.seen = map[fsm.ExecID]bool{id: true}
	}
	if err := out.file(root, func(child recordedExecution) (*fsm.Recording, error) { return s.loadRecording(ctx, v, child) }); err != nil {
		if ctx.Err() == nil {
			s.deps.Log.Warn("failed to send a recording", "execution", id.String(), "err", err)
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
func (s *Server) loadRecording(ctx context.Context, v fsm.View, x recordedExecution) (_ *fsm.Recording, err error) {
	defer fsm.CatchLost(&err)
	if v, err = v.With(x.id, s.meteredPast(ctx, v)); err != nil {
		return nil, err
	}
	size := v.ExecutionSize(x.id, false)
	if err := reserve(ctx, size); err != nil {
		return nil, err
	}
	r, rej := v.Recording(x.id, x.masks...)
	if rej != nil {
		return nil, rej
	}
	return r, reserve(ctx, size+r.LargestTask())
}
