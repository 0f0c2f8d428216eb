package pawl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

const changedValue = ": the next call would get another value; assign a value that JSON encoding and decoding preserve"

// difference compares the state that a method has left with the value that the next call would decode from stored.
// It describes one difference, or returns the empty string.
func (f *stateFormat) difference(left any, stored string) string {
	loaded := reflect.New(f.goType)
	if err := decodeState(stored, f.defaults, loaded.Interface()); err != nil {
		return err.Error()
	}
	if found := make(stateComparison).compare(reflect.ValueOf(left), loaded); found != "" {
		return "field " + strings.TrimPrefix(found, ".")
	}
	return ""
}

// stateComparison holds the visited pairs of pointers, because a type with its own encoding may contain a cycle.
// Its methods return a difference in the form ".PATH: PROBLEM", or the empty string.
type stateComparison map[[2]reflect.Value]bool

func (s stateComparison) compare(left, loaded reflect.Value) string {
	switch kind := left.Kind(); {
	case kind == reflect.Struct:
		return s.compareStructs(left, loaded)
	case decodesItself(left.Type()): // Equal values may have different representations, so verify compares their JSON.
	case kind == reflect.Pointer, kind == reflect.Interface:
		return s.compareTargets(left.Elem(), loaded.Elem())
	case kind == reflect.Map, kind == reflect.Slice, kind == reflect.Array:
		return s.compareElements(left, loaded)
	case kind == reflect.Func, kind == reflect.Chan:
	case left.Type() == reflect.TypeFor[json.Number]() && left.IsZero(): // It is encoded as 0.
	case !left.Equal(loaded):
		return changedValue
	}
	return ""
}

// compareTargets compares the values in two pointers or interfaces. The target of nil is invalid.
func (s stateComparison) compareTargets(left, loaded reflect.Value) string {
	pair := [2]reflect.Value{left, loaded}
	switch {
	case left.IsValid() != loaded.IsValid():
		return changedValue
	case !left.IsValid(), s[pair]:
		return ""
	case left.Type() != loaded.Type():
		return fmt.Sprintf(": the next call would get a %v instead of the type %v; declare a concrete type instead of any", loaded.Type(), left.Type())
	}
	s[pair] = true
	return s.compare(left, loaded)
}

func (s stateComparison) compareElements(left, loaded reflect.Value) string {
	if left.Len() != loaded.Len() {
		return changedValue
	}
	for key, element := range left.Seq2() {
		var found string
		if left.Kind() != reflect.Map {
			found = s.compare(element, loaded.Index(int(key.Int())))
		} else if other := loaded.MapIndex(key); other.IsValid() {
			found = s.compare(element, other)
		} else if !decodesItself(key.Type()) {
			return changedValue
		}
		if found != "" {
			return fmt.Sprintf(".%v%s", key, found)
		}
	}
	return ""
}

func (s stateComparison) compareStructs(left, loaded reflect.Value) string {
	if isOpaque(left.Type()) {
		return ""
	}
	for i := range left.NumField() {
		field := left.Type().Field(i)
		tag := field.Tag.Get("json")
		if tag == "-" || !field.IsExported() && !field.Anonymous {
			if holdsData(left.Field(i)) && !holdsData(loaded.Field(i)) { // UnmarshalJSON may compute the field.
				return "." + field.Name + `: the method set this field, but it is not stored; export it without the tag json:"-", or clear it before the method returns`
			}
		} else if found := s.compare(left.Field(i), loaded.Field(i)); found != "" {
			if name, _, _ := strings.Cut(tag, ","); name != "" {
				return "." + name + found
			}
			return "." + field.Name + found
		}
	}
	return ""
}

// isOpaque reports whether a struct has only private fields, like time.Time and sync.Mutex.
func isOpaque(t reflect.Type) bool {
	for field := range t.Fields() {
		if field.IsExported() || field.Anonymous {
			return false
		}
	}
	return true
}

// holdsData reports whether a value is not empty. It ignores locks, and pointers to structs, which are usually clients.
func holdsData(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Invalid, reflect.Func, reflect.Chan:
		return false
	case reflect.Map, reflect.Slice:
		return v.Len() > 0
	case reflect.Interface:
		return holdsData(v.Elem())
	case reflect.Pointer:
		return !v.IsNil() && (v.Elem().Kind() != reflect.Struct || decodesItself(v.Elem().Type()))
	}
	return v.Type().PkgPath() != "sync" && !v.IsZero()
}

// lostNull returns the path of a null in data that would silently become a zero value in the type t, or the empty
// string. If collections is set, this includes a null for a slice or a map.
func lostNull(t reflect.Type, data any, path string, collections bool) (found string) {
	kind := t.Kind()
	members, _ := data.(map[string]any)
	elements, _ := data.([]any)
	switch {
	case data == nil:
		zero, _ := marshal(reflect.New(t).Interface())
		if zero != "null" || collections && (kind == reflect.Slice || kind == reflect.Map) && !decodesItself(t) {
			return strings.TrimPrefix(path, ".")
		}
	case path != "" && decodesItself(t):
	case kind == reflect.Pointer:
		return lostNull(t.Elem(), data, path, collections)
	case kind == reflect.Slice, kind == reflect.Array:
		for i := 0; i < len(elements) && found == ""; i++ {
			found = lostNull(t.Elem(), elements[i], fmt.Sprintf("%s.%d", path, i), collections)
		}
	case kind == reflect.Map:
		for name, member := range members { // max makes the result independent of the iteration order.
			found = max(found, lostNull(t.Elem(), member, path+"."+name, collections))
		}
	case kind == reflect.Struct:
		for _, field := range storedFields(t) {
			for name, member := range members {
				if strings.EqualFold(name, field.Name) {
					found = max(found, lostNull(field.Type, member, path+"."+name, collections))
				}
			}
		}
	}
	return found
}
