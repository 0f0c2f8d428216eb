package transport

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxFieldChanges limits a diff, because a policy can have thousands of overrides.
const maxFieldChanges = 200

// plainMember matches the member names that a path spells without quotes.
var plainMember = regexp.MustCompile(`^[\w-]+$`)

// diff collects the differences between two versions of a document.
type diff struct {
	changes   []*apiv1.FieldChange
	truncated bool
}

// diffDocuments returns the changed fields of a policy or a task type, ordered by path. A version is nil if the
// document does not exist. Objects are compared by member, and lists as a whole.
func diffDocuments(kind fsm.DocumentKind, before, after []byte) (changes []*apiv1.FieldChange, truncated bool) {
	var d diff
	eachMember(before, after, func(name string, a, b []byte) {
		switch {
		case kind == fsm.DocumentPolicy && name == "policy":
		case kind == fsm.DocumentTaskType && (name == "name" || len(def.ShapeTaskType.Changes(objectOf(name, a), objectOf(name, b))) == 0):
			// Conductor's clients spell out defaults and timestamps, which change nothing.
		default:
			d.compare(memberPath("", name), a, b)
		}
	})
	return d.changes, d.truncated
}

func (d *diff) compare(path string, a, b []byte) {
	objectOrAbsent := func(raw []byte) bool { return raw == nil || expr.KindOf(raw) == expr.Map }
	switch {
	case d.truncated:
	case objectOrAbsent(a) && objectOrAbsent(b) && expr.Count(a)+expr.Count(b) > 0:
		eachMember(a, b, func(name string, a, b []byte) { d.compare(memberPath(path, name), a, b) })
	case a != nil && b != nil && bytes.Equal(expr.AppendAlike(nil, a), expr.AppendAlike(nil, b)):
	case len(d.changes) == maxFieldChanges:
		d.truncated = true
	default:
		d.changes = append(d.changes, &apiv1.FieldChange{Path: validText(path), OldValue: compactJSON(a), NewValue: compactJSON(b)})
	}
}

// eachMember visits the members of two objects by name. An object or a value is nil if it is absent.
func eachMember(a, b []byte, visit func(name string, a, b []byte)) {
	values := map[string][2][]byte{}
	for side, object := range [][]byte{a, b} {
		for name, value := range expr.Members(object) {
			pair := values[name]
			pair[side] = value
			values[name] = pair
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		visit(name, values[name][0], values[name][1])
	}
}

func memberPath(parent, name string) string {
	switch {
	case !plainMember.MatchString(name):
		return parent + "[" + strconv.Quote(name) + "]"
	case parent == "":
		return name
	}
	return parent + "." + name
}

// objectOf returns a JSON object with one member, or without any if value is nil.
func objectOf(name string, value []byte) []byte {
	if value == nil {
		return []byte("{}")
	}
	return slices.Concat(expr.AppendString([]byte("{"), name), []byte(":"), value, []byte("}"))
}

func compactJSON(raw []byte) string {
	var out bytes.Buffer
	_ = json.Compact(&out, raw) // only an absent value is invalid, and it stays empty
	return validText(out.String())
}
