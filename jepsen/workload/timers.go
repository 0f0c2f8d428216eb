package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// doEnd marks a wait for an execution to finish.
const doEnd = "end"

// end waits until an execution finishes with any status, and records the wait.
func (c *client) end(ctx context.Context, e *pawl.Execution[any]) error {
	return c.op(Op{Do: doEnd, Of: e.ID}, func(*Op) error {
		_, err := e.Wait(ctx)
		var ended *pawl.ExecutionError
		if errors.As(err, &ended) {
			return nil
		}
		return err
	})
}

// clocksDiffer is the tolerated timer error after a failover to a leader with a different clock. Nodes learn each
// other's clocks from messages, which have latency.
const clocksDiffer = 50 * time.Millisecond

// doWait marks the record of how many seconds an execution must wait.
const doWait = "wait"

// timers runs executions that wait for a duration.
var timers = kind{
	name: "timers", about: "wait for one to three seconds",
	promise: "No timer fires early",
	documents: []string{`{"name":"chaos_timer","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"wait","taskReferenceName":"wait","type":"WAIT","inputParameters":{"duration":"${workflow.input.seconds} seconds"}}]}`},
	clients: 10,
	turn: func(ctx context.Context, c *client) error {
		seconds := 1 + c.random.IntN(3)
		e, err := c.start(ctx, "chaos_timer", map[string]int{"seconds": seconds})
		if err != nil {
			return err
		}
		if err := c.op(Op{Do: doWait, Of: e.ID, Value: fmt.Sprint(seconds)}, func(*Op) error { return nil }); err != nil {
			return err
		}
		return c.end(ctx, e)
	},
	judge: func(h *History) Finding {
		var f Finding
		var late []int64
		off := clocksDiffer + time.Duration(h.Stall)*time.Millisecond // a stall also delays messages
		for id, t := range timed(h) {
			if t.started == nil || t.ended == nil {
				continue
			}
			f.Checked++
			// The timer cannot have started before the start request, or fired after the client saw the end.
			if took := t.ended.To - t.started.From; took < (t.want - off).Microseconds() {
				f.broken("execution %s should have waited for %s, but finished after %d µs", id, t.want, took)
			}
			late = append(late, max(0, t.ended.To-t.started.To-t.want.Microseconds())/1000)
		}
		if slices.Sort(late); len(late) > 0 {
			f.Note = fmt.Sprintf("timer delay: median %d ms, p99 %d ms, maximum %d ms",
				late[len(late)/2], late[len(late)*99/100], late[len(late)-1])
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Do == doEnd && o.Outcome == Done {
				o.To = o.From
				return true
			}
		}
		return false
	},
}

// timer holds a client's observations of one timer.
type timer struct {
	want           time.Duration
	started, ended *Op
}

func timed(h *History) map[string]*timer {
	out := map[string]*timer{}
	at := func(id string) *timer {
		if out[id] == nil {
			out[id] = &timer{}
		}
		return out[id]
	}
	for i := range h.Ops {
		o := &h.Ops[i]
		switch {
		case o.Outcome != Done:
		case o.Do == doStart:
			at(o.Of).started = o
		case o.Do == doEnd:
			at(o.Of).ended = o
		default:
			var seconds int
			_ = json.Unmarshal([]byte(o.Value), &seconds) // a number, since turn wrote it
			at(o.Of).want = time.Duration(seconds) * time.Second
		}
	}
	return out
}
