package state

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Data is a payload: raw JSON bytes in which every digit and unknown key survives, or
// a formula over records of the same execution that is answered member by member and
// never stored. It is immutable.
type Data struct {
	Kind dataKind
	Of   uint32 // serial of the record that a formula reads; the size of File
	Sum  uint64 // hash of Raw, by which it enters the digest
	Raw  []byte
	File store.Spilled // replaces Raw once the payload is spilled; see archive.ConfigurePacking
}

// dataKind numbers are stored.
type dataKind uint8

// The kinds of Data.
const (
	DataNone dataKind = iota // absent: reads as {}
	DataRaw
	DataJoin // {member: output} of the JOIN record of
	DataLoop // {iteration, "1": {…}, …} of the DO_WHILE record of
	DataTask // the output of the record of
	// DataShared is the input of a call, or a stack trace, as ranges of shared arguments. Of and Sum describe the full
	// payload, which only State.FullInput returns.
	DataShared
)

// EmptyObject is what an absent payload reads as.
const EmptyObject = "{}"

// RawData returns a payload that retains b. It returns the absent payload if b is empty.
func RawData(b []byte) Data {
	if len(b) == 0 {
		return Data{}
	}
	return Data{Kind: DataRaw, Raw: b, Sum: store.HashPayload(b)}
}

// Bytes gives the raw bytes of a payload that is no formula.
func (d Data) Bytes() []byte {
	if d.Kind == DataRaw || d.Kind == DataShared {
		return d.Given()
	}
	return []byte(EmptyObject)
}

// Given is like Bytes, but returns nil for an absent payload.
func (d Data) Given() []byte {
	if d.Kind == DataShared {
		panic("fsm: a shared input was read without State.FullInput")
	}
	if d.File != nil {
		return d.File()
	}
	return d.Raw
}

// Size is the number of raw bytes, wherever they are.
func (d Data) Size() int {
	if d.File != nil {
		return int(d.Of)
	}
	return len(d.Raw)
}

// FullSize returns the size that a reader gets. For a shared input, Size counts only the list of ranges.
func (d Data) FullSize() int {
	if d.Kind == DataShared {
		return int(d.Of)
	}
	return d.Size()
}

// Spilled is the same payload, outside of memory if it is larger than inline.
func (d Data) Spilled(inline int, to store.Spill) Data {
	if len(d.Raw) > inline && d.Kind != DataShared {
		d.Of, d.File, d.Raw = uint32(len(d.Raw)), to(d.Raw), nil
	}
	return d
}

// DataField encodes or decodes a field that holds a payload or a formula.
func DataField(f *store.Codec, tag int, d *Data) {
	switch {
	case f.Reading() && !f.Has(tag):
	case f.Reading() && f.IsNum():
		var v uint64
		store.Num(f, tag, &v)
		*d = Data{Kind: dataKind(v & 0xff), Of: uint32(v >> 8)}
		if d.Kind < DataJoin || d.Kind > DataShared || v>>40 != 0 {
			f.Fail(command.ErrVersion)
		} else if d.Kind == DataShared {
			d.readRanges(f, tag)
		}
	case f.Reading():
		var b []byte
		f.Bytes(tag, &b)
		if b != nil {
			*d = RawData(b)
		}
	case d.File != nil && !f.Digests():
		b := d.File()
		f.Payload(tag, &b, d.Sum)
	case d.Kind == DataRaw:
		f.Payload(tag, &d.Raw, d.Sum)
	case d.Kind != DataNone:
		v := uint64(d.Of)<<8 | uint64(d.Kind)
		store.Num(f, tag, &v)
		f.Bytes(tag, &d.Raw) // empty unless it is shared
	}
}

// LargePayload is the size above which an unused payload is spilled. It also decides which executions are archived
// early, so a different value needs a new Version.
const LargePayload = 64 << 10

// SanitizedPayload returns the JSON that one execution may see of another. Secret references in it become plain text.
func (s *State) SanitizedPayload(b []byte) []byte {
	if !s.Since(command.Version2) { // version 1 filled them in for whoever was given them
		return b
	}
	return expr.Normal(expr.HideEncrypted(b))
}

// ExpandedMessage returns a message in which each string that contains a JSON document is replaced by that document.
func (s *State) ExpandedMessage(payload []byte) []byte {
	if !s.Since(command.Version2) { // version 1 kept such documents as they were spelled
		return expr.Expand(payload)
	}
	return expr.ExpandKept(payload)
}

// ChildInput is the input of a child from that of its record: all of it, or the member
// for it beside those that say what runs. So the record shows it once the child has been
// started, and so a DYNAMIC step may give it.
func ChildInput(in Data) Data {
	v, ok := expr.Get(in.Bytes(), "workflowInput")
	if !ok || expr.KindOf(v) != expr.Map {
		return in
	}
	for _, key := range [...]string{"subWorkflowName", "subWorkflowDefinition"} {
		if _, says := expr.Get(in.Bytes(), key); says {
			return RawData(v)
		}
	}
	return in
}

// WithInputTemplate adds a definition's defaults to an input that is not empty.
func WithInputTemplate(defaults []byte, input Data) Data {
	if defaults == nil || expr.Count(input.Bytes()) == 0 {
		return input
	}
	return RawData(expr.Merge(defaults, input.Bytes()))
}

// ComparableInput returns a hash that is never 0, and that ignores formatting and the order of members. It also ignores
// the values of secrets, because their ciphertexts differ between reports, and the type hints that only Python sends.
func ComparableInput(input Data) uint64 {
	text := expr.SetKey(expr.HideEncrypted(input.Bytes()), "pawl.types", []byte("null"))
	return store.HashPayload(expr.CanonicalNumbers(expr.AppendAlike(nil, text))) | 1
}

// MaskedJSON is a payload in which masked fields and encrypted secrets are hidden. It is read only.
//
// Only MaskedBy may create one, and a View must use this type for the payloads that it returns. The tests in
// test/rules/masking_test.go enforce both rules. It is an alias so that callers can use it wherever they use a []byte.
type MaskedJSON = []byte

// MaskedBy hides secrets and the values of the named fields. It also normalises the JSON that State version 1 stored.
func MaskedBy(payload []byte, names []string) MaskedJSON {
	if len(names) == 0 && bytes.IndexByte(payload, '\\') < 0 { // Secrets and text to normalise both have escapes.
		return payload
	}
	return expr.Mask(expr.Normal(expr.HideEncrypted(payload)), names)
}

// MaskedFields returns the masked fields of an execution. For a method, it includes those of the whole entity type,
// both now and at the time of the call.
func (s *State) MaskedFields(e *Execution) []string {
	names := s.MaskedFieldsOfPlan(s.PlanOf(e))
	if e.Links != nil && e.Links.Masks != nil {
		names = slices.Concat(names, e.Links.Masks.Names)
	}
	if e.Method != nil && len(e.Method.Masked) > 0 {
		return slices.Concat(names, e.Method.Masked)
	}
	return names
}

// MaskedFieldsOfPlan returns the fields that a new execution of a plan would mask.
func (s *State) MaskedFieldsOfPlan(p *def.Plan) []string {
	if p.Entity == "" {
		return p.Masked
	}
	return slices.Concat(p.Masked, s.EntityMasks(p.Entity))
}

// EarlierMasks holds the masked fields of the versions that an execution has left. It is immutable.
type EarlierMasks struct{ Names []string }

func (m *EarlierMasks) fields(f *store.Codec) { store.Each(f, 1, &m.Names, store.Str) }
