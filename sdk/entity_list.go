package pawl

import (
	"encoding/json"
	"strconv"
	"strings"
)

// A struct cannot carry the fields that its type lacks. To preserve them inside a list, the SDK finds the stored element
// from which each new element has come. It uses only equality and ids, because a guess could attach them to another element.

// listMatch pairs the elements of a list after a method with those before it.
type listMatch struct {
	before, after []json.RawMessage
	origin        map[int]int // indexes of before, by the index of after
	taken         map[int]bool
}

// originsOf returns the index in before of each element of after that is unchanged or has kept a unique id.
func originsOf(before, after []json.RawMessage) map[int]int {
	m := listMatch{before: before, after: after, origin: make(map[int]int), taken: make(map[int]bool)}
	if len(before) == len(after) { // Equal elements may have different unknown fields, so their position counts first.
		m.pairBy(func(i int, element json.RawMessage) string { return strconv.Itoa(i) + ":" + string(element) })
	}
	m.pairBy(func(_ int, element json.RawMessage) string { return string(element) })
	if len(m.origin) == min(len(before), len(after)) {
		return m.origin
	}
	uses := make(map[string]int)
	for _, element := range before {
		uses[idOf(element)]++
	}
	m.pairBy(func(_ int, element json.RawMessage) string {
		if id := idOf(element); uses[id] == 1 {
			return id
		}
		return ""
	})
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
			m.origin[i], m.taken[j], candidates[id] = j, true, candidates[id][1:]
		}
	}
}

// addDroppedFields adds the names of the members that mergeJSON would drop, because it cannot tell whether their list
// element was changed or replaced. The other arguments are those of mergeJSON.
func addDroppedFields(names map[string]bool, stored, before, after string) {
	if stored == "" || before == "" || stored == before || before == after {
		return
	}
	storedMembers, beforeMembers := parseObject(stored), parseObject(before)
	for name, value := range parseObject(after) {
		addDroppedFields(names, string(storedMembers[name]), string(beforeMembers[name]), string(value))
	}
	storedList, beforeList, afterList := parseList(stored), parseList(before), parseList(after)
	if len(storedList) != len(beforeList) {
		return
	}
	origins, kept, unpairedIDs := originsOf(beforeList, afterList), make(map[int]bool), make(map[string]bool)
	for i, element := range afterList {
		if j, paired := origins[i]; paired {
			kept[j] = true
			addDroppedFields(names, string(storedList[j]), string(beforeList[j]), string(element))
		} else {
			unpairedIDs[idOf(element)] = true
		}
	}
	for j, element := range beforeList {
		if !kept[j] && unpairedIDs[idOf(element)] {
			for path := range differences(string(storedList[j]), string(element)) {
				names[path[strings.LastIndex(path, ".")+1:]] = true
			}
		}
	}
}

// idOf returns the JSON of an object's member "id" in any case, or "".
func idOf(element json.RawMessage) string {
	for name, value := range parseObject(string(element)) {
		if strings.EqualFold(name, "id") {
			return string(value)
		}
	}
	return ""
}
