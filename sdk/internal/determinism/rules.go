package determinism

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"

	"golang.org/x/tools/go/types/typeutil"
)

const (
	goroutineAdvice = " starts a goroutine in a durable function; use pawl.Spawn, pawl.Each or pawl.Race"
	mapOrderAdvice  = " has another order in each replay of a durable function; iterate over slices.Sorted(maps.Keys(m))"
)

// These patterns match the result of fullName.
var (
	clocks      = regexp.MustCompile(`^time\.(Now|Since|Until)$`)
	timers      = regexp.MustCompile(`^time\.(Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$`)
	randomness  = regexp.MustCompile(`^(math/rand(/v2)?\.|crypto/rand\.|github\.com/google/uuid\.New(String|Random|UUID|V\d)?$)`)
	seeded      = regexp.MustCompile(`^math/rand(/v2)?\.New`)
	goroutines  = regexp.MustCompile(`^\(\*(sync\.WaitGroup|golang\.org/x/sync/errgroup\.Group)\)\.(Try)?Go$`)
	mapOrder    = regexp.MustCompile(`^(maps\.(Keys|Values|All)|\(\*sync\.Map\)\.Range)$`)
	ignoreOrder = regexp.MustCompile(`^(slices\.Sorted|maps\.(Collect|Insert)$)`)
	sorting     = regexp.MustCompile(`^(slices\.Sort|sort\.(Strings|Ints|Float64s|Slice))(Stable)?(Func)?$`)
	logging     = regexp.MustCompile(`^(\(\*)?log(/slog)?\.|^fmt\.Print`)
	formatting  = regexp.MustCompile(`^\(?time\.|^fmt\.Sprint`)
)

// problemOf returns the message for a node that is not deterministic, or "". stack holds the node's ancestors.
func (c *checker) problemOf(node ast.Node, stack []ast.Node) string {
	switch node := node.(type) {
	case *ast.GoStmt:
		return "the go statement" + goroutineAdvice
	case *ast.SelectStmt:
		return "the select statement may choose another case in each replay of a durable function; use pawl.Select"
	case *ast.CallExpr:
		if c.calleeName(node) == sdkPath+".ContinueWith" && isDiscarded(stack) {
			return "the result of pawl.ContinueWith is discarded, so the next round does not start; return it from the function"
		}
	case *ast.RangeStmt:
		if c.isMap(node.X) && !c.ignoresOrder(node, stack[len(stack)-1]) {
			return "the loop over a map" + mapOrderAdvice
		}
	case *ast.Ident:
		return c.problemOfName(fullName(c.TypesInfo.Uses[node]), stack)
	}
	return ""
}

// isDiscarded reports whether a call is a statement, or is assigned to the blank identifier. stack holds its ancestors.
func isDiscarded(stack []ast.Node) bool {
	switch parent := stack[len(stack)-1].(type) {
	case *ast.ExprStmt, *ast.DeferStmt:
		return true
	case *ast.AssignStmt:
		return len(parent.Lhs) == 1 && types.ExprString(parent.Lhs[0]) == "_"
	}
	return false
}

func (c *checker) problemOfName(name string, stack []ast.Node) string {
	switch {
	case name == "":
	case clocks.MatchString(name) && !c.flowsInto(logging, formatting, stack):
		return name + " reads the system clock in a durable function; use pawl.Now, or read the clock in a step"
	case timers.MatchString(name):
		return name + " uses a system timer in a durable function; use pawl.Sleep or pawl.After"
	case randomness.MatchString(name) && !seeded.MatchString(name):
		return name + " returns another value in each replay of a durable function; use pawl.Random, pawl.UUID or a step"
	case goroutines.MatchString(name):
		return name + goroutineAdvice
	case mapOrder.MatchString(name) && !c.flowsInto(ignoreOrder, mapOrder, stack) && c.sortOfResult(stack) == nil:
		return name + mapOrderAdvice
	}
	return ""
}

// flowsInto reports whether an expression is inside a call that matches sink. Only conversions, and calls that match
// through, may be between the two.
func (c *checker) flowsInto(sink, through *regexp.Regexp, stack []ast.Node) bool {
	for _, node := range slices.Backward(stack) {
		switch node := node.(type) {
		case ast.Stmt:
			return false
		case *ast.CallExpr:
			if name := c.calleeName(node); !through.MatchString(name) && !c.TypesInfo.Types[node.Fun].IsType() {
				return sink.MatchString(name)
			}
		}
	}
	return false
}

// ignoresOrder recognizes the common loops whose result does not depend on the order of a map. They count, add
// integers, fill another map under the same keys, or fill a slice that the next statement sorts.
func (c *checker) ignoresOrder(loop *ast.RangeStmt, parent ast.Node) bool {
	if loop.Key == nil {
		return true
	}
	if len(loop.Body.List) != 1 || c.callsFunction(loop.Body) {
		return false
	}
	assignment, ok := loop.Body.List[0].(*ast.AssignStmt)
	if !ok || len(assignment.Lhs) != 1 {
		_, counts := loop.Body.List[0].(*ast.IncDecStmt)
		return counts
	}
	target := assignment.Lhs[0]
	if element, ok := target.(*ast.IndexExpr); ok && types.ExprString(element.Index) == types.ExprString(loop.Key) {
		return true
	}
	if assignment.Tok == token.ADD_ASSIGN {
		basic, ok := c.TypesInfo.TypeOf(target).Underlying().(*types.Basic)
		return ok && basic.Info()&types.IsInteger != 0
	}
	return c.sortAfter(assignment, loop, parent) != nil
}

// sortAfter returns the call after statement if it sorts the only target of assignment, and otherwise nil.
func (c *checker) sortAfter(assignment, statement ast.Stmt, parent ast.Node) *ast.CallExpr {
	fill, ok := assignment.(*ast.AssignStmt)
	next := callAfter(statement, parent)
	if !ok || len(fill.Lhs) != 1 || next == nil || !sorting.MatchString(c.calleeName(next)) || types.ExprString(next.Args[0]) != types.ExprString(fill.Lhs[0]) {
		return nil
	}
	return next
}

// callAfter returns the next statement in a block if it is a call, and otherwise nil.
func callAfter(statement ast.Stmt, parent ast.Node) (call *ast.CallExpr) {
	if block, ok := parent.(*ast.BlockStmt); ok {
		if rest := block.List[slices.Index(block.List, statement)+1:]; len(rest) > 0 {
			if next, ok := rest[0].(*ast.ExprStmt); ok {
				call, _ = next.X.(*ast.CallExpr)
			}
		}
	}
	return call
}

// callsFunction reports whether root contains a call other than a conversion or a built-in function.
func (c *checker) callsFunction(root ast.Node) bool {
	for node := range ast.Preorder(root) {
		if call, ok := node.(*ast.CallExpr); ok && c.TypesInfo.Types[call.Fun].IsValue() {
			return true
		}
	}
	return false
}

func (c *checker) isMap(e ast.Expr) bool {
	_, ok := c.TypesInfo.TypeOf(e).Underlying().(*types.Map)
	return ok
}

func (c *checker) calleeName(call *ast.CallExpr) string {
	return fullName(typeutil.Callee(c.TypesInfo, call))
}

// fullName returns the qualified name of a function, a method or a package variable, and "" for any other object.
func fullName(object types.Object) string {
	switch object := object.(type) {
	case *types.Func:
		return object.FullName()
	case *types.Var:
		if p := object.Pkg(); p != nil && object.Parent() == p.Scope() {
			return p.Path() + "." + object.Name()
		}
	}
	return ""
}
