package determinism

import (
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"regexp"
	"slices"
	"sync"

	"golang.org/x/tools/go/analysis"
)

// A diagnostic changes the exit code, so checks that were added after a release only print warnings.

// adviceCategory marks a problem that is printed as a warning.
const adviceCategory = "advice"

const tieAdvice = " may leave equal elements in map order, which differs in each replay of a durable function; also compare the keys"

// These patterns match the result of fullName, except for uniqueField.
var (
	mapHelpers  = regexp.MustCompile(`^(golang\.org/x/exp/maps\.(Keys|Values)|github\.com/samber/lo\.((Uniq)?(Keys|Values)|Entries|ToPairs|MapToSlice))$`)
	collecting  = regexp.MustCompile(`^slices\.(Collect|AppendSeq)$`)
	sortedFunc  = regexp.MustCompile(`^slices\.Sorted(Stable)?Func$`)
	uniqueField = regexp.MustCompile(`(?i)\.\w*(id|key)$`)
)

// printedWarnings prevents duplicates, because one process can analyse a package both with and without its tests.
var printedWarnings sync.Map

// report sends a problem to the driver, or prints it if it is advice.
func (c *checker) report(problem analysis.Diagnostic) {
	if !isAdvice(problem) {
		c.Report(problem)
		return
	}
	if c.Module.Version != "" { // The driver also analyses dependencies, which the user cannot change.
		return
	}
	line := fmt.Sprintf("%s: warning: %s", c.Fset.Position(problem.Pos), problem.Message)
	if _, printed := printedWarnings.LoadOrStore(line, true); !printed {
		fmt.Fprintln(os.Stderr, line)
	}
}

func isAdvice(problem analysis.Diagnostic) bool { return problem.Category == adviceCategory }

// adviceOf is like problemOf, but returns a warning. It is called only for a node without a problem.
func (c *checker) adviceOf(node ast.Node, stack []ast.Node) string {
	switch node := node.(type) {
	case *ast.RangeStmt:
		parent, generic := stack[len(stack)-1], isGenericMap(c.TypesInfo.TypeOf(node.X))
		if generic && !c.ignoresOrder(node, parent) {
			return "the loop over a map" + mapOrderAdvice
		}
		if (generic || c.isMap(node.X)) && len(node.Body.List) == 1 {
			return c.tiesOf(c.sortAfter(node.Body.List[0], node, parent))
		}
	case *ast.Ident:
		name := fullName(c.TypesInfo.Uses[node])
		if !mapHelpers.MatchString(name) && !mapOrder.MatchString(name) {
			return ""
		}
		if sort := c.sortOfResult(stack); sort != nil {
			return c.tiesOf(sort)
		}
		if mapHelpers.MatchString(name) {
			return name + mapOrderAdvice
		}
	}
	return ""
}

// isGenericMap reports whether t is a type parameter, or part of a constraint, that allows a map.
func isGenericMap(t types.Type) bool {
	allows := func(t types.Type) bool {
		_, isMap := t.Underlying().(*types.Map)
		return isMap || isGenericMap(t)
	}
	switch t := t.Underlying().(type) {
	case *types.Interface:
		return slices.ContainsFunc(slices.Collect(t.EmbeddedTypes()), allows)
	case *types.Union:
		return slices.ContainsFunc(slices.Collect(t.Terms()), func(term *types.Term) bool { return allows(term.Type()) })
	}
	return false
}

// sortOfResult returns the call that sorts the elements of a map, or nil. stack holds the ancestors of the name of the
// function that returns them.
func (c *checker) sortOfResult(stack []ast.Node) *ast.CallExpr {
	for i, node := range slices.Backward(stack) {
		switch node := node.(type) {
		case ast.Stmt:
			if i == 0 {
				return nil
			}
			return c.sortAfter(node, node, stack[i-1])
		case *ast.CallExpr:
			if name := c.calleeName(node); sortedFunc.MatchString(name) {
				return node
			} else if !mapOrder.MatchString(name) && !mapHelpers.MatchString(name) && !collecting.MatchString(name) {
				return nil
			}
		}
	}
	return nil
}

// tiesOf returns a warning if a sort, which may be nil, compares only one property that need not be unique.
func (c *checker) tiesOf(sort *ast.CallExpr) string {
	if sort == nil || len(sort.Args) != 2 {
		return ""
	}
	compare, ok := sort.Args[1].(*ast.FuncLit)
	if !ok || len(compare.Body.List) != 1 {
		return ""
	}
	result, ok := compare.Body.List[0].(*ast.ReturnStmt)
	if !ok || len(result.Results) != 1 {
		return ""
	}
	switch operand := c.comparedOperand(result.Results[0]).(type) {
	case *ast.IndexExpr:
		if types.ExprString(operand.X) == types.ExprString(sort.Args[0]) { // sort.Slice compares whole elements.
			return ""
		}
	case *ast.SelectorExpr:
		if uniqueField.MatchString(types.ExprString(operand)) {
			return ""
		}
	case *ast.CallExpr:
	default:
		return ""
	}
	return c.calleeName(sort) + tieAdvice
}

// comparedOperand returns the left operand of a single comparison, and otherwise nil.
func (c *checker) comparedOperand(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return e.X
	case *ast.CallExpr:
		if name := c.calleeName(e); len(e.Args) == 2 && (name == "cmp.Compare" || name == "strings.Compare") {
			return e.Args[0]
		}
	}
	return nil
}
