package replay

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A deployment may add an optional field to the arguments of a call, which changes their digest. A forward-only function
// therefore also compares the recorded JSON. The server sends that JSON only on request, because few replays need it.

// maxComparedRecords limits the records whose JSON one call is compared with.
const maxComparedRecords = 256

// byDefaults returns the oldest unused record that differs from the call only in fields that it lacks, and that hold their
// defaults in the call. It returns nil if an older record is equal, or if the two are separate calls.
func (m *Machine) byDefaults(g *group, f *Future) *record {
	call := f.call
	first := g.records.firstUnused()
	if !m.forwardOnly() || first == nil || first.Digest == call.Digest || !isEffect(call.Kind) && call.Kind != kindRegistration {
		return nil
	}
	if !m.config.HasInputs {
		m.setFault(NeedsInputs, "the function must be replayed with the recorded arguments", Cause{})
		return nil
	}
	current := decodeJSON(call.Input)
	for _, r := range g.records[:min(len(g.records), maxComparedRecords)] {
		switch {
		case r.future != nil, hasStepKey(call) && r.Key != "" && r.Key != call.Key:
		case r.Digest == call.Digest:
			return nil
		case r.Input != "" && (classOf(call.Kind) != kindChild || r.ChildKey == call.Key):
			if _, differs := firstDifference(decodeJSON(r.Input), current, f.declaration(), ""); !differs && !g.isSeparate(r, call.Digest) {
				return r
			}
		}
	}
	return nil
}

// isSeparate reports whether a run has recorded a call with the digest after r, although it had matched nothing by defaults.
// That code made both calls, so a call with this digest is not a newer form of r.
func (g *group) isSeparate(r *record, digest uint64) bool {
	if g.lastPlain == nil { // A match by defaults changes the digest of its record, so this must come first.
		g.lastPlain = make(map[uint64]int)
		for _, other := range g.records {
			if !other.AfterNewField {
				g.lastPlain[other.Digest] = other.place
			}
		}
	}
	return g.lastPlain[digest] > r.place
}

func (f *Future) declaration() any {
	if f.options.Arguments == nil {
		return nil
	}
	return f.options.Arguments()
}

// changedField returns a remark that names the first field in which a call differs from the record r, or "".
func changedField(f *Future, r *record) string {
	if r.Input == "" {
		return ""
	}
	if path, _ := firstDifference(decodeJSON(r.Input), decodeJSON(f.call.Input), f.declaration(), ""); path != "" && path != ".result" {
		return " (the field " + path[1:] + " differs)"
	}
	return ""
}

// firstDifference compares recorded arguments with the current ones, which may have additional members that hold their
// declared defaults. Each name in the path starts with a dot.
func firstDifference(recorded, current, declared any, path string) (_ string, differs bool) {
	fields, _ := declared.(map[string]any)
	element := declared // A wrapped list has one more level than its declaration.
	if list, ok := declared.([]any); ok && len(list) > 0 {
		element = list[0]
	}
	switch now := current.(type) {
	case []any:
		before, ok := recorded.([]any)
		if !ok || len(before) != len(now) {
			return path, true
		}
		for i := range now {
			if at, differs := firstDifference(before[i], now[i], element, path); differs {
				return at, true
			}
		}
	case map[string]any:
		before, ok := recorded.(map[string]any)
		if !ok {
			return path, true
		}
		for _, name := range slices.Sorted(maps.Keys(mergedKeys(before, now))) {
			old, wasSet := before[name]
			member, isSet := now[name]
			if fields != nil {
				element = FieldOf(fields, name)
			}
			if constant, hasDefault := fields["="+name]; !isSet || !wasSet && !(hasDefault && EqualJSON(member, constant)) {
				return path + "." + name, true
			}
			if at, differs := firstDifference(old, member, element, path+"."+name); differs && wasSet {
				return at, true
			}
		}
	default:
		return path, !equalScalars(recorded, current)
	}
	return "", false
}

func mergedKeys(a, b map[string]any) map[string]any {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all
}

// EqualJSON reports whether two decoded values are equal. Their numbers must have the type json.Number.
func EqualJSON(a, b any) bool {
	_, differs := firstDifference(a, b, nil, "")
	return !differs
}

// equalScalars treats 1 and 1.0 as equal, but not two numbers that only round to the same float64.
// b must not be an array or an object.
func equalScalars(a, b any) bool {
	x, isNumber := a.(json.Number)
	y, _ := b.(json.Number)
	if isNumber && y != "" && strings.ContainsAny(string(x+y), ".eE") {
		first, _ := x.Float64()
		second, _ := y.Float64()
		return first == second && significantDigits(x) == significantDigits(y)
	}
	return b == a
}

func significantDigits(n json.Number) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(string(n)), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}

// FieldOf returns the declaration of an object's field, or nil. It ignores case, as encoding/json does.
func FieldOf(declaration any, name string) any {
	fields, _ := declaration.(map[string]any)
	for _, key := range [...]string{"?" + name, "!" + name} {
		if field, ok := fields[key]; ok {
			return field
		}
	}
	for key, field := range fields {
		if len(key) > 1 && key[0] != '=' && strings.EqualFold(key[1:], name) {
			return field
		}
	}
	return nil
}

// SkippedEffect describes a recorded strict call that a complete replay of a forward-only function has not made, or returns "".
func (m *Machine) SkippedEffect() string {
	for _, r := range m.loaded {
		if m.forwardOnly() && r.future == nil && r.Strict && !r.group.removed && r.Outcome != apiv1.RecordedCall_DROPPED {
			return "the function no longer makes the recorded call " + r.Ref + ", so it stalls if it makes a new call; " +
				`guard the change with Since, or add Dropped("` + r.Name + `") to the function if no other call repeats that work`
		}
	}
	return ""
}
