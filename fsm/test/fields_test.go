package fsm_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// derived are fields that are made anew from others, or belong to the table.
var derived = []string{
	".Meta.", "Malformed", "Task.Opened", "Plan.Compiled", "Fragment.Compiled", "Fragment.Members",
	"Answer].val.rest.Task", "Answer].val.serial", "Answer.rest.Task", "Answer.serial", // two forms of one field
	"Lines[0].N",                    // its place among the record's lines
	"ZoneRules].key", "Member].key", // the name in the value
	"Account].key", "Token].key", "Role].key", "Binding].key", "Provider].key", "Record].key", "NamespaceRow].key",
	"Segment.From", "Groups[0].Expir", // the key; derived from the rules
}

func TestNoFieldOfAStoredStructIsForgotten(t *testing.T) {
	for k := range command.Table {
		if b := command.NewBody(uint64(k)); b != nil {
			checkListed(t, b, command.BodyFields(b))
		}
	}
	c := &command.Command{Body: &command.Decide{}}
	checkListed(t, c, c.Fields)
	e := &command.Entry{}
	checkListed(t, e, e.Fields)
	s := &allScalars{}
	checkListed(t, s, s.fields)
	for row, fields := range apply.NewState(0).Blank() {
		checkListed(t, row, fields)
	}
}

// checkListed fills all fields of *x, and wants each to make a difference when it is
// written.
func checkListed(t *testing.T, x any, fields func(f *store.Codec)) {
	t.Helper()
	written := func() []byte {
		var f store.Codec
		fields(&f)
		return f.Written()
	}
	v := reflect.ValueOf(x).Elem()
	leaves := fill(v, v.Type().Name())
	full := written()
	for _, leaf := range leaves {
		if slices.ContainsFunc(derived, func(name string) bool { return strings.Contains(leaf.name, name) }) {
			continue
		}
		was := reflect.New(leaf.v.Type()).Elem()
		was.Set(leaf.v)
		leaf.v.SetZero()
		if bytes.Equal(written(), full) {
			t.Errorf("%T: %s is not written", x, leaf.name)
		}
		leaf.v.Set(was)
	}
}

type leaf struct {
	name string
	v    reflect.Value
}

// fill gives each field under v a value that is not its default.
func fill(v reflect.Value, name string) []leaf {
	if !v.CanSet() { // an unexported field
		v = reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem()
	}
	if v.Type() == reflect.TypeFor[state.Data]() {
		v.Set(reflect.ValueOf(state.RawData([]byte("x"))))
		return []leaf{{name, v}}
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int8, reflect.Int32, reflect.Int64:
		v.SetInt(2)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(2)
	case reflect.String:
		v.SetString("x")
	case reflect.Array:
		if v.Type().Elem().Kind() == reflect.Struct {
			var leaves []leaf
			for i := range v.Len() {
				leaves = append(leaves, fill(v.Index(i), name+"[]")...)
			}
			return leaves
		}
		v.Index(0).SetUint(2)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		if v.Type().Elem().Kind() != reflect.Pointer {
			return append(fill(v.Index(0), name+"[0]"), leaf{name, v})
		}
		v.SetLen(0) // commands, which are looked at for themselves
		return nil
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		if v.Elem().Kind() == reflect.Struct && isOwnType(v.Type().Elem()) {
			return fill(v.Elem(), name)
		}
		return nil // made by a parser
	case reflect.Struct:
		var all []leaf
		for i := range v.NumField() {
			all = append(all, fill(v.Field(i), name+"."+v.Type().Field(i).Name)...)
		}
		return all
	case reflect.Interface:
		return nil
	default:
		panic(fmt.Sprintf("%s is a %s", name, v.Kind()))
	}
	return []leaf{{name, v}}
}

// isOwnType reports whether a type is a part of a command or a row, as opposed to a parsed document.
func isOwnType(t reflect.Type) bool {
	return t.PkgPath() == reflect.TypeFor[command.Command]().PkgPath() || strings.Contains(t.PkgPath(), "/fsm/internal/")
}

// Go allocates 576 bytes for what is a little larger, and there are millions of records.
func TestTaskFitsItsSizeClass(t *testing.T) {
	if got := unsafe.Sizeof(state.Task{}); got > 512 {
		t.Errorf("got %d bytes, want at most 512", got)
	}
}

// Every task that a policy limits has a RareState, and the size class after 128 is 144.
func TestRareStateFitsItsSizeClass(t *testing.T) {
	if got := unsafe.Sizeof(state.RareState{}); got > 128 {
		t.Errorf("got %d bytes, want at most 128", got)
	}
}

// Go adds a header of 8 bytes, and the size class after 640 is 704.
func TestExecutionFitsItsSizeClass(t *testing.T) {
	if got := unsafe.Sizeof(state.Execution{}); got > 632 {
		t.Errorf("got %d bytes, want at most 632", got)
	}
}
