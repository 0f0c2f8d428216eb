package sim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// request is a client request. It is retried at random nodes until it gets a response.
type request struct {
	w     *world
	cmd   *fsm.Command
	then  func(fsm.Result) bool // returns false to retry later with the same id
	bare  bool                  // cannot be deduplicated, so it is not retried
	tries int
	over  bool
}

// request sends a command that is safe to retry, either inherently or because of its request id.
func (w *world) request(c *fsm.Command, then func(fsm.Result) bool) {
	w.asks++
	(&request{w: w, cmd: c, then: then}).send()
}

// command returns a command with a new request id.
func (w *world) command(b fsm.Body) *fsm.Command {
	c := &fsm.Command{Body: b}
	binary.BigEndian.PutUint64(c.RequestID[:], w.r.Uint64()|1)
	return c
}

func (q *request) end() {
	q.over = true
	q.w.asks--
}

func (q *request) send() {
	w := q.w
	n := w.nodes[w.r.IntN(len(w.nodes))]
	q.tries++
	try := q.tries
	if try > 1 {
		w.counters.repeated++
		if w.wrong == newRequestID && !q.cmd.RequestID.IsZero() {
			q.cmd = w.command(q.cmd.Body)
		}
	}
	if !n.up {
		w.after(w.between(5*time.Millisecond, 100*time.Millisecond), q.send)
		return
	}
	limit := w.between(time.Second, 4*time.Second)
	w.after(limit+time.Second, func() {
		if !q.over && q.tries == try {
			q.unknown()
		}
	})
	boot := n.boot
	w.carry(func() {
		if n.up && n.boot == boot {
			propose := n.proposer.propose
			if w.sc.archives() {
				propose = n.proposeWithArchive
			}
			propose(q.cmd, limit, func(o fsm.Outcome, err error) { w.carry(func() { q.answered(try, o, err) }) })
		}
	})
}

// carry delivers a message between a client and a node.
func (w *world) carry(do func()) {
	if w.noisy == 0 || !w.oneIn(20) {
		w.after(w.between(50*time.Microsecond, time.Millisecond), do)
	}
}

func (q *request) unknown() {
	q.w.counters.unknown++
	if q.bare {
		q.end()
		return
	}
	q.send()
}

func (q *request) answered(try int, o fsm.Outcome, err error) {
	switch {
	case q.over:
	case err == nil:
		if q.then(o.Result) {
			q.end()
		} else if q.tries == try {
			q.w.after(q.w.between(20*time.Millisecond, 100*time.Millisecond), q.send)
		}
	case q.tries != try:
	case errors.Is(err, fsm.ErrUnknown):
		q.unknown()
	case !fsm.Definite(err):
		q.w.fail("a client is told %v", err)
	default:
		q.w.after(q.w.between(20*time.Millisecond, 200*time.Millisecond), q.send)
	}
}

// operate makes a client perform one operation of the scenario.
func (w *world) operate(i int, o operation) {
	if o.name == archivedDefinition {
		w.useArchive(o)
		return
	}
	mark := fmt.Sprintf("op%d", i)
	start := &fsm.StartExecution{Name: o.name, Correlation: mark}
	cmd := w.command(start)
	q := &request{w: w, cmd: cmd}
	switch o.what {
	case "bare": // no request id, so it is sent only once
		cmd.RequestID, q.bare = fsm.RequestID{}, true
	case "domain": // routed to the domain's workers while there are any
		start.Domains = []fsm.Domain{{Type: "*", Domain: "d,NO_DOMAIN"}}
	case "key":
		start.Key, start.Strategy = fmt.Sprintf("key%d", o.n), fsm.ReturnExisting
		start.Correlation = o.name + start.Key // a key is scoped to one definition
	}
	w.ledger.asked(start.Correlation)
	q.then = func(r fsm.Result) bool {
		if r.Rejection != nil {
			w.fail("start of %s is refused: %v", o.name, r.Rejection)
		}
		w.ledger.started(start.Correlation, r.Exec)
		w.follow(r.Exec, o)
		return true
	}
	w.asks++
	q.send()
}

// follow performs a client's follow-up operations on the execution that it started.
func (w *world) follow(id fsm.ExecID, o operation) {
	if o.what == "pause" {
		w.after(time.Duration(o.n)*time.Millisecond, func() { w.pause(id) })
	}
	switch {
	case o.name == saga:
		w.followFunction(id, o)
	case o.name == "signals" && o.what != "key":
		w.tell(1, func(n int) fsm.Body { return &fsm.Signal{Exec: id, Output: fmt.Appendf(nil, `{"n":%d}`, n)} })
	case o.name == "inbox" && o.what != "key":
		w.tell(1, func(n int) fsm.Body { return &fsm.PushMessage{Exec: id, Message: fmt.Appendf(nil, `{"n":%d}`, n)} })
	case o.what == "terminate":
		w.after(time.Duration(o.n)*time.Millisecond, func() {
			w.request(w.command(&fsm.TerminateExecution{Exec: id, Reason: "asked"}), func(r fsm.Result) bool {
				if r.Rejection == nil {
					w.ledger.terminated(id)
				}
				return true
			})
		})
	}
}

// pause pauses an execution for a while, unless it has already finished.
func (w *world) pause(id fsm.ExecID) {
	w.request(w.command(&fsm.PauseExecution{Exec: id}), func(r fsm.Result) bool {
		if r.Rejection == nil {
			w.after(w.between(0, time.Second), func() {
				w.request(w.command(&fsm.ResumeExecution{Exec: id}), func(fsm.Result) bool { return true })
			})
		}
		return true
	})
}

// tell sends three messages, each after the previous one was accepted.
func (w *world) tell(n int, body func(n int) fsm.Body) {
	w.request(w.command(body(n)), func(r fsm.Result) bool {
		switch {
		case r.Rejection == nil:
			if n < told {
				w.after(w.between(0, 20*time.Millisecond), func() { w.tell(n+1, body) })
			}
			return true
		case r.Rejection.Code == fsm.NothingWaits || r.Rejection.Code == fsm.Busy:
			return false
		}
		w.fail("message %d is refused: %v", n, r.Rejection)
		return true
	})
}
