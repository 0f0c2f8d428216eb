package replay

import (
	"errors"
	"fmt"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// receive waits for a request or a callback that accepts every payload except "bad".
func (e *execution) receive(kind apiv1.CallKind) *Future {
	renamed := func(*apiv1.RecordedCall) string { return "" }
	return e.Call(&apiv1.NewCall{Kind: kind, Name: "ask"}, &Options{Renamed: renamed, Validate: func(output string) error {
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

func TestDeploymentCannotChangeTheAnswerToARequest(t *testing.T) {
	for rejected, stall := range map[bool]string{true: "stall: no longer rejects the request ask", false: "stall: now rejects the request ask"} {
		bubble(t, func(t *testing.T, e *execution) {
			code := func(rejects func() bool) func() {
				return func() {
					end, f := e.signal("go"), e.receive(kindRequest) // The answer is the last record.
					e.Wait(f)
					e.Reply(f, "{}", rejects())
					e.Wait(end)
				}
			}
			unchanged := code(func() bool { return rejected })
			e.start(unchanged)
			e.offer("ask", "good")
			e.want(e.run(), "reply.ask")
			e.find("ask").Unvalidated = false
			e.want(e.start(unchanged), "")
			e.want(e.start(code(func() bool { return !rejected })), stall)
			// A new change guard is false while Past is true, and selects the old rule.
			e.want(e.start(code(func() bool { return e.Past() == rejected })), "")
			e.want(e.start(code(func() bool { e.launch("a", 0); return rejected })), "a")
			e.want(e.Change(), "the function makes the new call a before the recorded call reply.ask")
			e.dropped = []string{"ask"}
			e.want(e.start(e.script("go")), "")
		})
	}
}

func TestReorderedCallbacksStallInsteadOfSwappingTheirAnswers(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		ask := func(note string, recipients ...string) func() {
			return func() {
				for i, recipient := range recipients {
					id := fmt.Sprintf("00000000-0000-4000-8000-%012d", i)
					e.Call(&apiv1.NewCall{Kind: kindCallback, Name: "callback", Key: id}, nil)
					e.script("&a:" + recipient + "," + id)()
				}
				e.script("b:" + note)()
			}
		}
		e.start(ask("old", "boss", "legal"))
		e.want(e.start(ask("11111111-0000-4000-8000-000000000000", "boss", "legal")), "")
		e.want(e.start(ask("old", "legal", "boss")), "stall: another recipient")
	})
}

func TestNewEffectStallsIfItSkipsARecordedCallback(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		e.start(func() {
			e.Call(&apiv1.NewCall{Kind: kindCallback, Name: "callback", Key: "00000000-0000-4000-8000-000000000000"}, nil)
			e.script("b")()
		})
		e.want(e.start(e.script("b")), "")
		e.want(e.start(e.script("&a b")), "stall: may forbid it")
		e.dropped = []string{"callback"}
		e.want(e.start(e.script("&a b")), "a")
	})
}
