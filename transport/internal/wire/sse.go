package wire

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// EndEventID is the id of the last event. An EventSource sends it back when it reconnects, and is then stopped.
	EndEventID = "end"
	// EventStream is the media type of server-sent events.
	EventStream = "text/event-stream"
)

// IsEventSource reports whether a request for a stream expects retryable errors as events.
func IsEventSource(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/streams/") && strings.Contains(r.Header.Get("Accept"), EventStream)
}

// EventWriter encodes server-sent events.
type EventWriter struct {
	W       http.ResponseWriter
	buffer  bytes.Buffer
	Started bool // the response headers were sent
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

// Send writes the chunks of a message as events, or a keep-alive comment if it has no event.
func (e *EventWriter) Send(msg *apiv1.StreamExecutionResponse) error {
	for _, c := range msg.Chunks {
		e.event("", strconv.FormatUint(c.Cursor, 10), chunkEvent{
			Cursor: c.Cursor, TaskID: c.TaskId, Ref: c.Ref, Attempt: c.Attempt, First: c.First, Missed: c.Missed,
			Time: c.Time.AsTime(), Data: json.RawMessage(c.Data),
		})
	}
	if msg.Ended {
		e.event("end", EndEventID, map[string]string{"status": msg.Status})
	}
	if e.buffer.Len() == 0 {
		e.buffer.WriteString(": keep-alive\n\n")
	}
	return e.flush()
}

// Fail sends an error as the last event. An EventSource reconnects after a closed stream, but never after an error status.
func (e *EventWriter) Fail(f *Fault) {
	e.event("failure", "", map[string]string{"code": string(f.Code), "message": f.Message})
	_ = e.flush() // the response ends in any case
}

// event buffers one event. The encoder removes all line breaks from data, so data fits on one line.
func (e *EventWriter) event(name, id string, data any) {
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

func (e *EventWriter) flush() error {
	if !e.Started {
		e.Started = true
		h := e.W.Header()
		h.Set("Content-Type", EventStream)
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Accel-Buffering", "no") // nginx would buffer the events
		if _, err := e.W.Write([]byte("retry: 500\n\n")); err != nil {
			return err
		}
	}
	if _, err := e.buffer.WriteTo(e.W); err != nil {
		return err
	}
	return http.NewResponseController(e.W).Flush()
}
