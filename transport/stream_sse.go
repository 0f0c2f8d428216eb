package transport

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// streamEvents is the route that serves the stream of an execution as server-sent events.
	streamEvents = "GET /streams/{executionId}"
	// endEventID is the id of the last event. An EventSource sends it back when it reconnects, and is then stopped.
	endEventID  = "end"
	eventStream = "text/event-stream"
)

// serveStreamEvents is ExecutionService.Stream in the format of server-sent events.
func serveStreamEvents(n *Node, w http.ResponseWriter, r *http.Request) {
	last := cmp.Or(r.Header.Get("Last-Event-ID"), r.URL.Query().Get("after"), "0")
	if last == endEventID {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	id, err := execID("executionId", r.PathValue("executionId"))
	after, badCursor := strconv.ParseUint(last, 10, 64)
	if err == nil && badCursor != nil {
		err = badField("after", "must be the cursor of a chunk, or 0")
	}
	if err != nil {
		n.refuse(w, r, err)
		return
	}
	ctx, stop := n.gate.follow(r.Context())
	defer stop()
	out := &eventWriter{w: w}
	err = n.followStream(ctx, id, after, func(msg *apiv1.StreamExecutionResponse) error {
		if err := n.gate.recheck(ctx); err != nil {
			return err
		}
		return out.send(msg)
	})
	if err == nil || r.Context().Err() != nil {
		return
	}
	err = cmp.Or(requestOf(ctx).revocation(), err)
	if f := Describe(err); out.started {
		out.fail(&f)
		return
	}
	n.refuse(w, r, err)
}

// isEventSource reports whether a request for a stream expects retryable errors as events.
func isEventSource(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/streams/") && strings.Contains(r.Header.Get("Accept"), eventStream)
}

// eventWriter encodes server-sent events.
type eventWriter struct {
	w       http.ResponseWriter
	buffer  bytes.Buffer
	started bool // the response headers were sent
}

// chunkEvent is the data of the event for a chunk. It differs from the JSON form of apiv1.Chunk in two ways that
// help scripts: numbers are not quoted, and data is a value instead of a string.
type chunkEvent struct {
	Cursor  uint64          `json:"cursor"`
	TaskID  string          `json:"taskId"`
	Ref     string          `json:"ref"`
	Attempt uint32          `json:"attempt"`
	First   bool            `json:"first,omitempty"`
	Missed  uint64          `json:"missed,omitempty"`
	Time    time.Time       `json:"time"`
	Data    json.RawMessage `json:"data"`
}

func (e *eventWriter) send(msg *apiv1.StreamExecutionResponse) error {
	for _, c := range msg.Chunks {
		e.event("", strconv.FormatUint(c.Cursor, 10), chunkEvent{
			Cursor: c.Cursor, TaskID: c.TaskId, Ref: c.Ref, Attempt: c.Attempt, First: c.First, Missed: c.Missed,
			Time: c.Time.AsTime(), Data: json.RawMessage(c.Data),
		})
	}
	if msg.Ended {
		e.event("end", endEventID, map[string]string{"status": msg.Status})
	}
	if e.buffer.Len() == 0 {
		e.buffer.WriteString(": keep-alive\n\n")
	}
	return e.flush()
}

// fail sends an error as the last event. An EventSource reconnects after a closed stream, but never after an error status.
func (e *eventWriter) fail(f *Fault) {
	e.event("failure", "", map[string]string{"code": string(f.Code), "message": f.Message})
	_ = e.flush() // the response ends in any case
}

// event buffers one event. The encoder removes all line breaks from data, so data fits on one line.
func (e *eventWriter) event(name, id string, data any) {
	if name != "" {
		e.buffer.WriteString("event: " + name + "\n")
	}
	if id != "" {
		e.buffer.WriteString("id: " + id + "\n")
	}
	e.buffer.WriteString("data: ")
	encoder := json.NewEncoder(&e.buffer)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(data) // the state machine accepts only valid JSON
	e.buffer.WriteByte('\n')
}

func (e *eventWriter) flush() error {
	if !e.started {
		e.started = true
		h := e.w.Header()
		h.Set("Content-Type", eventStream)
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Accel-Buffering", "no") // nginx would buffer the events
		if _, err := e.w.Write([]byte("retry: 500\n\n")); err != nil {
			return err
		}
	}
	if _, err := e.buffer.WriteTo(e.w); err != nil {
		return err
	}
	return http.NewResponseController(e.w).Flush()
}

// isOwnDownload reports whether a page of this server's origin requests a stream or a recording. Such a request may use the
// console's cookie, because an EventSource and a link cannot set headers.
func isOwnDownload(r *http.Request, op *operation) bool {
	return (op.name == streamEvents || op.name == recordingRoute) && r.Header.Get("Sec-Fetch-Site") == "same-origin"
}
