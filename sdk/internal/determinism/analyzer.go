// Package determinism is a go vet analyser for code that may behave differently in a replay. Only the command pawlvet
// imports it, so workers and their tests do not link golang.org/x/tools.
//
// Function code is each function with a *pawl.Context parameter, and each function of the same module that such code
// uses. The analyser does not follow interfaces, or functions that are stored in fields or package variables.
package determinism

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

const (
	sdkPath       = "github.com/pawlhq/pawl/sdk"
	ignoreComment = "//pawlvet:ignore"
)

// Analyzer reports the system clock, randomness, goroutines and map order in function code. It prints warnings
// to standard error, where they do not affect the exit code.
var Analyzer = &analysis.Analyzer{
	Name:      "pawlvet",
	Doc:       "report clocks, randomness, goroutines and map order in durable functions\n\nThe comment " + ignoreComment + " suppresses the reports for its line.",
	Run:       run,
	FactTypes: []analysis.Fact{new(nondeterministic)},
}

// nondeterministic marks an exported function that function code must not call. It describes the first problem.
type nondeterministic struct{ Module, Message, Category string }

// AFact implements analysis.Fact.
func (*nondeterministic) AFact() {}

// checker analyses one package.
type checker struct {
	*analysis.Pass
	module   string
	declared map[*types.Func]*summary
	ignored  map[sourceLine]bool
}

type sourceLine struct {
	file string
	line int
}

// summary lists the problems in the body of one function, and the functions of the package that it uses.
type summary struct {
	problems []analysis.Diagnostic
	uses     []*types.Func
}

func run(pass *analysis.Pass) (any, error) {
	// The standard library has no module.
	if path := pass.Pkg.Path(); pass.Module == nil || pass.Module.Path == "" || path == sdkPath || strings.HasPrefix(path, sdkPath+"/internal/") {
		return nil, nil
	}
	c := &checker{Pass: pass, module: pass.Module.Path, declared: map[*types.Func]*summary{}, ignored: map[sourceLine]bool{}}
	var roots []*summary
	for _, file := range pass.Files {
		c.readComments(file)
		roots = append(roots, c.readFunctions(file)...)
	}
	for _, problem := range c.reachableProblems(roots...) {
		c.report(problem)
	}
	c.warnOfIgnoredCancels()
	for f, s := range c.declared {
		if !f.Exported() || isFunctionCode(f.Signature()) {
			continue
		}
		if problems := c.reachableProblems(s); len(problems) > 0 {
			first := problems[max(0, slices.IndexFunc(problems, func(p analysis.Diagnostic) bool { return !isAdvice(p) }))]
			at := c.lineOf(first.Pos)
			pass.ExportObjectFact(f, &nondeterministic{c.module, fmt.Sprintf("%s:%d: %s", filepath.Base(at.file), at.line, first.Message), first.Category})
		}
	}
	return nil, nil
}

func (c *checker) readComments(file *ast.File) {
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if strings.HasPrefix(comment.Text, ignoreComment) {
				c.ignored[c.lineOf(comment.Pos())] = true
			}
		}
	}
}

// readFunctions summarizes the functions of a file, and returns those that have a *pawl.Context.
func (c *checker) readFunctions(file *ast.File) (roots []*summary) {
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if f, ok := c.TypesInfo.Defs[node.Name].(*types.Func); ok && node.Body != nil {
				if c.declared[f] = c.summarize(node.Body); isFunctionCode(f.Signature()) {
					roots = append(roots, c.declared[f])
				}
			}
		case *ast.FuncLit:
			if isFunctionCode(c.TypesInfo.TypeOf(node).(*types.Signature)) {
				roots = append(roots, c.summarize(node.Body))
			}
		}
	}
	return roots
}

func (c *checker) summarize(body *ast.BlockStmt) *summary {
	s := new(summary)
	ast.PreorderStack(body, nil, func(node ast.Node, stack []ast.Node) bool {
		if literal, ok := node.(*ast.FuncLit); ok { // Nested function code has its own summary.
			signature := c.TypesInfo.TypeOf(literal).(*types.Signature)
			return !isFunctionCode(signature) && !isStepBody(signature, node, stack)
		}
		if c.ignored[c.lineOf(node.Pos())] {
			return true
		}
		message, category := c.problemOf(node, stack), ""
		if name, ok := node.(*ast.Ident); ok && message == "" {
			message, category = c.follow(s, name, stack)
		}
		if message == "" {
			message, category = c.adviceOf(node, stack), adviceCategory
		}
		if message != "" {
			s.problems = append(s.problems, analysis.Diagnostic{Pos: node.Pos(), Category: category, Message: message})
		}
		return true
	})
	return s
}

// follow adds a function of this package to s. For a function of another package, it returns the known problem or "".
func (c *checker) follow(s *summary, name *ast.Ident, stack []ast.Node) (message, category string) {
	var fact nondeterministic
	switch f, ok := c.TypesInfo.Uses[name].(*types.Func); {
	case !ok, isStepBody(f.Signature(), name, stack):
	case f.Pkg() == c.Pkg:
		s.uses = append(s.uses, f.Origin())
	case c.ImportObjectFact(f.Origin(), &fact) && fact.Module == c.module:
		return fmt.Sprintf("%s.%s is not deterministic: %s", f.Pkg().Name(), f.Name(), fact.Message), fact.Category
	}
	return "", ""
}

// reachableProblems returns the problems of the given functions and of all functions that they use, each once.
func (c *checker) reachableProblems(queue ...*summary) (problems []analysis.Diagnostic) {
	for seen := map[*summary]bool{nil: true}; len(queue) > 0; queue = queue[1:] {
		if s := queue[0]; !seen[s] {
			seen[s], problems = true, append(problems, s.problems...)
			for _, f := range s.uses {
				queue = append(queue, c.declared[f])
			}
		}
	}
	return problems
}

func (c *checker) lineOf(pos token.Pos) sourceLine {
	position := c.Fset.Position(pos)
	return sourceLine{position.Filename, position.Line}
}

func isFunctionCode(signature *types.Signature) bool {
	for parameter := range signature.Params().Variables() {
		if pointer, ok := types.Unalias(parameter.Type()).(*types.Pointer); ok && isContext(pointer.Elem(), sdkPath) {
			return true
		}
	}
	return false
}

// isStepBody reports whether a function takes a context.Context, and node uses it as a value instead of calling it.
func isStepBody(signature *types.Signature, node ast.Node, stack []ast.Node) bool {
	if parameters := signature.Params(); parameters.Len() == 0 || !isContext(parameters.At(0).Type(), "context") {
		return false
	}
	for _, parent := range slices.Backward(stack) {
		switch parent := parent.(type) {
		case *ast.SelectorExpr, *ast.ParenExpr, *ast.IndexExpr, *ast.IndexListExpr:
			node = parent
		case *ast.CallExpr:
			return parent.Fun != node
		default:
			return true
		}
	}
	return true
}

// isContext reports whether t is the type Context of the package with this path.
func isContext(t types.Type, path string) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && named.Obj().Name() == "Context" && named.Obj().Pkg().Path() == path
}
