package def

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// EntityRef is the name and the reference name of the record that holds an entity's state at the start of a call.
const EntityRef = "$entity"

// EntityKeyField is the member of a method's input that selects the entity.
const EntityKeyField = "entityKey"

// MethodDefinition returns the definition that a worker registers for a method of an entity type.
func MethodDefinition(entity, name string, version int32) []byte {
	options := append(expr.AppendString([]byte(`{"entity":`), entity), '}')
	return singleStep(name, version, expr.SetKey(stepSource(FunctionQueue(name, version), FunctionRef, FunctionType), optionsMember, options))
}

// MethodName returns METHOD, and whether name has the form ENTITY.METHOD.
func MethodName(entity, name string) (string, bool) {
	method, ok := strings.CutPrefix(name, entity+".")
	return method, ok && entity != "" && method != "" && !strings.Contains(method, ".")
}

// entityOption returns the entity type in the options of a method's step, and "" for any other step.
func (p *parser) entityOption(s *step, options []byte) string {
	if s.typ != FunctionType || !p.allowsCode || expr.KindOf(options) != expr.Map || expr.Count(options) != 1 {
		return ""
	}
	value, _ := expr.Get(options, "entity")
	entity, _ := expr.Unquote(value)
	if _, ok := MethodName(entity, p.workflow); !ok {
		return ""
	}
	return entity
}
