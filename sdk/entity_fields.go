package pawl

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// fieldNames holds the stored fields that a type lacks, and the fields of the same objects that get their defaults.
// A missing field maps to false if the type itself may omit it.
type fieldNames struct{ unknown, missing map[string]bool }

// compareFields compares a state of the current version with the Go type.
func (f *stateFormat) compareFields(text string) fieldNames {
	state, _ := parseExact(text).(map[string]any)
	delete(state, typeHintsKey)
	names := fieldNames{unknown: make(map[string]bool), missing: make(map[string]bool)}
	names.compare(f.goType, state)
	return names
}

// suggestRename reports whether an object has an unknown field, and lacks a field that the type always writes.
func (n fieldNames) suggestRename() bool {
	return slices.Contains(slices.Collect(maps.Values(n.missing)), true)
}

func (n fieldNames) String() string {
	unknown := "the code does not know the stored field " + listNames(n.unknown)
	if len(n.missing) == 0 {
		return unknown + "; workers preserve it until migrate deletes it"
	}
	return unknown + ", and " + listNames(n.missing) +
		" would get the default; if a field was renamed, convert the state with Entity.WithStateVersion, and otherwise declare both fields"
}

// checkRenamedFields reports a field that may have been renamed without a migration.
func (c *Context) checkRenamedFields() {
	e, format := c.entity, c.code.state
	if e.stored == e.before || e.stored == "{}" {
		return
	}
	names := format.compareFields(e.stored)
	if names.suggestRename() {
		c.reportFieldLoss(names.String())
	} else if len(names.missing) > 0 && len(c.origins.State) > 0 && format.fields.text != "" {
		// A field with omitempty may be absent because it is empty. Only the earlier declarations can prove a rename.
		if changes := format.fields.compare(parseExact(e.stored), c.origins.State, false); len(changes.unknown) > 0 {
			c.reportFieldLoss(changes.String())
		}
	}
}

// checkDroppedFields reports the unknown fields that a method's changes to a list would delete.
func (c *Context) checkDroppedFields(after string) {
	dropped := make(map[string]bool)
	addDroppedFields(dropped, c.entity.stored, c.entity.before, after)
	if len(dropped) == 0 {
		return
	}
	unknown := c.code.state.compareFields(c.entity.stored).unknown
	maps.DeleteFunc(dropped, func(name string, _ bool) bool { return !unknown[name] })
	if len(dropped) > 0 {
		c.reportFieldLoss("a changed list element would lose the unknown field " + listNames(dropped) +
			"; declare the field, delete it with Entity.WithStateVersion, or give each element a unique id")
	}
}

// reportFieldLoss leaves the call of a strict or versioned entity to other workers. For any other entity it logs the
// first problem, because a released program may work despite it.
func (c *Context) reportFieldLoss(problem string) {
	if c.code.optsIn() || c.exactState {
		c.machine.Mismatch(fmt.Sprintf("state of %s: %s", c.code.entity, problem))
	}
	c.code.state.warning.Do(func() { c.log.Warn("an entity may lose a stored field", "entity", c.code.entity, "reason", problem) })
}

func (n fieldNames) compare(t reflect.Type, data any) {
	if decodesItself(t) {
		return
	}
	members, _ := data.(map[string]any)
	switch t.Kind() {
	case reflect.Pointer:
		n.compare(t.Elem(), data)
	case reflect.Slice, reflect.Array:
		elements, _ := data.([]any)
		for _, element := range elements {
			n.compare(t.Elem(), element)
		}
	case reflect.Map:
		for _, member := range members {
			n.compare(t.Elem(), member)
		}
	case reflect.Struct:
		n.compareStruct(t, members)
	}
}

func (n fieldNames) compareStruct(t reflect.Type, members map[string]any) {
	unread, absent := maps.Clone(members), make(map[string]bool)
	for _, field := range storedFields(t) {
		absent[field.Name] = !strings.Contains(field.Tag.Get("json"), ",omit")
		for name, member := range members {
			if strings.EqualFold(name, field.Name) {
				delete(unread, name)
				delete(absent, field.Name)
				n.compare(field.Type, member)
			}
		}
	}
	for name := range unread {
		n.unknown[name] = true
		for other, required := range absent {
			n.missing[other] = n.missing[other] || required
		}
	}
}

// storedFields returns the fields that encoding/json reads, with their JSON names.
func storedFields(t reflect.Type, outer ...reflect.Type) (fields []reflect.StructField) {
	if slices.Contains(outer, t) { // A struct can embed a pointer to itself.
		return nil
	}
	for field := range t.Fields() {
		tag, inner := field.Tag.Get("json"), field.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch name, _, _ := strings.Cut(tag, ","); {
		case tag == "-":
		case field.Anonymous && name == "" && inner.Kind() == reflect.Struct:
			fields = append(fields, storedFields(inner, append(outer, t)...)...)
		case field.IsExported(), field.Anonymous:
			field.Name = cmp.Or(name, field.Name)
			fields = append(fields, field)
		}
	}
	return fields
}
