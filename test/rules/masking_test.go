package rules_test

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

const (
	isDocument = "it is a definition or a schema, not a payload"
	forWorker  = "a worker or a leader job needs the real value"
	forStorage = "it is written to the log, a snapshot or the archive"
)

// unmaskedResults are the fields and methods through which a View returns bytes that are not a fsm.MaskedJSON.
var unmaskedResults = map[string]string{
	"DefinitionInfo.Source": isDocument, "ExecutionInfo.Source": isDocument, "HandlerInfo.Source": isDocument,
	"HumanTask.Schema": isDocument, "IntegrationInfo.Source": isDocument, "ListenerInfo.Source": isDocument,
	"Revision.Source": isDocument, "ScheduleInfo.Source": isDocument, "StepInfo.Type": isDocument, "TaskTypeInfo.Source": isDocument,
	"Trigger.Source": isDocument, "CodeOptions.Source": isDocument,

	"Leased.Input": forWorker, "Leased.Checkpoint": forWorker, "Leased.EntityState": forWorker, "Question.Input": forWorker,
	"SchemaCheck.Payload": forWorker, "View.Said": forWorker,

	"Table.Rows": forStorage, "Arguments.Input": forStorage,

	"HandledInfo.Output":  "it describes a published message, which has no masked fields",
	"Notice.Payload":      "the definition's onStateChange sends these values explicitly",
	"RecordedCall.Input":  "a replay needs the real value, and other readers set CallQuery.Masked",
	"RecordedCall.Output": "a replay needs the real value, and other readers set CallQuery.Masked",
	"StepInfo.Source":     "it is a definition, and View.Step masks the part that comes from a payload",
	"View.CallbackToken":  "it is not a payload, and only the worker that holds a lease receives it",
	"WorkID.Bytes":        "it is an id",
	"ZoneRules.Data":      "it is time zone data",
}

// planMaskReaders are the functions that may read Plan.Masked, which lacks the masked fields of an entity type.
var planMaskReaders = map[string]bool{"MaskedFieldsOfPlan": true, "refreshEntityType": true, "RecordEntityState": true}

func isMaskedJSON(t types.Type) bool {
	alias, ok := t.(*types.Alias)
	return ok && alias.Obj().Name() == "MaskedJSON"
}

func TestViewsReturnOnlyMaskedPayloads(t *testing.T) {
	seed.SkipIfShort(t)
	scope := checkedMachine(t).packages["fsm"].Scope()
	w := resultWalker{seen: map[types.Type]bool{}, plain: map[string]bool{}, body: scope.Lookup("Body").Type().Underlying().(*types.Interface)}
	for _, name := range []string{"View", "End"} {
		w.walk("", scope.Lookup(name).Type())
	}
	for name := range w.plain {
		if unmaskedResults[name] == "" {
			t.Errorf("a View returns plain bytes through %s; use MaskedJSON, or give a reason in unmaskedResults", name)
		}
	}
	for name := range unmaskedResults {
		if !w.plain[name] {
			t.Errorf("%s is exempt, but no View returns plain bytes through it", name)
		}
	}
}

// resultWalker finds the byte slices that a caller can reach through the exported fields and methods of fsm's types.
type resultWalker struct {
	seen  map[types.Type]bool
	plain map[string]bool
	body  *types.Interface // of commands
}

func (w resultWalker) walk(name string, t types.Type) {
	if isMaskedJSON(t) {
		return
	}
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() { // of an iterator
			w.walk(name, argument)
		}
		w.walkNamed(t)
	case *types.Struct:
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				w.walk(name+"."+field.Name(), field.Type())
			}
		}
	case *types.Signature:
		for result := range t.Results().Variables() {
			w.walk(name, result.Type())
		}
	case *types.Slice:
		if w.walk(name, t.Elem()); types.Identical(t.Elem(), types.Typ[types.Byte]) {
			w.plain[name] = true
		}
	case interface{ Elem() types.Type }:
		w.walk(name, t.Elem())
	}
}

func (w resultWalker) walkNamed(t *types.Named) {
	pkg, name := t.Obj().Pkg(), t.Obj().Name()
	if w.seen[t] || pkg == nil || !slices.Contains(machineLayers, strings.TrimPrefix(pkg.Path(), module)) {
		return
	}
	w.seen[t] = true
	if types.Implements(types.NewPointer(t), w.body) || name == "Command" {
		return // A command goes to the log, not to a reader.
	}
	w.walk(name, t.Underlying())
	for method := range t.Methods() {
		if method.Exported() {
			w.walk(name+"."+method.Name(), method.Type())
		}
	}
}

