package pawl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// A worker registers the fields of each input and entity state, and gets the declarations of the code that may have
// written the data. docs/internals/renamed-fields.md specifies the format and the comparison.

const (
	// maxFieldsBytes is the server's limit. A larger declaration loses its deepest levels.
	maxFieldsBytes = 4 << 10
	maxFieldsDepth = 8
	// maxFieldNodes ends the description of a type that cannot fit maxFieldsBytes.
	maxFieldNodes = maxFieldsBytes / 8
	// anyField is the declaration of code whose fields are unknown.
	anyField = "*"
)

// declaredFields describes the fields of a type. Its zero value declares nothing.
type declaredFields struct {
	text    string
	tree    any
	warning *sync.Once // limits the log to one warning
}

// fieldOrigins is the content of LeasedTask.FieldOrigins.
type fieldOrigins struct {
	Input, Current, State []any
	History               json.RawMessage // of the input; see compareWithHistory
}

func parseFieldOrigins(text string) (origins fieldOrigins) {
	if text != "" {
		_ = json.Unmarshal([]byte(text), &origins) // The server has validated each declaration.
	}
	return origins
}

func declareFields(t reflect.Type) declaredFields {
	for depth := maxFieldsDepth; depth > 0; depth-- {
		nodes := 0
		tree := describeFields(t, depth, &nodes)
		if root, ok := tree.(map[string]any); ok {
			for _, name := range triggerMetadata {
				delete(root, "?"+name)
			}
		}
		if text, err := marshal(tree); err == nil && nodes <= maxFieldNodes && len(text) <= maxFieldsBytes {
			return declaredFields{text: text, tree: tree, warning: new(sync.Once)}
		}
	}
	return declaredFields{}
}

func describeFields(t reflect.Type, depth int, nodes *int) any {
	*nodes++
	for i := 0; t.Kind() == reflect.Pointer && i < maxFieldsDepth; i++ { // A pointer type can refer to itself.
		t = t.Elem()
	}
	switch kind := t.Kind(); {
	case decodesItself(t):
		return "custom"
	case depth == 0 || *nodes > maxFieldNodes:
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		return []any{describeFields(t.Elem(), depth-1, nodes)}
	case kind == reflect.Struct:
		fields := make(map[string]any)
		for _, field := range storedFields(t) {
			fields["?"+field.Name] = describeFields(field.Type, depth-1, nodes)
		}
		return fields
	}
	return t.Kind().String()
}

// fieldChanges is the result of comparing data with the current declaration and with its origins.
type fieldChanges struct {
	fieldNames // the paths of the fields that may have been renamed
	// incompatible means that a changed declaration may explain why the data cannot be decoded.
	incompatible bool
	forwardOnly  bool // the data is the input of a forward-only function
}

func (d declaredFields) compare(data any, origins []any, forwardOnly bool) fieldChanges {
	x := fieldChanges{forwardOnly: forwardOnly, fieldNames: fieldNames{unknown: make(map[string]bool), missing: make(map[string]bool)}}
	x.visit(data, d.tree, origins, "")
	return x
}

func (x *fieldChanges) visit(data, declared any, origins []any, path string) {
	members, isObject := data.(map[string]any)
	elements, isList := data.([]any)
	if fields, ok := declared.(map[string]any); ok && isObject {
		x.visitObject(members, fields, origins, path)
	} else if element := elementOf(declared); element != nil && (isObject || isList) {
		nested := mapOrigins(origins, elementOf)
		for _, member := range members {
			x.visit(member, element, nested, path)
		}
		for _, item := range elements {
			x.visit(item, element, nested, path)
		}
	} else if first := origins[0]; first != nil && first != anyField && !reflect.DeepEqual(first, declared) {
		x.incompatible = true
	}
}

