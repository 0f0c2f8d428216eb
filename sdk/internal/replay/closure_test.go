package replay

import (
	"fmt"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// seek returns the closure of a call after a read-only replay of body, or the reason why it must not run.
func (e *execution) seek(ref string, body func()) string {
	e.prepare(body)
	e.Seek(ref)
	closure, reason := e.Closure(ref)
	if reason != "" {
		return "stall: " + reason
	}
	return fmt.Sprint(closure)
}

func TestSeekStopsAtTheCallAndIgnoresLaterRecords(t *testing.T) {
	bubble(t, func(t *testing.T, e *execution) {
		var progress string
		body := func() {
			progress = e.step("b", 0)
			loser := e.spawn(func() { e.step("c", 0) })
			e.launch("a", 0).Closure = "first"
			e.launch("a", 0).Closure = "second"
			request := e.receive(kindRequest)
			e.Wait(request)
			progress = "after the call"
			e.Cancel(loser)
			e.Reply(request, "{}", true)
			e.script("since.x go")()
		}
		e.start(body)
		e.complete("b")
		e.offer("ask", "good")
		e.want(e.run(), "reply.ask since.x go -c")
		e.want(e.seek("a__2", body), "second")
		e.want(progress, "b")
		e.want(fmt.Sprint(e.Replaying()), "true")
	})
}

func TestChangedClosureRunsOnlyForAModelCall(t *testing.T) {
	for _, c := range []struct {
		suffix, before, after, compensation, want string
		strict                                    bool
	}{
		{suffix: ".model", want: "closure"},
		{want: "stall: would use its idempotency key"},
		{strict: true, want: "stall: strict step"},
		{compensation: "undo", want: "stall: would not match its effect"},
		{before: "undo:1", after: "undo:2", want: "stall: would not match its effect"},
		{before: "&b", want: "stall: order of calls has changed"},
		{after: "go", want: "stall: does not call the inline step a"},
	} {
		bubble(t, func(t *testing.T, e *execution) {
			code := func(script string, digest uint64) func() {
				return func() {
					e.script(script)()
					f := e.Call(&apiv1.NewCall{Kind: kindStep, Name: "a" + c.suffix, Digest: digest, CompensatedBy: c.compensation}, &Options{Strict: c.strict})
					f.Closure = "closure"
					e.Wait(f)
				}
			}
			e.start(code(c.before, 1))
			e.want(e.seek("a"+c.suffix, code(c.after, 2)), c.want)
		})
	}
}
