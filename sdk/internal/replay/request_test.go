package replay

import (
	"errors"
	"fmt"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// receive waits for a request or a callback that accepts every payload except "bad".
func (e *execution) receive(kind apiv1.CallKind) *Future {
	return e.Call(&apiv1.NewCall{Kind: kind, Name: "ask"}, &Options{Validate: func(output string) error {
		if output == "bad" {
			return errors.New("does not fit")
		}
		return nil
	}})
}

// offer delivers an unvalidated payload, which is also the request's id.
func (e *execution) offer(ref, payload string) {
	calls := e.record(ref)
	calls[0].Output, calls[0].Request, calls[0].Unvalidated = payload, payload, true
	e.Update(calls)
}

// nextReport runs the code, and returns the notes and calls of the next report.
func (e *execution) nextReport() string {
	if e.Run(); !e.Pending() {
		return "nothing"
	}
	var words []string
	a := e.Take(nil)
	for _, note := range a.Notes {
		words = append(words, note.Kind.String())
	}
	for _, call := range a.Calls {
		words = append(words, call.Ref+":"+call.Request)
	}
	return fmt.Sprint(words)
}

func TestRejectedPayloadIsInvisibleToTheCode(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(func() {
			f := e.receive(kindRequest)
			e.Wait(f)
			e.Reply(f, "{}", false)
		})
		e.offer("ask", "bad")
		e.want(e.nextReport(), "[REJECTED_SIGNAL]")
		e.want(e.nextReport(), "nothing")
		e.offer("ask", "good")
		e.want(e.nextReport(), "[ACCEPTED reply.ask:good]")
	})
}

func TestCallbacksAreAcceptedBeforeTheCodeWaitsForThem(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		const callbacks = 2 * maxNotes
		e.start(func() {
			for range callbacks {
				e.receive(kindCallback)
			}
			e.step("a", 0)
		})
		for _, call := range e.calls[:callbacks] {
			e.offer(call.Ref, "good")
		}
		notes := 0
		for e.Run(); e.Pending(); {
			notes += len(e.Take(nil).Notes)
		}
		e.want(fmt.Sprint(notes), fmt.Sprint(callbacks))
	})
}

func TestSecondReplyStallsAndDiscardsTheFirst(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(func() {
			f := e.receive(kindRequest)
			e.Wait(f)
			e.Reply(f, "{}", false)
			e.Register(&apiv1.NewCall{Kind: kindRegistration, Name: "a"}, new(Options))
			e.Reply(f, "{}", false)
		})
		e.offer("ask", "good")
		e.want(e.run(), "stall: twice")
		e.Salvage()
		e.want(e.nextReport(), "[ACCEPTED compensate.a:]")
	})
}

func TestOnlyANewerWaitForTheSameRequestReplacesALostWait(t *testing.T) {
	for kinds, want := range map[[2]apiv1.CallKind]string{
		{kindRequest, kindRequest}:   "-ask | ask__2",
		{kindRequest, kindSignal}:    "ask__2",
		{kindCallback, kindCallback}: "ask__2",
	} {
		bubble(t, func(t *testing.T, e *execution) {
			e.start(func() {
				e.Wait(e.receive(kinds[0]), e.launch("a", 0))
				e.Wait(e.receive(kinds[1]))
			})
			e.want(e.complete("a"), want)
		})
	}
}
