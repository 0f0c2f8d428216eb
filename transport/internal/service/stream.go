package service

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// streamKeepAlive is the longest time between two messages of a stream. Proxies close connections that are
	// idle for a minute.
	streamKeepAlive = 15 * time.Second
	// streamMessageBytes is the size from which a message takes no more chunks. A slow reader holds one message.
	streamMessageBytes = 128 << 10
	// chunkOverhead estimates the size of a chunk's fields other than its data.
	chunkOverhead = 128
	// DeletedStatus is the status in the last message of a stream whose execution was deleted.
	DeletedStatus = "DELETED"
)

// AppendChunks adds chunks to the stream of a leased task's execution.
func (t *tasks) AppendChunks(ctx context.Context, req *apiv1.AppendChunksRequest) (*apiv1.AppendChunksResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body := &fsm.AppendChunks{Task: id, Lease: fsm.Lease(req.Lease), Number: req.Number, Chunks: make([][]byte, len(req.Chunks))}
	for i, chunk := range req.Chunks {
		body.Chunks[i] = []byte(chunk)
	}
	out, err := t.node.Change(ctx, "", body)
	if err != nil {
		return nil, err
	}
	return &apiv1.AppendChunksResponse{Position: out.Position.String()}, nil
}

// Stream sends the chunks of an execution until it ends.
func (x *executions) Stream(ctx context.Context, req *apiv1.StreamExecutionRequest, conn *connect.ServerStream[apiv1.StreamExecutionResponse]) error {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err == nil {
		err = followStream(ctx, x.node, id, req.After, conn.Send)
	}
	if err != nil {
		return wire.ReadError(err)
	}
	return nil
}

// streamReader follows the stream of one execution for one client. It reads chunks from Views and buffers none,
// so a slow client only falls behind.
type streamReader struct {
	node  *node.Node
	w     *node.Watcher
	after uint64 // the cursor of the last chunk that was sent
	send  func(*apiv1.StreamExecutionResponse) error
}

// followStream sends the chunks after a cursor. It returns nil after a message with Ended or GoElsewhere.
func followStream(ctx context.Context, n *node.Node, id fsm.ExecID, after uint64, send func(*apiv1.StreamExecutionResponse) error) error {
	if n.IsDraining() {
		return wire.ErrDraining
	}
	w, _, err := n.Waiters.Watchers.Add(id, make(chan struct{}, 1))
	if err != nil {
		return err
	}
	defer n.Waiters.Watchers.Remove(w)
	w.WantsChunks.Store(true)
	// The first read is linearizable, because the client may have seen a newer state on another node.
	opening, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
	defer cancel()
	v, err := n.Gate.Linearizable(opening)
	if err == nil {
		v, err = v.With(id, n.MeteredPast(opening, v))
	}
	if err != nil {
		return n.LogInternal(err)
	}
	if _, ok := v.StatusOf(id); !ok {
		return wire.NotFound("execution", id.String())
	}
	if last := v.LastCursor(id); after > last {
		return wire.BadField("after", "is beyond the end of the stream, whose last cursor is "+strconv.FormatUint(last, 10))
	}
	r := &streamReader{node: n, w: w, after: after, send: send}
	return r.follow(ctx, v)
}

func (r *streamReader) follow(ctx context.Context, v fsm.View) error {
	keepAlive := time.NewTimer(streamKeepAlive)
	defer keepAlive.Stop()
	adrift := r.node.Deps.Cluster.Adrift()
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
			wire.Notify(r.w.Wake)
		}
		index := v.Index()
		select {
		case <-r.w.Wake:
		case <-keepAlive.C:
			due = true
		case <-ctx.Done():
			return ctx.Err()
		case <-r.node.Draining:
			return r.send(&apiv1.StreamExecutionResponse{GoElsewhere: r.node.Elsewhere()})
		case <-adrift:
			return r.send(&apiv1.StreamExecutionResponse{GoElsewhere: r.node.Elsewhere()})
		}
		var err error
		if v, err = r.view(ctx, index); err != nil {
			return r.node.LogInternal(err)
		}
	}
}

// view returns a View that includes an index and every entry that has woken the reader.
func (r *streamReader) view(ctx context.Context, index uint64) (fsm.View, error) {
	r.w.Take() // the events only wake the reader
	v, err := r.node.Waiters.ViewAt(ctx, max(index, r.node.Waiters.Watchers.LastIndex()))
	if err != nil {
		return v, err
	}
	return v.With(r.w.Exec, r.node.MeteredPast(ctx, v))
}

// read returns the next message, and reports whether v has more chunks and whether the execution is still running.
func (r *streamReader) read(v fsm.View) (msg *apiv1.StreamExecutionResponse, more, running bool) {
	status, ok := v.StatusOf(r.w.Exec)
	if !ok {
		return &apiv1.StreamExecutionResponse{Ended: true, Status: DeletedStatus}, false, false
	}
	msg, running = &apiv1.StreamExecutionResponse{}, !status.Terminal()
	size := 0
	for c := range v.Chunks(r.w.Exec, r.after) {
		if size >= streamMessageBytes {
			return msg, true, running
		}
		msg.Chunks = append(msg.Chunks, &apiv1.Chunk{
			Cursor: c.Cursor, TaskId: c.Task.String(), Ref: c.Ref, Attempt: c.Retry + 1, First: c.First,
			Missed: c.Cursor - r.after - 1, Time: wire.Timestamp(c.At), Data: string(c.Data),
		})
		r.after, size = c.Cursor, size+len(c.Data)+chunkOverhead
	}
	if !running {
		msg.Ended, msg.Status = true, status.String()
	}
	return msg, false, running
}

// ServeStreamEvents is ExecutionService.Stream in the format of server-sent events.
func ServeStreamEvents(n *node.Node, w http.ResponseWriter, r *http.Request) {
	last := cmp.Or(r.Header.Get("Last-Event-ID"), r.URL.Query().Get("after"), "0")
	if last == wire.EndEventID {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	id, err := wire.ParseExecID("executionId", r.PathValue("executionId"))
	after, badCursor := strconv.ParseUint(last, 10, 64)
	if err == nil && badCursor != nil {
		err = wire.BadField("after", "must be the cursor of a chunk, or 0")
	}
	if err != nil {
		n.Refuse(w, r, err)
		return
	}
	ctx, stop := n.Gate.Follow(r.Context())
	defer stop()
	out := &wire.EventWriter{W: w}
	err = followStream(ctx, n, id, after, func(msg *apiv1.StreamExecutionResponse) error {
		if err := n.Gate.Recheck(ctx); err != nil {
			return err
		}
		return out.Send(msg)
	})
	if err == nil || r.Context().Err() != nil {
		return
	}
	err = cmp.Or(gate.RequestOf(ctx).Revocation(), err)
	if f := wire.Describe(err); out.Started {
		out.Fail(&f)
		return
	}
	n.Refuse(w, r, err)
}
