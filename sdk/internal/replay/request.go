package replay

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// replyPrefix starts the name of a reply or a rejection. The name of the request follows.
const replyPrefix = "reply."

var uuidPattern = regexp.MustCompile(`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`)

// Reply answers the request that wait has received. input is the result, or the error if rejects is set. A second
// reply is a bug, and stalls the function.
func (m *Machine) Reply(wait *Future, input string, rejects bool) {
	r := wait.record
	if wait.replied {
		m.Stall("the function answers the request " + r.Ref + " twice; call Reply or Reject once, and never for a request with NoReply")
	}
	wait.replied = true
	m.Call(&apiv1.NewCall{Kind: kindReply, Name: replyPrefix + r.Name, Request: r.Request, Digest: replyDigest(r.Request, rejects), Input: input, Rejects: rejects}, nil)
}

// replyDigest returns the digest of a reply, which identifies the request and whether it was rejected.
func replyDigest(request string, rejects bool) uint64 {
	if rejects {
		request += "\nrejected"
	}
	return Digest(request)
}

// verifyRejection checks that a new rejection does not contradict a recorded reply.
func (m *Machine) verifyRejection(call *apiv1.NewCall) string {
	if g := m.groups[groupKey{call.Name, kindReply}]; g != nil {
		if r := g.withDigest(replyDigest(call.Request, false)); r != nil {
			return changedAnswer("now rejects", r, "a reply")
		}
	}
	return ""
}

func changedAnswer(action string, r *record, answer string) string {
	return fmt.Sprintf("the function %s the request %s, but its caller has already received %s (%s); "+
		"guard the change with Since, or deploy it as a new version", action, strings.TrimPrefix(r.Name, replyPrefix), answer, r.Ref)
}

// containsHandle reports whether input contains the id of a callback that this run has created.
func (m *matcher) containsHandle(input string) bool {
	return len(m.handles) > 0 && slices.ContainsFunc(uuidPattern.FindAllString(input, -1), func(id string) bool { return m.handles[id] })
}

// validate reports whether the result of a request wait or a callback fits its type, and queues the note for the
// server. If the result does not fit, the call is open again, and the code never sees the result.
func (m *Machine) validate(r *record) bool {
	if r.Unvalidated = false; r.Outcome != apiv1.RecordedCall_COMPLETED {
		return true
	}
	if problem := r.future.options.Renamed(r.RecordedCall); problem != "" {
		m.mismatch(problem)
		return true
	}
	if err := r.future.options.Validate(r.Output); err != nil {
		m.notes = append(m.notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_REJECTED_SIGNAL, Reason: err.Error()})
		r.Outcome, r.Entry, r.Output, r.Request = apiv1.RecordedCall_OPEN, 0, "", ""
		m.open[r.Ref], m.notesDue = r, true
		r.Arrival, r.DeliverAt, m.unreported = 0, 0, true
		return false
	}
	m.notes = append(m.notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_ACCEPTED})
	m.notesDue = m.notesDue || r.Kind == kindCallback
	return true
}
