package fsm

import (
	"bytes"
	"reflect"

	"github.com/pawlhq/pawl/fsm/expr"
)

// payloadRefs points to the payloads of a command: its JSON data, but not its definitions or templates.
type payloadRefs struct {
	first, second, third *[]byte
	calls                []Call // the input of each
	// large is set if the payloads may total MaxPayload, in addition to MaxCommandBytes. It names them in errors.
	large string
}

func payloadsOf(b Body) payloadRefs {
	if c, ok := b.(payloadCarrier); ok {
		return c.payloads()
	}
	return payloadRefs{}
}

// each calls f for every payload that is not empty.
func (r payloadRefs) each(f func(*[]byte)) {
	visit := func(p *[]byte) {
		if p != nil && len(*p) > 0 {
			f(p)
		}
	}
	visit(r.first)
	visit(r.second)
	visit(r.third)
	for i := range r.calls {
		visit(&r.calls[i].Input)
	}
}

func (r payloadRefs) size() (n int) {
	r.each(func(p *[]byte) { n += len(*p) })
	for i := range r.calls {
		if d := r.calls[i].Delta; d != nil {
			n += len(d.Literals)
		}
	}
	return n
}

// withPayloads returns a body whose payloads have passed through change. It does not modify b.
func withPayloads(b Body, change func([]byte) []byte) Body {
	if payloadsOf(b).size() == 0 {
		return b
	}
	b = cloneBody(b)
	payloadsOf(b).each(func(p *[]byte) {
		if now := change(*p); !bytes.Equal(now, *p) {
			*p = now
		}
	})
	return b
}

// cloneBody returns a copy whose payloads can be replaced.
func cloneBody(b Body) Body {
	if c, ok := b.(*AdvanceFunction); ok { // its payloads are nested
		return c.clone()
	}
	clone := declarationOf(b).empty()
	reflect.ValueOf(clone).Elem().Set(reflect.ValueOf(b).Elem())
	return clone
}

// kept is a payload in the form in which State has it: one for all spellings of its texts,
// in which no data can look like what a definition says. What is no JSON stays as it is.
func kept(b []byte) []byte {
	if len(b) == 0 || expr.Check(b) != nil {
		return b
	}
	return expr.Keep(b)
}

// alike is what all spellings of a payload have in common.
func alike(b []byte) []byte {
	if len(b) == 0 || expr.Check(b) != nil {
		return b
	}
	return expr.AppendAlike(make([]byte, 0, len(b)), b)
}

// read is JSON that an execution is shown of another one: the names of secrets in it are text.
func (s *State) read(b []byte) []byte {
	if !s.since(Version2) { // version 1 filled them in for whoever was given them
		return b
	}
	return expr.Normal(expr.HideEncrypted(b))
}

// taken is the body of a command as State takes it.
func (s *State) taken(b Body) Body {
	if !s.since(Version2) { // version 1 kept payloads as they were spelled
		return b
	}
	if referenceKeyOf(b) != nil { // EncryptPayloads has canonicalised the payloads
		return b
	}
	if refs := payloadsOf(b); refs.large != "" { // validate has checked their JSON
		canonical := true
		refs.each(func(p *[]byte) { canonical = canonical && bytes.Equal(expr.Keep(*p), *p) })
		if canonical {
			return b
		}
	}
	return withPayloads(b, kept)
}

// unfolded gives a message with every text that holds a document replaced by that.
func (s *State) unfolded(payload []byte) []byte {
	if !s.since(Version2) { // version 1 kept such documents as they were spelled
		return expr.Expand(payload)
	}
	return expr.ExpandKept(payload)
}
