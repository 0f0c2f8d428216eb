package conductor

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/transport/document"
)

// readResult reads a report whose output may be of any size. Nothing above maxBody is held:
// the rest is read to learn which task it is that has so large an output.
func (c *call) readResult(r *TaskResult) error {
	if err := c.unpacked(); err != nil {
		return err
	}
	raw, err := io.ReadAll(io.LimitReader(c.r.Body, maxBody+1))
	var long map[string]int
	if err == nil && len(raw) > maxBody {
		raw, long, err = skim(bufio.NewReaderSize(io.MultiReader(bytes.NewReader(raw), c.r.Body), skimmed), fsm.MaxPayload)
	}
	if err != nil {
		return readFailure(err)
	}
	if raw, err = c.textOf(raw); err != nil {
		return err
	}
	if len(bytes.TrimSpace(raw)) > 0 { // what is required is missed by its name
		err = decodeBody(raw, r)
	}
	r.excess = long["outputData"]
	return err
}

// skimmed is how much skim reads at once.
const skimmed = 64 << 10

// skim reads a JSON object without holding more than most bytes of any value in it. Longer
// ones become null, and their lengths are given by name. What is no JSON stays none. An object
// that has not come in time within such a value ends there: what stands before it often says
// what it is about.
func skim(from *bufio.Reader, most int) (object []byte, long map[string]int, err error) {
	long = map[string]int{}
	var at nesting
	member, value, length := 0, 0, 0 // where the member begins, where its value does, and how long that is so far
	cut := func() {
		name, _ := expr.Unquote(bytes.TrimSpace(object[member : value-1]))
		long[name] = length
		object = append(object[:value], "null"...)
	}
	for len(object) <= maxBody {
		if length > most && value > 0 && at.quoted && !at.escaped {
			length += pass(from)
		}
		b, err := from.ReadByte()
		if errors.Is(err, io.EOF) {
			return object, long, nil
		}
		var late *fsm.Rejection
		if errors.As(err, &late) && value > 0 && length > most {
			cut()
			return append(object, '}'), long, nil
		}
		if err != nil {
			return nil, nil, err
		}
		at.pass(b)
		top := at.depth == 1 && !at.quoted
		if value > 0 && (top && b == ',' || at.depth == 0) { // the value has ended
			if length > most {
				cut()
			}
			value = 0
		}
		if value > 0 {
			if length++; length > most {
				continue
			}
		}
		object = append(object, b)
		switch {
		case value > 0 || !top:
		case b == '{' || b == ',':
			member = len(object)
		case b == ':':
			value, length = len(object), 0
		}
	}
	return nil, nil, &document.TooLargeError{Size: int64(len(object)), AtLeast: true, Most: maxBody}
}

// pass goes over the plain letters of a text and gives their number. It looks ahead a little
// only, as there may be escapes all along.
func pass(from *bufio.Reader) int {
	ahead, _ := from.Peek(min(from.Buffered(), 512))
	n := bytes.IndexByte(ahead, '"')
	if n < 0 {
		n = len(ahead)
	}
	if escape := bytes.IndexByte(ahead[:n], '\\'); escape >= 0 {
		n = escape
	}
	_, _ = from.Discard(n) // it is there
	return n
}

// nesting is where in a JSON text a reader is.
type nesting struct {
	depth           int
	quoted, escaped bool
}

// pass takes note of the next byte.
func (n *nesting) pass(b byte) {
	switch {
	case n.escaped:
		n.escaped = false
	case n.quoted && b == '\\':
		n.escaped = true
	case b == '"':
		n.quoted = !n.quoted
	case n.quoted:
	case b == '{' || b == '[':
		n.depth++
	case b == '}' || b == ']':
		n.depth--
	}
}
