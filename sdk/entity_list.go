package pawl

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// A struct cannot carry the fields that its type lacks. To preserve them inside a list, the SDK finds the stored
// element from which each new element has come.

// listSlot is the memory of a list element, and its JSON before the method ran.
type listSlot struct {
	pointer any
	before  string
}

// elementEdits holds the old and the new JSON of each list element that a method has changed in place.
type elementEdits map[[2]string]bool

// slotFinder collects the list elements of a state.
type slotFinder struct {
	slots   []listSlot
	visited map[any]bool // pointers, because a type with its own encoding may have a cycle
}

func listSlots(state any) []listSlot {
	finder := slotFinder{visited: make(map[any]bool)}
	finder.visit(reflect.ValueOf(state))
	return finder.slots
}

func (f *slotFinder) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() && v.CanInterface() && !f.visited[v.Interface()] {
			f.visited[v.Interface()] = true
			f.visit(v.Elem())
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" {
				f.visit(value)
			}
		}
	case reflect.Map:
		for _, value := range v.Seq2() {
			f.visit(value)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			f.addSlot(reflect.Indirect(v.Index(i)))
			f.visit(v.Index(i))
		}
	}
}

func (f *slotFinder) addSlot(element reflect.Value) {
	switch element.Kind() {
	case reflect.Struct, reflect.Slice, reflect.Array, reflect.Map:
		if element.CanAddr() && element.CanInterface() {
			pointer := element.Addr().Interface()
			before, _ := marshal(pointer) // The whole state has just been encoded.
			f.slots = append(f.slots, listSlot{pointer, before})
		}
	}
}

func editsOf(slots []listSlot) elementEdits {
	edits := make(elementEdits)
	for _, slot := range slots {
		if after, err := marshal(slot.pointer); err == nil && after != slot.before {
			edits[[2]string{slot.before, after}] = true
		}
	}
	return edits
}

// listMatch pairs the elements of a list after a method with those before it.
type listMatch struct {
	before, after []json.RawMessage
	origin        map[int]int // indexes of before, by the index of after
	taken         map[int]bool
	moved         bool // a pair has different indexes
}

// origins returns the index in before of each element of after that is not new.
func (edits elementEdits) origins(before, after []json.RawMessage) map[int]int {
	m := listMatch{before: before, after: after, origin: make(map[int]int), taken: make(map[int]bool)}
	if len(before) == len(after) { // Equal elements may have different unknown fields, so their position counts first.
		m.pairBy(func(i int, element json.RawMessage) string { return strconv.Itoa(i) + ":" + string(element) })
	}
	m.pairBy(func(_ int, element json.RawMessage) string { return string(element) })
	if len(m.origin) == min(len(before), len(after)) {
		return m.origin
	}
	key, isText := keyMember(before)
	byKey := func(_ int, element json.RawMessage) string { return string(parseObject(string(element))[key]) }
	if isID := strings.EqualFold(key, "id"); isID || isText {
		if m.pairBy(byKey); isID {
			return m.origin
		}
	}
	// After a removal or a move, the memory of one element holds another one.
	if !m.moved && len(after) >= len(before) {
		for i := range before {
			if _, paired := m.origin[i]; !paired && edits[[2]string{string(before[i]), string(after[i])}] {
				m.origin[i], m.taken[i] = i, true
			}
		}
	}
	if key != "" {
		m.pairBy(byKey)
	}
	return m.origin
}

// pairBy pairs the remaining elements that have the same identity, in order. An empty identity matches nothing.
func (m *listMatch) pairBy(identity func(index int, element json.RawMessage) string) {
	candidates := make(map[string][]int)
	for i, element := range m.before {
		if !m.taken[i] {
			id := identity(i, element)
			candidates[id] = append(candidates[id], i)
		}
	}
	delete(candidates, "")
	for i, element := range m.after {
		if _, paired := m.origin[i]; paired {
			continue
		}
		if id := identity(i, element); len(candidates[id]) > 0 {
			j := candidates[id][0]
			m.origin[i], m.taken[j], m.moved, candidates[id] = j, true, m.moved || i != j, candidates[id][1:]
		}
	}
}

// keyMember returns a member that has another value in each element, or "". It prefers "id", and then the first string.
func keyMember(elements []json.RawMessage) (name string, isText bool) {
	objects := make([]jsonObject, len(elements))
	for i, element := range elements {
		objects[i] = parseObject(string(element))
	}
	names := slices.DeleteFunc(memberNames(elements[0]), func(name string) bool {
		values := make(map[string]bool)
		for _, o := range objects {
			values[string(o[name])] = true
		}
		return len(values) < len(objects) || values[""] || len(objects) == 1 && values[`""`]
	})
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, "id") }); i >= 0 {
		return names[i], false
	}
	if i := slices.IndexFunc(names, func(name string) bool { return objects[0][name][0] == '"' }); i >= 0 {
		return names[i], true
	}
	if len(names) == 0 {
		return "", false
	}
	return names[0], false
}

// memberNames returns the names in a JSON object in their order, or nil for any other value.
func memberNames(text json.RawMessage) (names []string) {
	decoder := json.NewDecoder(strings.NewReader(string(text)))
	if token, _ := decoder.Token(); token != json.Delim('{') {
		return nil
	}
	for decoder.More() {
		token, _ := decoder.Token()
		name, _ := token.(string)
		if decoder.Decode(new(json.RawMessage)) != nil {
			break
		}
		names = append(names, name)
	}
	return names
}
