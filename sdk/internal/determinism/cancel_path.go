package determinism

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// cancelPath follows the statements that run after a call has returned a cancellation. It gives up whenever it cannot
// decide a condition about the error, so it misses some handlers instead of reporting correct ones.
type cancelPath struct {
	*checker
	err types.Object // the variable that holds the cancellation; nil if the code discards the error
	// matches holds the boolean variables whose values are known.
	matches map[types.Object]bool
}

// pathEnd is the result of following some statements. The zero value means that the next statement runs.
type pathEnd int

const (
	stops     pathEnd = iota + 1 // the code returns an error or names the cancellation, or the analysis gives up
	continues                    // the code makes another call, starts another iteration or succeeds
)

// after follows the code after the last element of stack, which holds a statement and its ancestors.
func (p *cancelPath) after(stack []ast.Node) pathEnd {
	for i := len(stack) - 1; i > 0; i-- {
		var end pathEnd
		rest := func(list []ast.Stmt) pathEnd {
			return p.statements(list[slices.IndexFunc(list, func(s ast.Stmt) bool { return s == stack[i] })+1:])
		}
		switch parent := stack[i-1].(type) {
		case *ast.BlockStmt:
			if _, isCase := stack[i].(*ast.CaseClause); !isCase {
				end = rest(parent.List)
			}
		case *ast.CaseClause:
			end = rest(parent.Body)
		case *ast.IfStmt:
			if parent.Init == stack[i] {
				end = p.branch(parent)
			}
		case *ast.SwitchStmt:
			if parent.Init == stack[i] {
				end = p.cases(parent)
			}
		case *ast.RangeStmt:
			return p.unlessNamed(parent.Body)
		case *ast.ForStmt:
			if parent.Cond != nil && p.usesError(parent.Cond) || parent.Post != nil && p.usesError(parent.Post) {
				return stops
			}
			return p.unlessNamed(parent)
		default:
			return stops
		}
		if end != 0 {
			return end
		}
	}
	return stops
}

// unlessNamed returns the end of a path that starts the next iteration of a loop.
func (p *cancelPath) unlessNamed(loop ast.Node) pathEnd {
	if p.namesCancel(loop) {
		return stops
	}
	return continues
}

func (p *cancelPath) statements(list []ast.Stmt) pathEnd {
	for _, s := range list {
		if end := p.statement(s); end != 0 {
			return end
		}
	}
	return 0
}

func (p *cancelPath) statement(s ast.Stmt) pathEnd {
	if s == nil {
		return 0
	}
	if p.namesCancel(s) {
		return stops
	}
	switch s := s.(type) {
	case *ast.BlockStmt:
		return p.statements(s.List)
	case *ast.IfStmt:
		if end := p.statement(s.Init); end != 0 {
			return end
		}
		return p.branch(s)
	case *ast.SwitchStmt:
		if end := p.statement(s.Init); end != 0 {
			return end
		}
		return p.cases(s)
	case *ast.BranchStmt:
		if s.Tok == token.CONTINUE {
			return continues
		}
		return stops
	case *ast.ReturnStmt:
		if n := len(s.Results); n > 0 && !p.usesError(s) && (p.isNil(s.Results[n-1]) || p.makesCall(s)) {
			return continues
		}
		return stops
	case *ast.AssignStmt:
		return p.assignment(s)
	case *ast.ExprStmt:
		if call, ok := s.X.(*ast.CallExpr); ok && logging.MatchString(p.calleeName(call)) && !p.makesCall(s) {
			return 0
		}
		if p.makesCall(s) {
			return continues
		}
	}
	return p.unknown(s)
}

// unknown returns the end of a path through code that the analysis does not follow.
func (p *cancelPath) unknown(node ast.Node) pathEnd {
	switch {
	case p.usesError(node):
		return stops
	case p.makesCall(node):
		return continues
	}
	return 0
}

func (p *cancelPath) assignment(s *ast.AssignStmt) pathEnd {
	if p.makesCall(s) {
		return continues
	}
	for i, target := range s.Lhs {
		name, ok := target.(*ast.Ident)
		switch {
		case !ok:
		case p.isError(name) && len(s.Lhs) == len(s.Rhs) && p.isNil(s.Rhs[i]):
			return continues
		case p.isError(name) && !slices.ContainsFunc(s.Rhs, func(e ast.Expr) bool { return p.usesError(e) }):
			return stops
		case i == len(s.Lhs)-1 && len(s.Rhs) == 1:
			if value, known := p.condition(s.Rhs[0]); known {
				p.matches[p.TypesInfo.ObjectOf(name)] = value
			}
		}
	}
	return 0
}

