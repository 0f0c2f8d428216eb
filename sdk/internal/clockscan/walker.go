package clockscan

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
)

// maxDepth limits the chain of variables, fields and calls that leads to a type or a function. It also ends a cycle.
const maxDepth = 10

// walker visits the code that one function runs.
type walker struct {
	*program
	visited map[ast.Node]bool
	locals  map[ast.Decl][]local
	logged  map[*ast.CallExpr]bool // the calls whose results are only logged
	reads   []string
}

// local is a parameter or a local variable, which is visible between two positions.
type local struct {
	variable
	name     string
	from, to token.Pos
}

// clockReads returns the locations at which a function and its helpers read the clock.
func (p *program) clockReads(body ast.Node) []string {
	w := &walker{program: p, visited: map[ast.Node]bool{}, locals: map[ast.Decl][]local{}, logged: map[*ast.CallExpr]bool{}}
	w.visit(body)
	return w.reads
}

// visit walks a function, but not the function literals that it only defines.
func (w *walker) visit(function ast.Node) {
	if function == nil || w.visited[function] {
		return
	}
	w.visited[function] = true
	ast.Inspect(function, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok {
			w.visitCall(call)
		}
		_, isLiteral := node.(*ast.FuncLit)
		return !isLiteral || node == function
	})
}

func (w *walker) visitCall(call *ast.CallExpr) {
	callee := w.resolve(call.Fun, maxDepth)
	if w.isLogging(callee) {
		w.markLogged(call.Args...)
	}
	if w.isClock(callee) && !w.logged[call] {
		position := w.positions.Position(call.Pos())
		w.reads = append(w.reads, fmt.Sprintf("%s:%d", position.Filename, position.Line))
	}
	w.visit(asFunction(callee))
	// Packages such as slices call their argument at once. Any other callee may pass it to an inline step.
	path := w.packageOf(callee)
	callsArguments := path == "slices" || path == "sort" || path == "maps"
	for _, argument := range call.Args {
		if function := asFunction(w.resolve(argument, maxDepth)); callsArguments || isFunctionCode(function) {
			w.visit(function)
		}
	}
}

func asFunction(node ast.Node) ast.Node {
	switch node.(type) {
	case *ast.FuncDecl, *ast.FuncLit:
		return node
	}
	return nil
}

func (w *walker) isClock(callee ast.Node) bool {
	names := []string{"Now", "Since", "Until"}
	switch callee := callee.(type) {
	case *ast.SelectorExpr:
		return w.packageOf(callee) == "time" && slices.Contains(names, callee.Sel.Name)
	case *ast.Ident:
		return w.importedAs(callee, ".") == "time" && slices.Contains(names, callee.Name)
	}
	return false
}

// packageOf returns the import path of a qualified name, or "".
func (w *walker) packageOf(node ast.Node) string {
	if qualified, ok := node.(*ast.SelectorExpr); ok {
		if name, ok := qualified.X.(*ast.Ident); ok && w.lookUp(name) == nil {
			return w.importedAs(name, name.Name)
		}
	}
	return ""
}

// resolve follows variables to their initial values, and names to the functions and methods of the module.
// It returns nil if the value is unknown.
func (w *walker) resolve(e ast.Expr, depth int) ast.Node {
	if e == nil || depth == 0 {
		return nil
	}
	switch e := withoutTypeArguments(e).(type) {
	case *ast.Ident:
		if v := w.lookUp(e); v != nil {
			return w.resolve(v.value, depth-1)
		}
		return w.function(w.keyOf(e), e)
	case *ast.SelectorExpr:
		if w.packageOf(e) == "" {
			return w.function(w.typeOf(e.X, depth-1)+"."+e.Sel.Name, e)
		}
		if v := w.variables[w.keyOf(e)]; v != nil {
			return w.resolve(v.value, depth-1)
		}
		return w.function(w.keyOf(e), e)
	default:
		return e
	}
}

