package transport

import (
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

// codeMismatch returns the flag of a failure report. It is dropped while older nodes cannot read it.
func (n *Node) codeMismatch(reported bool) bool {
	if !reported {
		return false
	}
	v, _ := n.gate.Stale()
	return v.Index() > 0 && v.Version() >= fsm.Stalls
}

// checkPoll refuses a poll for a function, because functions run only on a Work stream.
func (g *gate) checkPoll(spec fsm.SlotSpec) error {
	for _, q := range spec.Queues {
		if !spec.Once || !strings.Contains(string(q), ".v") { // most polls need no View
			continue
		}
		v, _ := g.Stale()
		if rej := v.CheckOrdinaryQueue(q); rej != nil {
			return rej
		}
	}
	return nil
}

// releaseFunction returns the command that takes a function from an ordinary worker whose result was refused. It
// returns nil for any other report. The Hello of such a worker looks like that of a protocol 1 function worker.
func releaseFunction(report fsm.Body, refused error) *fsm.FailTask {
	r, ok := errors.AsType[*fsm.Rejection](refused)
	if !ok || !r.NeedsFunctionWorker() {
		return nil
	}
	fail := &fsm.FailTask{Reason: r.Message, CodeMismatch: true}
	if !copyLease(fail, report) {
		return nil
	}
	return fail
}

// copyLease gives fail the task, the lease and the worker of a report. It returns false for any other command.
func copyLease(fail *fsm.FailTask, report fsm.Body) bool {
	switch c := report.(type) {
	case *fsm.CompleteTask:
		fail.Task, fail.Lease, fail.Worker = c.Task, c.Lease, c.Worker
	case *fsm.FailTask:
		fail.Task, fail.Lease, fail.Worker = c.Task, c.Lease, c.Worker
	case *fsm.ProgressTask:
		fail.Task, fail.Lease, fail.Worker = c.Task, c.Lease, c.Worker
	default:
		return false
	}
	return true
}
