package transport

import (
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

// codeMismatch returns the flag of a failure report. It is dropped while older nodes cannot read it.
func (s *Server) codeMismatch(reported bool) bool {
	if !reported {
		return false
	}
	v, _ := s.gate.Stale()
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
	c, completes := report.(*fsm.CompleteTask)
	if !completes || refused == nil {
		return nil
	}
	var r *fsm.Rejection
	if !errors.As(refused, &r) || !r.NeedsFunctionWorker() {
		return nil
	}
	return &fsm.FailTask{Task: c.Task, Lease: c.Lease, Worker: c.Worker, Reason: r.Message, CodeMismatch: true}
}
