package service

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// StateTasks bounds the tasks in one message about what is: those who read slowly have one
// such message each in memory.
const StateTasks = 200

type watchConn = connect.ServerStream[apiv1.WatchExecutionResponse]

// watch is one stream of an execution's changes.
type watch struct {
	node *node.Node
	conn *watchConn
	w    *node.Watcher
	// seen is the index of the state that the client was told, which has in it what came
	// before. It does not move with changes: those of one entry may be taken in two parts.
	seen uint64
}

// Watch tells the changes of an execution until it ends.
func (x *executions) Watch(ctx context.Context, req *apiv1.WatchExecutionRequest, conn *watchConn) error {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return wire.ReadError(err)
	}
	if x.node.IsDraining() {
		return wire.ReadError(wire.ErrDraining)
	}
	if req.AtLeast != "" {
		if _, err := x.node.ViewAt(ctx, "atLeast", req.AtLeast); err != nil {
			return err
		}
	}
	w, v, err := x.node.Watch(ctx, id)
	if err != nil {
		return wire.ReadError(x.node.LogInternal(err))
	}
	defer x.node.Waiters.Watchers.Remove(w)
	one := &watch{node: x.node, conn: conn, w: w}
	if ended, err := one.state(v, false); ended || err != nil {
		return err
	}
	return one.follow(ctx)
}

func (o *watch) follow(ctx context.Context) error {
	adrift := o.node.Deps.Cluster.Adrift()
	for {
		select {
		case <-o.w.Wake:
		case <-ctx.Done():
			return wire.ReadError(ctx.Err())
		case <-o.node.Draining:
			return o.conn.Send(&apiv1.WatchExecutionResponse{GoElsewhere: o.node.Elsewhere()})
		case <-adrift:
			return o.conn.Send(&apiv1.WatchExecutionResponse{GoElsewhere: o.node.Elsewhere()})
		}
		changes, lapped := o.w.Take()
		ended, err := o.send(ctx, changes, lapped)
		if ended || err != nil {
			return err
		}
	}
}

// send tells what was taken, and reports whether the execution has ended.
func (o *watch) send(ctx context.Context, changes []node.Change, lapped bool) (ended bool, err error) {
	index := o.seen
	if n := len(changes); n > 0 {
		index = max(index, changes[n-1].Index)
	}
	v, err := o.node.Waiters.ViewAt(ctx, index)
	if err == nil { // The execution may have been archived while this node or the client was behind.
		v, err = v.With(o.w.Exec, o.node.Past(ctx, v))
	}
	if err != nil {
		return false, wire.ReadError(o.node.LogInternal(err))
	}
	if lapped {
		return o.state(v, true)
	}
	msg := &apiv1.WatchExecutionResponse{}
	over := false
	for i := range changes {
		if c := &changes[i]; c.Index > o.seen {
			msg.Changes = append(msg.Changes, shownChange(c))
			over = over || c.Kind == fsm.ExecutionDeleted || c.Serial == 0 && c.Status.Terminal()
		}
	}
	if len(msg.Changes) == 0 {
		return false, nil
	}
	msg.Position = fsm.Position{Incarnation: v.Incarnation(), Index: index}.String()
	if over {
		if info, ok := v.Execution(o.w.Exec); !ok {
			msg.Ended = true // deleted
		} else if info.Status.Terminal() { // else a verb has let it go on since
			msg.Ended, msg.Execution, msg.Position = true, execution(o.node, &info), wire.Position(v).String()
		}
	}
	return msg.Ended, o.conn.Send(msg)
}

// state tells what is, and reports whether the execution has ended.
func (o *watch) state(v fsm.View, gap bool) (ended bool, err error) {
	o.seen = v.Index()
	at := wire.Position(v).String()
	info, ok := v.Execution(o.w.Exec)
	if !ok {
		return true, o.conn.Send(&apiv1.WatchExecutionResponse{Gap: gap, Ended: true, Position: at})
	}
	x := execution(o.node, &info)
	if ended = info.Status.Terminal(); !ended {
		x.Input, x.Output, x.Variables = "", "", ""
	}
	q := fsm.Query{Where: "workflowId = '" + o.w.Exec.String() + "'", Limit: StateTasks}
	for {
		page, err := v.SearchTasks(q)
		if err != nil {
			return false, wire.ReadError(o.node.LogInternal(err))
		}
		msg := &apiv1.WatchExecutionResponse{Execution: x, Gap: gap, Position: at, More: page.Next != ""}
		msg.Ended = ended && !msg.More
		for i := range page.Items {
			msg.Tasks = append(msg.Tasks, wire.Task(&page.Items[i].TaskInfo))
		}
		if err := o.conn.Send(msg); err != nil || !msg.More {
			return ended, err
		}
		q.After = page.Next
	}
}

func shownChange(c *node.Change) *apiv1.ExecutionChange {
	m := &apiv1.ExecutionChange{
		Kind: node.EventName(c.Kind), Time: timestamppb.New(time.UnixMilli(int64(c.Time))), Reason: wire.ValidText(c.Reason),
	}
	if c.Serial == 0 {
		m.Status = apiv1.Execution_Status(c.Status)
		return m
	}
	m.TaskId = fsm.TaskID{Exec: c.Exec, Serial: c.Serial}.String()
	m.Ref, m.TaskStatus, m.Retry, m.Retries = c.Ref, apiv1.Task_Status(c.Task), c.Retry, c.Retries
	m.DelayMillis, m.Queue = int64(c.Delay), string(c.Queue)
	return m
}
