package service

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/recordingenc"
)

// Export streams archived executions in the order in which they were archived.
func (x *executions) Export(ctx context.Context, req *apiv1.ExportExecutionsRequest, conn *connect.ServerStream[apiv1.ExportExecutionsResponse]) error {
	behind, err := fsm.ParsePosition(req.Behind)
	if err != nil {
		return wire.ReadError(wire.BadField("behind", "must be the value of next from an earlier response"))
	}
	if err := x.node.AuditRepeated(ctx, "execution.export", wire.Truncate(req.Behind, fsm.MaxName)); err != nil {
		return err
	}
	v, err := x.node.View(ctx, nil)
	if err == nil && req.Behind != "" {
		v, err = x.node.View(ctx, &apiv1.Read{AtLeast: req.Behind})
	}
	if err != nil {
		return err
	}
	release, err := wire.Hold(ctx, wire.HistoryRead)
	if err != nil {
		return wire.ReadError(err)
	}
	defer release()
	out := lines{conn: conn, view: v}
	for k, err := range x.node.Deps.History.Leavings(ctx, v, behind.Index) {
		if err != nil {
			return wire.ReadError(x.node.LogInternal(err))
		}
		if err := x.exportOne(ctx, &out, k); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return wire.ReadError(ctx.Err())
	}
	out.left = v.Index()
	return out.send(true)
}

// exportOne sends one execution. An export can run for a long time, so it releases the memory after each execution.
func (x *executions) exportOne(ctx context.Context, out *lines, k *fsm.Kept) error {
	release, err := wire.Hold(ctx, wire.ReadCopies*(fsm.ReadSize(k)+min(k.Chunks, 1)*fsm.MaxPayload)) // payloads in chunks are read one at a time
	if err != nil {
		return wire.ReadError(err)
	}
	defer release()
	if err := out.begin(k); err != nil {
		return err
	}
	if err := conductor.WriteDocument(out, out.view, k); err != nil && out.failed == nil {
		return wire.ReadError(x.node.LogInternal(err))
	}
	out.data = append(out.data, '\n')
	return out.failed
}

// lines batches documents into messages. A client that received a complete batch resumes after its last log entry.
type lines struct {
	conn *connect.ServerStream[apiv1.ExportExecutionsResponse]
	view fsm.View
	data []byte
	left uint64 // the log entry that archived the last execution
	at   fsm.Millis

	failed error // of Write
}

// exportMinute is the maximum time span of the executions in one message, so that a client can split its
// output by any period.
const exportMinute fsm.Millis = 60_000

// begin starts the line of an execution.
func (l *lines) begin(k *fsm.Kept) error {
	if k.Left != l.left && (len(l.data) >= maxPiece || k.LeftAt.Millis()/exportMinute > l.at/exportMinute) {
		if err := l.send(true); err != nil {
			return err
		}
	}
	// Executions are not archived in the order in which they finish.
	l.left, l.at = k.Left, max(l.at, k.LeftAt.Millis())
	return nil
}

// Write continues the current line.
func (l *lines) Write(b []byte) (int, error) {
	if l.data = append(l.data, b...); len(l.data) > 2*maxPiece {
		l.failed = l.send(false)
	}
	return len(b), l.failed
}

// send sends the buffered data. whole means that the data includes all executions that the last log entry archived.
func (l *lines) send(whole bool) error {
	m := &apiv1.ExportExecutionsResponse{Left: wire.Timestamp(l.at)}
	for len(l.data) > maxPiece {
		m.Data, l.data = l.data[:maxPiece], l.data[maxPiece:]
		if err := l.conn.Send(m); err != nil {
			return err
		}
	}
	if !whole || l.left == 0 {
		return nil // the remainder is sent with the next message
	}
	m.Data, m.Next = l.data, fsm.Position{Incarnation: l.view.Incarnation(), Index: l.left}.String()
	l.data = nil
	return l.conn.Send(m)
}

// ServeRecording streams the recording of an execution. All executions in it are read from one View.
func ServeRecording(n *node.Node, w http.ResponseWriter, r *http.Request) {
	ctx, stop := n.Gate.Follow(r.Context())
	defer stop()
	id, withChildren, err := recordingRequest(r)
	var v fsm.View
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
		v, err = n.Gate.Linearizable(limited)
		cancel()
	}
	var root *fsm.Recording
	if err == nil {
		v = n.Present(v)
		root, err = loadRecording(ctx, n, v, id, nil)
	}
	if err != nil {
		n.Refuse(w, r, n.LogInternal(err))
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Disposition", `attachment; filename="`+id.String()+`.json"`)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	var load recordingenc.Loader
	if withChildren {
		load = func(id fsm.ExecID, masks []string) (*fsm.Recording, error) {
			return loadRecording(ctx, n, v, id, masks)
		}
	}
	if err := recordingenc.Write(ctx, w, root, v.Time(), load); err != nil {
		if ctx.Err() == nil {
			n.Deps.Log.Warn("failed to send a recording", "execution", id.String(), "err", err)
		}
		panic(http.ErrAbortHandler) // the client must not mistake the response for a complete file
	}
}

func recordingRequest(r *http.Request) (id fsm.ExecID, withChildren bool, err error) {
	children := r.URL.Query().Get("children")
	if children != "" && children != "true" && children != "false" {
		return id, false, wire.BadField("children", "must be true or false")
	}
	id, err = wire.ParseExecID("executionId", r.PathValue("executionId"))
	return id, children == "true", err
}

// loadRecording finds an open or archived execution, and reserves the memory for encoding it.
func loadRecording(ctx context.Context, n *node.Node, v fsm.View, id fsm.ExecID, masks []string) (_ *fsm.Recording, err error) {
	defer fsm.CatchLost(&err)
	if v, err = v.With(id, n.MeteredPast(ctx, v)); err != nil {
		return nil, err
	}
	size := v.ExecutionSize(id, false)
	if err := wire.Reserve(ctx, size); err != nil {
		return nil, err
	}
	r, rej := v.Recording(id, masks...)
	if rej != nil {
		return nil, rej
	}
	return r, wire.Reserve(ctx, size+r.LargestTask())
}