// branch follows an if statement without its Init.
func (p *cancelPath) branch(s *ast.IfStmt) pathEnd {
	switch value, known := p.condition(s.Cond); {
	case p.namesCancel(s):
		return stops
	case known && value:
		return p.statement(s.Body)
	case known:
		return p.statement(s.Else)
	case p.usesError(s.Cond), p.usesError(s.Body), s.Else != nil && p.usesError(s.Else):
		return stops
	}
	return p.unlessItReturns(s.Body, s.Else)
}

// unlessItReturns gives up if a block that may not run can return an error, because the cancellation may select that block.
func (p *cancelPath) unlessItReturns(blocks ...ast.Stmt) (end pathEnd) {
	for _, block := range blocks {
		if p.statement(block) == stops {
			end = stops
		}
	}
	return end
}

// cases follows a switch statement without its Init.
func (p *cancelPath) cases(s *ast.SwitchStmt) pathEnd {
	if s.Tag != nil || p.namesCancel(s) {
		return stops
	}
	var fallback []ast.Stmt
	for _, item := range s.Body.List {
		clause := item.(*ast.CaseClause)
		if clause.List == nil {
			fallback = clause.Body
		}
		for _, e := range clause.List {
			if value, known := p.condition(e); !known {
				return stops
			} else if value {
				return p.statements(clause.Body)
			}
		}
	}
	return p.statements(fallback)
}

// condition returns the value that e has after a cancellation, if it is known.
func (p *cancelPath) condition(e ast.Expr) (value, known bool) {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		value, known = p.matches[p.TypesInfo.ObjectOf(e)]
	case *ast.UnaryExpr:
		value, known = p.condition(e.X)
		return !value, known && e.Op == token.NOT
	case *ast.BinaryExpr:
		if e.Op != token.LAND && e.Op != token.LOR {
			return e.Op == token.NEQ, p.isError(e.X) && p.isNil(e.Y)
		}
		decisive := e.Op == token.LOR
		x, knowsX := p.condition(e.X)
		y, knowsY := p.condition(e.Y)
		if knowsX && x == decisive || knowsY && y == decisive {
			return decisive, true
		}
		return !decisive, knowsX && knowsY
	case *ast.CallExpr:
		if len(e.Args) > 0 && p.isError(e.Args[0]) {
			return p.test(e)
		}
	}
	return value, known
}

// test is like condition for a call whose first argument is the error.
func (p *cancelPath) test(call *ast.CallExpr) (value, known bool) {
	const callError = "*" + sdkPath + ".CallError"
	switch p.calleeName(call) {
	case sdkPath + ".CallFailed":
		return false, true
	case "errors.Is":
		return false, p.refersTo(call.Args[1], "ErrStepFailed", "ErrTimedOut")
	case "errors.As":
		return true, p.hasType(call.Args[1], callError)
	case "errors.AsType":
		results, ok := p.TypesInfo.TypeOf(call).(*types.Tuple)
		return true, ok && results.At(0).Type().String() == callError
	}
	return false, false
}

func (p *cancelPath) namesCancel(root ast.Node) bool {
	return p.refersTo(root, "ErrCanceled", "Canceled")
}

// refersTo reports whether root uses one of these names of the SDK.
func (p *cancelPath) refersTo(root ast.Node, names ...string) bool {
	return hasName(root, func(name *ast.Ident) bool {
		return slices.Contains(names, name.Name) && fullName(p.TypesInfo.Uses[name]) == sdkPath+"."+name.Name
	})
}

func (p *cancelPath) usesError(root ast.Node) bool {
	return hasName(root, func(name *ast.Ident) bool {
		_, derived := p.matches[p.TypesInfo.ObjectOf(name)]
		return derived || p.isError(name)
	})
}

func (p *cancelPath) isError(e ast.Expr) bool {
	name, ok := e.(*ast.Ident)
	return ok && p.err != nil && cmp.Or(p.TypesInfo.Uses[name], p.TypesInfo.Defs[name]) == p.err
}

func (p *cancelPath) isNil(e ast.Expr) bool { return p.TypesInfo.Types[e].IsNil() }

func hasName(root ast.Node, match func(*ast.Ident) bool) bool {
	for node := range ast.Preorder(root) {
		if name, ok := node.(*ast.Ident); ok && match(name) {
			return true
		}
	}
	return false
}
