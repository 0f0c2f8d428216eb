package command

import (
	"strings"
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/types"
)

// Validate checks the shape and size of a command, without State. It gives nil or a
// *Rejection that names the field. What passes here can still be rejected when
// applied. Safe on any goroutine.
func Validate(c *Command) error {
	if c.Body == nil {
		return Reject(Malformed, "a command needs a body")
	}
	if p := PayloadsOf(c.Body); p.Large != "" && p.Size() > MaxPayload {
		return RejectTooLarge(p.Large, p.Size(), MaxPayload)
	}
	if rej := c.ValidateWithSize(c.Size(), MaxBytesOf(c.Body)); rej != nil {
		return rej
	}
	return nil
}

// ValidateBody checks the fields of a command that did not arrive in an entry, such as one that a trigger has built.
func ValidateBody(b Body) *Rejection { return b.validate() }

// ValidateWithSize validates a command whose encoded size is already known. The argument most is the size limit, in
// bytes.
func (c *Command) ValidateWithSize(size, most int) *Rejection {
	if size > most {
		return RejectTooLarge("request", size, most)
	}
	return FirstRejection(CheckName("principal", c.Principal, false), checkText("reason", c.Reason), c.Proof.validate(), c.Stamp.validate(),
		c.Caller.Validate(), c.Body.validate())
}

// MaxBytesOf returns the size limit of an encoded command. A command above MaxCommandBytes must be sent in chunks.
func MaxBytesOf(b Body) int {
	if c, ok := b.(sizeLimiter); ok {
		return c.maxBytes()
	}
	if p := PayloadsOf(b); p.Large != "" {
		return MaxCommandBytes + min(p.Size(), MaxPayload)
	}
	return MaxCommandBytes
}

// FirstRejection returns the first rejection that is not nil, or nil if all checks have passed.
func FirstRejection(checks ...*Rejection) *Rejection {
	for _, r := range checks {
		if r != nil {
			return r
		}
	}
	return nil
}

// CheckName rejects a name that exceeds MaxName bytes, is not valid UTF-8, or is required and empty.
func CheckName(field, name string, required bool) *Rejection {
	switch {
	case name == "" && required:
		return BadField(field, "must not be empty")
	case len(name) > MaxName:
		return BadField(field, "has ", Itoa(int64(len(name))), " bytes; at most ", Itoa(MaxName), " are allowed")
	case !utf8.ValidString(name):
		return BadField(field, "must be valid UTF-8")
	}
	return nil
}

// checkObject checks a payload: absent, or a JSON object.
func checkObject(field string, b []byte) *Rejection {
	if len(b) == 0 {
		return nil
	}
	if err := expr.Check(b); err != nil {
		return BadField(field, strings.Replace(err.Error(), "nested too deeply", "nested deeper than the "+Itoa(expr.MaxDepth)+" levels that are allowed", 1))
	}
	if expr.KindOf(b) != expr.Map {
		return BadField(field, "must be a JSON object")
	}
	return nil
}

func checkText(field, text string) *Rejection {
	if !utf8.ValidString(text) {
		return BadField(field, "must be valid UTF-8")
	}
	return nil
}

// checkSource rejects an empty document.
func checkSource(source []byte) *Rejection {
	if len(source) == 0 {
		return BadField("source", "must not be empty")
	}
	return nil
}

func checkExec(field string, e types.ExecID) *Rejection {
	if e.IsZero() {
		return BadField(field, "must not be empty")
	}
	return nil
}

func checkTask(field string, t types.TaskID) *Rejection {
	if t.Exec.IsZero() || t.Serial == 0 {
		return BadField(field, "must be the id of a task")
	}
	return nil
}

func checkLease(l Lease) *Rejection {
	if l == 0 {
		return BadField("lease", "must not be 0")
	}
	return nil
}

// isIdentifier reports whether a text has 1 to limit ASCII letters, digits, dots, underscores and hyphens.
func isIdentifier(text string, limit int) bool {
	for _, c := range []byte(text) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return text != "" && len(text) <= limit
}