// typeOf returns the key of an expression's type if the type is evident. Otherwise the result matches no declaration.
func (w *walker) typeOf(e ast.Expr, depth int) string {
	if depth <= 0 {
		return ""
	}
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return w.typeOfVariable(w.lookUp(e), depth)
	case *ast.UnaryExpr:
		return w.typeOf(e.X, depth-1)
	case *ast.CompositeLit:
		return w.keyOf(e.Type)
	case *ast.CallExpr:
		if f, ok := w.resolve(e.Fun, depth-1).(*ast.FuncDecl); ok && f.Type.Results.NumFields() > 0 {
			return w.keyOf(f.Type.Results.List[0].Type)
		}
	case *ast.SelectorExpr:
		if w.packageOf(e) != "" {
			return w.typeOfVariable(w.variables[w.keyOf(e)], depth)
		}
		if owner, ok := w.types[w.typeOf(e.X, depth-1)].(*ast.StructType); ok {
			for _, field := range owner.Fields.List {
				if slices.ContainsFunc(field.Names, func(name *ast.Ident) bool { return name.Name == e.Sel.Name }) {
					return w.keyOf(field.Type)
				}
			}
		}
	}
	return ""
}

func (w *walker) typeOfVariable(v *variable, depth int) string {
	if v == nil {
		return ""
	}
	if v.typ != nil {
		return w.keyOf(v.typ)
	}
	return w.typeOf(v.value, depth-1)
}

// lookUp returns the variable that a name refers to, or nil.
func (w *walker) lookUp(name *ast.Ident) *variable {
	for _, declaration := range w.fileOf(name).Decls {
		if name.Pos() < declaration.Pos() || name.Pos() >= declaration.End() {
			continue
		}
		if _, ok := w.locals[declaration]; !ok {
			w.locals[declaration] = localsOf(declaration)
		}
		for _, l := range slices.Backward(w.locals[declaration]) {
			if l.name == name.Name && l.from <= name.Pos() && name.Pos() < l.to {
				return &l.variable
			}
		}
	}
	return w.variables[w.keyOf(name)]
}

// localsOf returns the parameters and local variables in a top-level declaration, in the order of the source.
func localsOf(declaration ast.Decl) []local {
	var locals []local
	ast.PreorderStack(declaration, nil, func(node ast.Node, ancestors []ast.Node) bool {
		add := func(name ast.Expr, v variable, from, to token.Pos) {
			if name, ok := name.(*ast.Ident); ok {
				locals = append(locals, local{variable: v, name: name.Name, from: from, to: to})
			}
		}
		switch node := node.(type) {
		case *ast.Field:
			for _, name := range node.Names {
				add(name, variable{typ: node.Type}, node.End(), parameterScopeEnd(ancestors))
			}
		case *ast.ValueSpec:
			for i, name := range node.Names {
				add(name, variable{node.Type, valueAt(node.Values, i, len(node.Names))}, node.End(), scopeEnd(ancestors))
			}
		case *ast.AssignStmt:
			for i, name := range node.Lhs {
				if node.Tok == token.DEFINE {
					add(name, variable{value: valueAt(node.Rhs, i, len(node.Lhs))}, node.End(), scopeEnd(ancestors))
				}
			}
		case *ast.RangeStmt:
			add(node.Key, variable{}, node.Body.Pos(), node.End())
			add(node.Value, variable{}, node.Body.Pos(), node.End())
		}
		return true
	})
	return locals
}

// parameterScopeEnd returns the end of the function that a field is a parameter, result or receiver of, or token.NoPos.
func parameterScopeEnd(ancestors []ast.Node) token.Pos {
	for _, node := range ancestors[max(len(ancestors)-3, 0):] {
		if asFunction(node) != nil {
			return node.End()
		}
	}
	return token.NoPos
}

// scopeEnd returns the end of the innermost block, or token.NoPos at the top level.
func scopeEnd(ancestors []ast.Node) token.Pos {
	for _, node := range slices.Backward(ancestors) {
		switch node.(type) {
		case *ast.BlockStmt, *ast.IfStmt, *ast.ForStmt, *ast.SwitchStmt, *ast.TypeSwitchStmt, *ast.CaseClause, *ast.CommClause:
			return node.End()
		}
	}
	return token.NoPos
}
