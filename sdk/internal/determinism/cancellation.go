package determinism

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/types/typeutil"
)

// This file finds the calls of forward-only functions after which the code continues although it was canceled.

const cancelAdvice = "the function continues if this call is canceled; handle only the errors that match pawl.CallFailed and return all others, " +
	"put a clean-up in pawl.Shield, or test for pawl.ErrCanceled"

// warnOfIgnoredCancels checks the forward-only functions of the package, and the functions of the package that they use.
func (c *checker) warnOfIgnoredCancels() {
	var queue []ast.Node
	bodies := map[types.Object]ast.Node{}
	for _, file := range c.Files {
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.FuncDecl:
				bodies[c.TypesInfo.Defs[node.Name]] = node
			case *ast.CallExpr:
				if c.declaresForwardOnly(node) {
					queue = append(queue, node)
				}
			}
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		ast.PreorderStack(queue[0], nil, func(node ast.Node, stack []ast.Node) bool {
			if name, ok := node.(*ast.Ident); ok {
				if f, ok := c.TypesInfo.Uses[name].(*types.Func); ok && bodies[f.Origin()] != nil {
					queue = append(queue, bodies[f.Origin()])
					delete(bodies, f.Origin())
				}
			}
			if call, ok := node.(*ast.CallExpr); ok && !c.ignored[c.lineOf(call.Pos())] && c.ignoresCancel(call, stack) {
				c.report(analysis.Diagnostic{Pos: call.Pos(), Category: adviceCategory, Message: cancelAdvice})
			}
			return !c.isCleanup(node)
		})
	}
}

// declaresForwardOnly reports whether a call is NewDurable, or a declaration with the option Rules("0.6").
func (c *checker) declaresForwardOnly(call *ast.CallExpr) bool {
	return c.calleeName(call) == sdkPath+".NewDurable" || slices.ContainsFunc(call.Args, func(argument ast.Expr) bool {
		option, ok := argument.(*ast.CallExpr)
		if !ok || c.calleeName(option) != sdkPath+".Rules" {
			return false
		}
		release := c.TypesInfo.Types[option.Args[0]].Value
		return release != nil && constant.StringVal(release) == "0.6"
	})
}

// isCleanup reports whether node is a defer statement or a call of Shield.
func (c *checker) isCleanup(node ast.Node) bool {
	call, isCall := node.(*ast.CallExpr)
	_, deferred := node.(*ast.DeferStmt)
	return deferred || isCall && c.calleeName(call) == sdkPath+".Shield"
}

// ignoresCancel reports whether the code certainly continues after a cancellation of call. stack holds its ancestors.
func (c *checker) ignoresCancel(call *ast.CallExpr, stack []ast.Node) bool {
	if len(stack) == 0 || !c.returnsError(call) || !c.takesContext(call) && !c.isSDKCall(call, "Get") {
		return false
	}
	path := cancelPath{checker: c, matches: map[types.Object]bool{}}
	switch parent := stack[len(stack)-1].(type) {
	case *ast.ExprStmt:
	case *ast.AssignStmt:
		name, ok := parent.Lhs[len(parent.Lhs)-1].(*ast.Ident)
		if !ok || len(parent.Rhs) != 1 {
			return false
		}
		if name.Name != "_" {
			path.err = c.TypesInfo.ObjectOf(name)
		}
	default:
		return false
	}
	return path.after(stack) == continues
}

// makesCall reports whether root makes an unshielded call of a step, a child or a wait.
func (c *checker) makesCall(root ast.Node) (found bool) {
	ast.Inspect(root, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok {
			found = found || c.isSDKCall(call, "ContinueWith") || c.takesContext(call) && (c.returnsError(call) || c.isSDKCall(call, "Must", "Go"))
		}
		_, literal := node.(*ast.FuncLit)
		return !found && !literal && !c.isCleanup(node)
	})
	return found
}

// isSDKCall reports whether call invokes a function or a method of the SDK that has one of these names.
func (c *checker) isSDKCall(call *ast.CallExpr, names ...string) bool {
	f := typeutil.Callee(c.TypesInfo, call)
	return f != nil && f.Pkg() != nil && f.Pkg().Path() == sdkPath && slices.Contains(names, f.Name())
}

func (c *checker) takesContext(call *ast.CallExpr) bool {
	return slices.ContainsFunc(call.Args, func(argument ast.Expr) bool { return c.hasType(argument, "*"+sdkPath+".Context") })
}

func (c *checker) returnsError(call *ast.CallExpr) bool {
	t := c.TypesInfo.TypeOf(call)
	if results, ok := t.(*types.Tuple); ok && results.Len() > 0 {
		t = results.At(results.Len() - 1).Type()
	}
	return t != nil && types.Identical(t, types.Universe.Lookup("error").Type())
}

// hasType compares the type of e with a qualified name. It accepts one more level of indirection.
func (c *checker) hasType(e ast.Expr, name string) bool {
	t := c.TypesInfo.TypeOf(e)
	return t != nil && (t.String() == name || strings.TrimPrefix(t.String(), "*") == name)
}
