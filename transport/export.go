package transport

import (
	"context"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/conductor"
)

// Export streams archived executions in the order in which they were archived.
func (x *executions) Export(ctx context.Context, req *apiv1.ExportExecutionsRequest, conn *connect.ServerStream[apiv1.ExportExecutionsResponse]) error {
	behind, err := fsm.ParsePosition(req.Behind)
	if err != nil {
		return readError(badField("behind", "must be the value of next from an earlier response"))
	}
	if err := x.s.auditRepeated(ctx, "execution.export", truncate(req.Behind, fsm.MaxName)); err != nil {
		return err
	}
	v, err := x.s.view(ctx, nil)
	if err == nil && req.Behind != "" {
		v, err = x.s.view(ctx, &apiv1.Read{AtLeast: req.Behind})
	}
	if err != nil {
		return err
	}
	release, err := hold(ctx, historyRead)
	if err != nil {
		return readError(err)
	}
	defer release()
	out := lines{conn: conn, view: v}
	for k, err := range x.s.deps.History.Leavings(ctx, v, behind.Index) {
		if err != nil {
			return readError(x.s.noted(err))
		}
		if err := x.exportOne(ctx, &out, k); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return readError(ctx.Err())
	}
	out.left = v.Index()
	return out.send(true)
}

// exportOne sends one execution. An export can run for a long time, so it releases the memory after each execution.
func (x *executions) exportOne(ctx context.Context, out *lines, k *fsm.Kept) error {
	release, err := hold(ctx, readCopies*(fsm.ReadSize(k)+min(k.Chunks, 1)*fsm.MaxPayload)) // payloads in chunks are read one at a time
	if err != nil {
		return readError(err)
	}
	defer release()
	if err := out.begin(k); err != nil {
		return err
	}
	if err := conductor.WriteDocument(out, out.view, k); err != nil && out.failed == nil {
		return readError(x.s.noted(err))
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
	m := &apiv1.ExportExecutionsResponse{Left: instant(l.at)}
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
