package fsm

import (
	"strings"
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Validate checks the shape and size of a command, without State. It gives nil or a
// *Rejection that names the field. What passes here can still be rejected when
// applied. Safe on any goroutine.
func Validate(c *Command) error {
	if c.Body == nil {
		return reject(Malformed, "a command needs a body")
	}
	if p := payloadsOf(c.Body); p.large != "" && p.size() > MaxPayload {
		return tooLarge(p.large, p.size(), MaxPayload)
	}
	if rej := c.check(c.Size(), mostOf(c.Body)); rej != nil {
		return rej
	}
	return nil
}

// validateBody checks the fields of a command that did not arrive in an entry, such as one that a trigger has built.
func validateBody(b Body) *Rejection { return b.validate() }

// mostOf bounds the bytes of a command, if it may come in pieces.
func mostOf(b Body) int {
	if c, ok := b.(sizeLimiter); ok {
		return c.maxBytes()
	}
	if p := payloadsOf(b); p.large != "" {
		return MaxCommandBytes + min(p.size(), MaxPayload)
	}
	return MaxCommandBytes
}

func tooLarge(what string, size, most int) *Rejection {
	return reject(TooLarge, "the ", what, " takes ", itoa(int64(size)), " bytes; at most ", itoa(int64(most)), " are allowed")
}

// check is Validate for a command that takes size bytes.
func (c *Command) check(size, most int) *Rejection {
	if size > most {
		return tooLarge("request", size, most)
	}
	return first(checkName("principal", c.Principal, false), checkText("reason", c.Reason), c.Proof.validate(), c.Stamp.validate(),
		c.Caller.validate(), c.Body.validate())
}

// first gives the first rejection of a list of checks.
func first(checks ...*Rejection) *Rejection {
	for _, r := range checks {
		if r != nil {
			return r
		}
	}
	return nil
}

func checkName(field, name string, required bool) *Rejection {
	switch {
	case name == "" && required:
		return badField(field, "must not be empty")
	case len(name) > MaxName:
		return badField(field, "has ", itoa(int64(len(name))), " bytes; at most ", itoa(MaxName), " are allowed")
	case !utf8.ValidString(name):
		return badField(field, "must be valid UTF-8")
	}
	return nil
}

// checkObject checks a payload: absent, or a JSON object.
func checkObject(field string, b []byte) *Rejection {
	if len(b) == 0 {
		return nil
	}
	if err := expr.Check(b); err != nil {
		return badField(field, strings.Replace(err.Error(), "nested too deeply", "nested deeper than the "+itoa(expr.MaxDepth)+" levels that are allowed", 1))
	}
	if expr.KindOf(b) != expr.Map {
		return badField(field, "must be a JSON object")
	}
	return nil
}

func checkText(field, text string) *Rejection {
	if !utf8.ValidString(text) {
		return badField(field, "must be valid UTF-8")
	}
	return nil
}

func checkExec(field string, e ExecID) *Rejection {
	if e.IsZero() {
		return badField(field, "must not be empty")
	}
	return nil
}

func checkTask(field string, t TaskID) *Rejection {
	if t.Exec.IsZero() || t.Serial == 0 {
		return badField(field, "must be the id of a task")
	}
	return nil
}

func checkLease(l Lease) *Rejection {
	if l == 0 {
		return badField("lease", "must not be 0")
	}
	return nil
}
