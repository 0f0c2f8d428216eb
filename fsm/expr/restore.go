package expr

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// maxRestoreDepth limits the work of Restore, which scans a value again at each level. Deeper values are compared as a whole.
const maxRestoreDepth = 32

// Restored is the result of Restore. Each path names the first field with its property, and is empty if there is none.
type Restored struct {
	// JSON is the edited document with the stored values. It must not be used if Ambiguous or Unmatched is set.
	JSON []byte
	// Kept is the path of a restored value.
	Kept string
	// Ambiguous is the path of an array with hidden values whose elements may have moved.
	Ambiguous string
	// Unmatched is the path of a new or edited string that has a secret reference, or the placeholder of an encrypted one.
	Unmatched string
	// Edited is the path of a change, other than a new value for a number or a boolean.
	Edited string
}

// Restore compares an edited JSON object with the form in which readers see the stored one. Masked values and secret
// references that are unchanged at the same path get their stored values. names lists the masked fields, and stored may be nil.
// The paths in the result do not depend on the content of a masked value.
func Restore(edited, stored []byte, names []string) Restored {
	r := restorer{names: names}
	if r.JSON, _ = r.value(trim(edited), trim(stored)); r.kept == 0 {
		r.JSON = edited
	}
	return r.Restored
}

// SelectMembers returns an object with the members of stored whose keys also occur in edited.
func SelectMembers(stored, edited []byte) (out []byte) {
	keys := map[string]bool{}
	for key := range Members(edited) {
		keys[key] = true
	}
	for key, value := range Members(stored) {
		if keys[key] {
			out = append(append(AppendString(append(out, ','), key), ':'), value...)
		}
	}
	return closed(out, 0, '{', '}')
}

// restorer walks both documents. Its methods return the restored value, and whether the edit left it unchanged.
type restorer struct {
	Restored
	names []string
	path  []string
	kept  int
}

func (r *restorer) value(edited, stored []byte) (_ []byte, same bool) {
	kind := KindOf(edited)
	if len(stored) == 0 || KindOf(stored) != kind {
		r.note(&r.Edited)
		stored = nil
	}
	switch descend := len(r.path) < maxRestoreDepth; {
	case descend && kind == Map:
		return r.object(edited, stored)
	case descend && kind == Array:
		return r.array(edited, stored)
	case stored != nil && bytes.Equal(AppendAlike(nil, edited), r.displayed(stored)):
		if HasReference(stored) || kind != String && MayHavePlaceholder(edited) {
			r.keep()
		}
		return stored, true
	case kind == String, kind == Map, kind == Array:
		r.note(&r.Edited)
	}
	if _, found := SecretInData(edited); found || HasEncrypted(stored) && MayHavePlaceholder(edited) {
		r.note(&r.Unmatched)
	}
	return edited, false
}

func (r *restorer) object(edited, stored []byte) (out []byte, same bool) {
	old, encrypted := map[string][]byte{}, HasEncrypted(stored)
	for key, value := range Members(stored) {
		old[key] = value
	}
	same = stored != nil
	for key, value := range Members(edited) {
		r.path = append(r.path, "."+key)
		unchanged := false
		switch before := old[key]; {
		case before == nil && encrypted && strings.Contains(key, "***"):
			r.note(&r.Unmatched)
		case !slices.Contains(r.names, key):
			value, unchanged = r.value(value, before)
		case before != nil && bytes.Equal(value, masked):
			value, unchanged = before, true
			r.keep()
		default: // A comparison with the stored value would let the caller test a guess.
			value, _ = r.value(value, nil)
		}
		delete(old, key)
		r.path, same = r.path[:len(r.path)-1], same && unchanged
		out = append(append(AppendString(append(out, ','), key), ':'), value...)
	}
	if len(old) > 0 {
		r.noteRemoved(stored, old)
	} else if same {
		return stored, true
	}
	return closed(out, 0, '{', '}'), false
}

// noteRemoved records the first removed member of a stored object as edited. A key that contains a secret is not named.
func (r *restorer) noteRemoved(stored []byte, removed map[string][]byte) {
	for key := range Members(r.displayed(stored)) {
		if removed[key] != nil {
			r.path = append(r.path, "."+key)
			r.note(&r.Edited)
			r.path = r.path[:len(r.path)-1]
			break
		}
	}
	r.note(&r.Edited)
}

func (r *restorer) array(edited, stored []byte) (out []byte, same bool) {
	elements, old, kept := slices.Collect(Elements(edited)), slices.Collect(Elements(stored)), r.kept
	changes, last := 0, 0
	for i, element := range elements {
		var before []byte
		if i < len(old) {
			before = old[i]
		}
		r.path = append(r.path, "["+strconv.Itoa(i)+"]")
		value, unchanged := r.value(element, before)
		if r.path = r.path[:len(r.path)-1]; !unchanged {
			changes, last = changes+1, i
		}
		out = append(append(out, ','), value...)
	}
	resized := len(elements) != len(old)
	if resized {
		r.note(&r.Edited)
	} else if changes == 0 && stored != nil {
		return stored, true
	}
	if r.kept > kept && (resized || changes > 1 || r.mayHaveMoved(elements[last], old, last)) {
		r.note(&r.Ambiguous)
	}
	return closed(out, 0, '[', ']'), false
}

// mayHaveMoved reports whether an element, before or after its edit, looks like another element with a placeholder.
func (r *restorer) mayHaveMoved(edited []byte, old [][]byte, index int) bool {
	before, after := r.displayed(old[index]), AppendAlike(nil, edited)
	for i, element := range old {
		if other := r.displayed(element); i != index && MayHavePlaceholder(other) && (bytes.Equal(other, before) || bytes.Equal(other, after)) {
			return true
		}
	}
	return false
}

func (r *restorer) displayed(stored []byte) []byte {
	return AppendAlike(nil, Mask(HideEncrypted(stored), r.names))
}

func (r *restorer) keep() {
	r.kept++
	r.note(&r.Kept)
}

// note stores the current path in an empty field of the result. The path of the document itself is $.
func (r *restorer) note(field *string) {
	if *field == "" {
		*field = cmp.Or(strings.TrimPrefix(strings.Join(r.path, ""), "."), "$")
	}
}
