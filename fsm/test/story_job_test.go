package fsm_test

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/command"
)

// answerBody is the answer of a line to a job: result is JSON and text a string, or
// failure says what went wrong.
func answerBody(a args) command.Body {
	t := a.task(a.word(1))
	failures := map[string]command.JobFailure{"threw": command.JobThrew, "timed-out": command.JobTimedOut, "died": command.JobDied, "malformed": command.JobMalformed}
	c := &command.FinishJob{Task: t, Lease: a.lease(t), Failure: failures[a.named["failure"]], Message: a.named["message"], Line: int32(a.num("line"))}
	if c.Failure == command.JobDone {
		c.Result = []byte(a.named["result"])
		if text, ok := a.named["text"]; ok {
			c.Result = strconv.AppendQuote(nil, text)
		}
	}
	return c
}