func (x *fieldChanges) visitObject(members, fields map[string]any, origins []any, path string) {
	var absent []string
	for key := range fields {
		if fieldIn(members, key[1:]) == nil {
			absent = append(absent, key[1:])
		}
	}
	for name, member := range members {
		nested := mapOrigins(origins, func(origin any) any { return replay.FieldOf(origin, name) })
		if declared := replay.FieldOf(fields, name); declared != nil {
			x.visit(member, declared, nested, path+name+".")
			continue
		}
		for _, other := range absent {
			if x.mayBeRenamed(origins, nested, other) {
				x.unknown[path+name], x.missing[path+other] = true, true
			}
		}
	}
}

// mayBeRenamed reports whether the field other may have replaced a removed one. removed has that field in each origin, or nil.
func (x *fieldChanges) mayBeRenamed(origins, removed []any, other string) bool {
	for i, origin := range origins {
		switch lacksOther := replay.FieldOf(origin, other) == nil; {
		case removed[i] == nil:
		case !x.forwardOnly: // The deployment that has removed the field must also have added the other one.
			return lacksOther && (i == 0 || replay.FieldOf(origins[i-1], other) != nil)
		case lacksOther:
			return true
		}
	}
	return false
}

// fieldIn returns a pointer to the member with a name, or nil. It ignores case, as encoding/json does.
func fieldIn(members map[string]any, name string) *any {
	if member, ok := members[name]; ok {
		return &member
	}
	for key, member := range members {
		if strings.EqualFold(key, name) {
			return &member
		}
	}
	return nil
}

// elementOf returns the declaration of the elements of a list or a map, or nil.
func elementOf(declaration any) any {
	if list, _ := declaration.([]any); len(list) > 0 {
		return list[0]
	}
	return nil
}

// mapOrigins returns a part of each origin. The parts of an unknown declaration are unknown.
func mapOrigins(origins []any, part func(origin any) any) []any {
	parts := make([]any, len(origins))
	for i, origin := range origins {
		if parts[i] = part(origin); origin == anyField {
			parts[i] = anyField
		}
	}
	return parts
}

// checkInputFields stalls a strict function whose input was written for other fields. Any other function logs a
// warning. decodeErr is the result of decoding the input as the type t.
func (c *Context) checkInputFields(input string, t reflect.Type, decodeErr error) {
	declared, origins := c.code.inputFields, c.origins.Input
	if decodeErr != nil && len(c.origins.Current) > 0 && !c.forwardOnly() {
		origins = c.origins.Current // Earlier deployments do not explain why a new input is invalid.
	}
	if len(origins)+len(c.origins.History) == 0 {
		return
	}
	text, history := unwrap(withoutTriggerMetadata(input), t), string(c.origins.History)
	var changes fieldChanges
	if declared.text != "" && slices.ContainsFunc(origins, func(origin any) bool { return !reflect.DeepEqual(origin, declared.tree) }) && (history == "" || decodeErr != nil) {
		changes = declared.compare(parseExact(text), origins, c.forwardOnly())
	}
	compared := compareWithHistory(text, t, history, true)
	if history != "" {
		changes.fieldNames = compared.fieldNames
	}
	var problem string
	switch {
	case len(changes.unknown) > 0:
		problem = describeRename(changes.fieldNames)
	case compared.loss() != "":
		problem = compared.loss()
	case decodeErr != nil && changes.incompatible:
		problem = fmt.Sprintf("%v; accept the old input, or roll back", decodeErr)
	case len(compared.newer) > 0:
		c.warnOfInput("this code ignores the field " + listNames(compared.newer) + ", which another version reads")
		return
	default:
		return
	}
	if problem = "the input was written for other code: " + problem; c.strict || c.exactState {
		c.inputMismatch = true
		c.machine.Mismatch(problem)
	}
	c.warnOfInput(problem)
}

// warnOfInput logs one warning for each function.
func (c *Context) warnOfInput(problem string) {
	c.code.inputFields.warning.Do(func() {
		c.log.Warn("a function may lose a field of its input", "function", c.code.name, "execution", c.execution, "reason", problem)
	})
}
