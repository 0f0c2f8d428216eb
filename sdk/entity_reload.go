package pawl

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// maxFieldNames limits the fields in one message.
const maxFieldNames = 20

// verify returns an error if the next call would not see the state that a method has left. after is the JSON of that
// state, and merged also has the unknown fields. As for payloads in Python, an UnmarshalJSON method may normalize a
// value if a second normalization changes nothing.
func (f *stateFormat) verify(after, merged string) error {
	seen, err := f.reload(merged)
	if err != nil {
		return fmt.Errorf("the next call could not decode it: %w; make MarshalJSON and UnmarshalJSON agree", err)
	}
	if seen == after {
		return nil
	}
	known, err := f.reload(after)
	if err != nil { // The type needs a field that only the merged state has.
		return nil
	}
	again, _ := f.reload(after)
	twice, _ := f.reload(known)
	generated, overwritten, drifting := differences(known, again), differences(known, seen), differences(known, twice)
	changed := differences(after, seen)
	for _, path := range slices.Sorted(maps.Keys(changed)) {
		switch {
		case generated[path]:
		case overwritten[path]:
			return fmt.Errorf("field %s: the next call would overwrite it, because UnmarshalJSON reads an old stored field (%s); move the conversion into Entity.WithStateVersion",
				path, listNames(differences(after, merged)))
		case drifting[path]:
			return fmt.Errorf("field %s: each call would change it, because UnmarshalJSON converts its own output; move the conversion into Entity.WithStateVersion", path)
		}
	}
	return nil
}

// reload returns the JSON of the value that a method would get for a state of the current version.
func (f *stateFormat) reload(state string) (string, error) {
	value := reflect.New(f.goType).Interface()
	if err := decodeState(state, f.defaults, value); err != nil {
		return "", err
	}
	return object(value)
}

// differences returns the paths of the innermost values that differ between two JSON texts.
func differences(from, to string) map[string]bool {
	found := make(map[string]bool)
	addDifferences(found, "", parseExact(from), parseExact(to))
	return found
}

func addDifferences(found map[string]bool, path string, from, to any) {
	fromObject, _ := from.(map[string]any)
	toObject, _ := to.(map[string]any)
	fromList, _ := from.([]any)
	toList, _ := to.([]any)
	switch {
	case fromObject != nil && toObject != nil:
		names := maps.Clone(fromObject)
		maps.Copy(names, toObject)
		for name := range names {
			addDifferences(found, path+"."+name, fromObject[name], toObject[name])
		}
	case len(fromList) > 0 && len(fromList) == len(toList):
		for i := range fromList {
			addDifferences(found, path+"."+strconv.Itoa(i), fromList[i], toList[i])
		}
	case !reflect.DeepEqual(from, to):
		found[strings.TrimPrefix(path, ".")] = true
	}
}

// listNames returns the first keys of a map as text.
func listNames[V any](names map[string]V) string {
	return strings.Join(slices.Sorted(maps.Keys(names))[:min(len(names), maxFieldNames)], ", ")
}
