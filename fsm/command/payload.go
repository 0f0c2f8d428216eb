package command

import (
	"bytes"
	"reflect"

	"github.com/pawlhq/pawl/fsm/expr"
)

// MaxPayload bounds a payload that the machine itself produces.
const MaxPayload = 10 << 20

// payloadRefs points to the payloads of a command: its JSON data, but not its definitions or templates.
type payloadRefs struct {
	first, second, third *[]byte
	Calls                []Call // the input of each
	// Large is set if the payloads may total MaxPayload, in addition to MaxCommandBytes. It names them in errors.
	Large string
}

// PayloadsOf returns pointers to the payloads of a command. The result is empty if the command has none.
func PayloadsOf(b Body) payloadRefs {
	if c, ok := b.(payloadCarrier); ok {
		return c.payloads()
	}
	return payloadRefs{}
}

// Each calls f for every payload that is not empty.
func (r payloadRefs) Each(f func(*[]byte)) {
	visit := func(p *[]byte) {
		if p != nil && len(*p) > 0 {
			f(p)
		}
	}
	visit(r.first)
	visit(r.second)
	visit(r.third)
	for i := range r.Calls {
		visit(&r.Calls[i].Input)
	}
}

func (r payloadRefs) Size() (n int) {
	r.Each(func(p *[]byte) { n += len(*p) })
	for i := range r.Calls {
		if d := r.Calls[i].Delta; d != nil {
			n += len(d.Literals)
		}
	}
	return n
}

// WithPayloads returns a body whose payloads have passed through change. It does not modify b.
func WithPayloads(b Body, change func([]byte) []byte) Body {
	if PayloadsOf(b).Size() == 0 {
		return b
	}
	b = CloneBody(b)
	PayloadsOf(b).Each(func(p *[]byte) {
		if now := change(*p); !bytes.Equal(now, *p) {
			*p = now
		}
	})
	return b
}

// CloneBody returns a copy whose payloads can be replaced.
func CloneBody(b Body) Body {
	if c, ok := b.(*AdvanceFunction); ok { // its payloads are nested
		return c.Clone()
	}
	clone := DeclarationOf(b).Empty()
	reflect.ValueOf(clone).Elem().Set(reflect.ValueOf(b).Elem())
	return clone
}

// CanonicalPayload returns a payload in the form that State stores. Its strings have only the escapes that JSON
// requires, so user data cannot imitate a secret reference. Invalid JSON is returned unchanged.
func CanonicalPayload(b []byte) []byte {
	if len(b) == 0 || expr.Check(b) != nil {
		return b
	}
	return expr.Keep(b)
}

// ComparablePayload returns a form of a payload that is the same for all its equivalent JSON encodings. Invalid JSON is
// returned unchanged.
func ComparablePayload(b []byte) []byte {
	if len(b) == 0 || expr.Check(b) != nil {
		return b
	}
	return expr.AppendAlike(make([]byte, 0, len(b)), b)
}
