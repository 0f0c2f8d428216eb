package pawl

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// entityRun is the state of an entity during one run of a method.
type entityRun struct {
	key     string
	fresh   bool   // the method had made no call before this run
	stored  string // the state on the server, which may have unknown fields; load migrates it
	before  string // the JSON of value before the method ran
	value   any    // the pointer that the method receives
	deleted bool

	migrated      bool // the server has an older version of the state
	inputRejected bool // the method has not run, because its input does not fit
}

// load decodes the stored state into a pointer to a zero value.
func (e *entityRun) load(format *stateFormat, into any) (err error) {
	if e.stored == "" {
		return errors.New("the server has not sent a state")
	}
	if e.stored, e.migrated, err = format.upgrade(e.stored); err != nil {
		return err
	}
	if err := decodeState(e.stored, format.defaults, into); err != nil {
		return fmt.Errorf("%w; change the type, migrate the state, or cancel the call and run `pawl entity set`", err)
	}
	e.value = into
	e.before, err = object(into)
	return err
}

// addEntityState adds a method's changes to its result. Call it after Drain, because branches can still change the state.
func (c *Context) addEntityState(result *apiv1.ReturnFunction) {
	e := c.entity
	if e == nil {
		return
	}
	if result.DeleteEntity = e.deleted; e.deleted {
		return
	}
	after, err := object(e.value)
	if err != nil {
		c.machine.Stall("state of " + c.code.entity + ": " + err.Error())
	}
	next := e.stored
	if after != e.before || e.migrated {
		c.checkDroppedFields(after)
		merged := mergeJSON(e.stored, e.before, after)
		if err := c.code.state.verify(after, merged); err != nil {
			c.machine.Stall("state of " + c.code.entity + ": " + err.Error())
		}
		result.EntityState = c.code.state.stamp(merged)
		next = merged
	}
	if problem := c.code.state.difference(e.value, next); problem != "" {
		c.reportFieldLoss(problem)
	}
}

// defaultsOf checks a state type, and returns the fields of initial that differ from the zero value.
func defaultsOf[S any](initial *S) (jsonObject, error) {
	t := reflect.TypeFor[S]()
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("the state has the type %v; use a struct", t)
	}
	if err := checkLossless(t, t.String(), make(map[reflect.Type]bool)); err != nil {
		return nil, err
	}
	text, err := object(initial)
	zeroText, zeroErr := object(new(S))
	if err := errors.Join(err, zeroErr); err != nil {
		return nil, err
	}
	defaults, zero := parseObject(text), parseObject(zeroText)
	for name, value := range defaults {
		if zero[name] == nil {
			return nil, fmt.Errorf("the field %s would return to its initial value after a method clears it; remove omitempty and omitzero from its tag", name)
		}
		if bytes.Equal(value, zero[name]) {
			delete(defaults, name)
		}
	}
	return defaults, nil
}

// decodeState decodes a stored state, and uses the defaults for its missing fields. Decoding over the initial value
// instead would restore the entries that a method has deleted from a map.
func decodeState(stored string, defaults jsonObject, into any) error {
	if len(defaults) == 0 {
		return fit(stored, into)
	}
	members, state := parseObject(stored), maps.Clone(defaults)
	maps.DeleteFunc(state, func(name string, _ json.RawMessage) bool { return members.hasFold(name) })
	maps.Copy(state, members)
	return fit(state.String(), into)
}

// mergeJSON returns after, together with the parts of stored that the Go type has dropped. before is the result of
// decoding stored and encoding it again. stored and before are empty if the value did not exist.
func mergeJSON(stored, before, after string) string {
	switch {
	case stored == "", before == "", stored == before:
		return after
	case before == after:
		return stored
	case after[0] == '{' && before[0] == '{':
		return mergeObjects(parseObject(stored), parseObject(before), parseObject(after)).String()
	case after[0] == '[' && before[0] == '[':
		return mergeLists(parseList(stored), parseList(before), parseList(after))
	}
	return after
}

func mergeObjects(stored, before, after jsonObject) jsonObject {
	merged := make(jsonObject, len(after))
	for name, value := range after {
		merged[name] = json.RawMessage(mergeJSON(string(stored[name]), string(before[name]), string(value)))
	}
	for name, value := range stored {
		if !before.hasFold(name) && !after.hasFold(name) {
			merged[name] = value
		}
	}
	return merged
}

// mergeLists keeps the unknown fields of each element, even if the element has moved, or has changed but kept its id.
func mergeLists(stored, before, after []json.RawMessage) string {
	if len(stored) == len(before) {
		for i, j := range originsOf(before, after) {
			after[i] = json.RawMessage(mergeJSON(string(stored[j]), string(before[j]), string(after[i])))
		}
	}
	text, _ := marshal(after) // The elements are valid JSON.
	return text
}

// parseList returns the elements of a JSON array, or nil for any other text.
func parseList(text string) (elements []json.RawMessage) {
	_ = json.Unmarshal([]byte(text), &elements)
	return elements
}

// jsonObject holds the members of a JSON object.
type jsonObject map[string]json.RawMessage

// parseObject returns the members of a JSON object, or nil for any other text.
func parseObject(text string) (members jsonObject) {
	_ = json.Unmarshal([]byte(text), &members)
	return members
}

// String returns the object as JSON with sorted keys.
func (o jsonObject) String() string {
	text, _ := object(o) // The members are valid JSON.
	return text
}

// hasFold reports whether the object has a member with this name. It ignores case, as encoding/json does.
func (o jsonObject) hasFold(name string) bool {
	if o[name] != nil {
		return true
	}
	for other := range o {
		if strings.EqualFold(name, other) {
			return true
		}
	}
	return false
}
