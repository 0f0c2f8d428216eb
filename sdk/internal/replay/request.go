package replay

import apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"

// Reply answers the request that wait has received. input is the result, or the error if rejects is set. A second
// reply is a bug, and stalls the function.
func (m *Machine) Reply(wait *Future, input string, rejects bool) {
	r := wait.record
	if wait.replied {
		m.Stall("the function answers the request " + r.Ref + " twice; call Reply or Reject once, and never for a request with NoReply")
	}
	wait.replied = true
	m.Call(&apiv1.NewCall{Kind: kindReply, Name: "reply." + r.Name, Request: r.Request, Digest: Digest(r.Request), Input: input, Rejects: rejects}, nil)
}

// validate reports whether the result of a request wait or a callback fits its type, and queues the note for the
// server. If the result does not fit, the call is open again, and the code never sees the result.
func (m *Machine) validate(r *record) bool {
	if r.Unvalidated = false; r.Outcome != apiv1.RecordedCall_COMPLETED {
		return true
	}
	if err := r.future.options.Validate(r.Output); err != nil {
		m.notes = append(m.notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_REJECTED_SIGNAL, Reason: err.Error()})
		r.Outcome, r.Entry, r.Output, r.Request = apiv1.RecordedCall_OPEN, 0, "", ""
		m.open[r.Ref], m.senderWaits = r, true
		return false
	}
	m.notes = append(m.notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_ACCEPTED})
	m.senderWaits = m.senderWaits || r.Kind == kindCallback
	return true
}

func isValidation(note *apiv1.CallNote) bool {
	return note.Kind == apiv1.CallNote_ACCEPTED || note.Kind == apiv1.CallNote_REJECTED_SIGNAL
}
