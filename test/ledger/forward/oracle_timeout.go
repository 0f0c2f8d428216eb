package forward

import (
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// waitTimeout is the timeout of the interpreters' callbacks and signals.
	waitTimeout = 20 * time.Minute
	// minAnswerTime is the part of that timeout which must remain when the partner gets a callback URL.
	minAnswerTime = waitTimeout / 2
)

// timeoutOf returns the task of a timed wait if it has timed out, and otherwise nil.
func (e *evidence) timeoutOf(n *node) (*execution, *apiv1.Task) {
	for _, x := range e.executions {
		if t := last(x.tasks, func(t *apiv1.Task) bool { return t.Ref == n.Op && t.Status == apiv1.Task_TIMED_OUT }); t != nil {
			return x, t
		}
	}
	return nil, nil
}

// timedOutTruly reports whether a wait has timed out because the partner has not answered in time. That is a decision.
func (e *evidence) timedOutTruly(n *node) bool {
	_, t := e.timeoutOf(n)
	return t != nil && e.falseTimeout(n, t) == nil
}

// checkTimeout requires that a false timeout is not the only reason for the end of an execution.
func (e *evidence) checkTimeout(n *node) error {
	x, t := e.timeoutOf(n)
	if t == nil || e.mayUndo(x) || x.Status == apiv1.Execution_TERMINATED && !x.Compensated {
		return nil
	}
	return e.falseTimeout(n, t)
}

func (e *evidence) falseTimeout(n *node, t *apiv1.Task) error {
	deadline, ended := t.Scheduled.AsTime().Add(waitTimeout), t.Ended.AsTime()
	switch answered := e.answeredAt[n]; {
	case ended.Before(deadline):
		return violated("false timeout", "%s has timed out %s before its deadline", n.ID, deadline.Sub(ended))
	case !answered.IsZero() && answered.Before(deadline):
		return violated("false timeout", "%s was answered %s before its deadline", n.ID, deadline.Sub(answered))
	case n.Op == "callback" && (e.linkedAt.IsZero() || ended.Sub(e.linkedAt) < minAnswerTime):
		return violated("false timeout", "%s has timed out before the partner had its URL for %s", n.ID, minAnswerTime)
	case n.Op == "callback" && !answered.IsZero() && answered.Sub(e.linkedAt) < minAnswerTime:
		return violated("false timeout", "%s was answered %s after the delivery of its URL", n.ID, answered.Sub(e.linkedAt))
	}
	return nil
}