func TestOnlyTheMaskingFunctionCreatesMaskedJSON(t *testing.T) {
	seed.SkipIfShort(t)
	m := &maskChecker{t: t, checked: checkedMachine(t)}
	for _, file := range m.files {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); !ok {
				m.inspect("", d, nil)
			} else if f.Name.Name != "MaskedBy" {
				m.inspect(f.Name.Name, f.Body, m.info.TypeOf(f.Name).(*types.Signature))
			}
		}
	}
	if m.assignments < 15 {
		t.Errorf("got %d assignments to a MaskedJSON, want at least 15", m.assignments)
	}
}

// maskChecker reports each place where other bytes become a MaskedJSON, and each forbidden read of Plan.Masked.
type maskChecker struct {
	*checked
	t           *testing.T
	assignments int
}

func (m *maskChecker) inspect(function string, body ast.Node, signature *types.Signature) {
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			m.inspect(function, n.Body, m.info.TypeOf(n).(*types.Signature))
			return false
		case *ast.AssignStmt:
			m.assign(n.Rhs, func(i int) types.Type { return m.info.TypeOf(n.Lhs[i]) })
		case *ast.ValueSpec:
			m.assign(n.Values, func(i int) types.Type { return m.info.TypeOf(n.Names[i]) })
		case *ast.ReturnStmt:
			m.assign(n.Results, func(i int) types.Type { return signature.Results().At(i).Type() })
		case *ast.CallExpr:
			m.assign(n.Args, func(i int) types.Type { return m.parameter(n, i) })
		case *ast.CompositeLit:
			m.assign(n.Elts, func(i int) types.Type { return m.element(n, i) })
		case *ast.SelectorExpr:
			if n.Sel.Name == "Masked" && strings.HasSuffix(m.info.TypeOf(n.X).String(), "def.Plan") && !m.mayReadPlanMasks(function, n) {
				m.t.Errorf("%s: Plan.Masked lacks the masks of an entity; call MaskedFields or MaskedFieldsOfPlan", m.set.Position(n.Pos()))
			}
		}
		return true
	})
}

// mayReadPlanMasks reports whether a function is one of planMaskReaders, or belongs to the compiler of plans.
func (m *maskChecker) mayReadPlanMasks(function string, at ast.Node) bool {
	return planMaskReaders[function] || strings.HasPrefix(filepath.ToSlash(m.set.Position(at.Pos()).Filename), "fsm/def/")
}

// assign compares the type of each value with that of its target.
func (m *maskChecker) assign(values []ast.Expr, target func(int) types.Type) {
	for i, value := range values {
		if pair, ok := value.(*ast.KeyValueExpr); ok {
			value = pair.Value
		}
		results, ok := m.info.TypeOf(value).(*types.Tuple)
		if !ok {
			results = types.NewTuple(types.NewVar(0, nil, "", m.info.TypeOf(value)))
		}
		for j := range results.Len() {
			if !isMaskedJSON(target(i+j)) || m.info.Types[value].IsNil() {
				continue
			}
			if m.assignments++; !isMaskedJSON(results.At(j).Type()) {
				m.t.Errorf("%s: %s is used as a MaskedJSON; pass it through render.Masked", m.set.Position(value.Pos()), types.ExprString(value))
			}
		}
	}
}

// parameter returns the type that an argument must have. For a conversion or an append, that is the result type.
func (m *maskChecker) parameter(call *ast.CallExpr, i int) types.Type {
	signature, ok := m.info.TypeOf(call.Fun).Underlying().(*types.Signature)
	if !ok || m.info.Types[call.Fun].IsType() || types.ExprString(call.Fun) == "append" && call.Ellipsis.IsValid() {
		return m.info.TypeOf(call)
	}
	last := signature.Params().Len() - 1
	t := signature.Params().At(min(i, last)).Type()
	if list, ok := t.(*types.Slice); ok && signature.Variadic() && i >= last && !call.Ellipsis.IsValid() {
		return list.Elem()
	}
	return t
}

func (m *maskChecker) element(literal *ast.CompositeLit, i int) types.Type {
	t := m.info.TypeOf(literal).Underlying()
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem().Underlying()
	}
	if list, ok := t.(interface{ Elem() types.Type }); ok {
		return list.Elem()
	}
	if pair, ok := literal.Elts[i].(*ast.KeyValueExpr); ok {
		return m.info.TypeOf(pair.Key)
	}
	return t.(*types.Struct).Field(i).Type()
}
