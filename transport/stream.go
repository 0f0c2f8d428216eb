package transport

import (
	"context"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// streamKeepAlive is the longest time between two messages of a stream. Proxies close connections that are
	// idle for a minute.
	streamKeepAlive = 15 * time.Second
	// streamMessageBytes is the size from which a message takes no more chunks. A slow reader holds one message.
	streamMessageBytes = 128 << 10
	// chunkOverhead estimates the size of a chunk's fields other than its data.
	chunkOverhead = 128
	// deletedStatus is the status in the last message of a stream whose execution was deleted.
	deletedStatus = "DELETED"
)

// AppendChunks adds chunks to the stream of a leased task's execution.
func (t *tasks) AppendChunks(ctx context.Context, req *apiv1.AppendChunksRequest) (*apiv1.AppendChunksResponse, error) {
	id, err := taskID("taskId", req.TaskId)
	if err != nil {
		return nil, changeError(err)
	}
	body := &fsm.AppendChunks{Task: id, Lease: fsm.Lease(req.Lease), Number: req.Number, Chunks: make([][]byte, len(req.Chunks))}
	for i, chunk := range req.Chunks {
		body.Chunks[i] = []byte(chunk)
	}
	out, err := t.s.change(ctx, "", body)
	if err != nil {
		return nil, err
	}
	return &apiv1.AppendChunksResponse{Position: out.Position.String()}, nil
}

// Stream sends the chunks of an execution until it ends.
func (x *executions) Stream(ctx context.Context, req *apiv1.StreamExecutionRequest, conn *connect.ServerStream[apiv1.StreamExecutionResponse]) error {
	id, err := execID("executionId", req.ExecutionId)
	if err == nil {
		err = x.s.followStream(ctx, id, req.After, conn.Send)
	}
	if err != nil {
		return readError(err)
	}
	return nil
}

// streamReader follows the stream of one execution for one client. It reads chunks from Views and buffers none,
// so a slow client only falls behind.
type streamReader struct {
	s     *Node
	w     *watcher
	after uint64 // the cursor of the last chunk that was sent
	send  func(*apiv1.StreamExecutionResponse) error
}

// followStream sends the chunks after a cursor. It returns nil after a message with Ended or GoElsewhere.
func (n *Node) followStream(ctx context.Context, id fsm.ExecID, after uint64, send func(*apiv1.StreamExecutionResponse) error) error {
	if n.isDraining() {
		return errDraining
	}
	w, _, err := n.waiters.watchers.add(id, make(chan struct{}, 1))
	if err != nil {
		return err
	}
	defer n.waiters.watchers.remove(w)
	w.wantsChunks.Store(true)
	// The first read is linearizable, because the client may have seen a newer state on another node.
	opening, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	v, err := n.gate.Linearizable(opening)
	if err == nil {
		v, err = v.With(id, n.meteredPast(opening, v))
	}
	if err != nil {
		return n.noted(err)
	}
	if _, ok := v.StatusOf(id); !ok {
		return notFound("execution", id.String())
	}
	if last := v.LastCursor(id); after > last {
		return badField("after", "is beyond the end of the stream, whose last cursor is "+strconv.FormatUint(last, 10))
	}
	r := &streamReader{s: n, w: w, after: after, send: send}
	return r.follow(ctx, v)
}

func (r *streamReader) follow(ctx context.Context, v fsm.View) error {
	keepAlive := time.NewTimer(streamKeepAlive)
	defer keepAlive.Stop()
	adrift := r.s.deps.Cluster.Adrift()
	for due := true; ; {
		msg, more, running := r.read(v)
		if due || len(msg.Chunks) > 0 || msg.Ended {
			if err := r.send(msg); err != nil || msg.Ended {
				return err
			}
			keepAlive.Reset(streamKeepAlive)
		}
		if due = false; !running { // this View has all remaining chunks, and may have been loaded from the archive
			continue
		}
		if more {
			token(r.w.wake)
		}
		index := v.Index()
		select {
		case <-r.w.wake:
		case <-keepAlive.C:
			due = true
		case <-ctx.Done():
			return ctx.Err()
		case <-r.s.draining:
			return r.send(&apiv1.StreamExecutionResponse{GoElsewhere: r.s.elsewhere()})
		case <-adrift:
			return r.send(&apiv1.StreamExecutionResponse{GoElsewhere: r.s.elsewhere()})
		}
		var err error
		if v, err = r.view(ctx, index); err != nil {
			return r.s.noted(err)
		}
	}
}

// view returns a View that includes an index and every entry that has woken the reader.
func (r *streamReader) view(ctx context.Context, index uint64) (fsm.View, error) {
	r.w.take() // the events only wake the reader
	v, err := r.s.waiters.viewAt(ctx, max(index, r.s.waiters.watchers.lastIndex()))
	if err != nil {
		return v, err
	}
	return v.With(r.w.exec, r.s.meteredPast(ctx, v))
}

// read returns the next message, and reports whether v has more chunks and whether the execution is still running.
func (r *streamReader) read(v fsm.View) (msg *apiv1.StreamExecutionResponse, more, running bool) {
	status, ok := v.StatusOf(r.w.exec)
	if !ok {
		return &apiv1.StreamExecutionResponse{Ended: true, Status: deletedStatus}, false, false
	}
	msg, running = &apiv1.StreamExecutionResponse{}, !status.Terminal()
	size := 0
	for c := range v.Chunks(r.w.exec, r.after) {
		if size >= streamMessageBytes {
			return msg, true, running
		}
		msg.Chunks = append(msg.Chunks, &apiv1.Chunk{
			Cursor: c.Cursor, TaskId: c.Task.String(), Ref: c.Ref, Attempt: c.Retry + 1, First: c.First,
			Missed: c.Cursor - r.after - 1, Time: instant(c.At), Data: string(c.Data),
		})
		r.after, size = c.Cursor, size+len(c.Data)+chunkOverhead
	}
	if !running {
		msg.Ended, msg.Status = true, status.String()
	}
	return msg, false, running
}

// lastIndex returns the index of the last entry whose events the watchers have received.
func (ws *watchers) lastIndex() uint64 {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.seen
}
