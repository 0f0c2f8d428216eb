// Package clockscan finds reads of the system clock in the source of durable functions, because Go cannot intercept
// them at run time. pawl.Check and package sdktest use it. A worker does not, so the linker omits the parser.
//
// The scan follows calls within the function's package, without type checking. It reports nothing if the source is
// missing, and skips a call whose target it cannot determine.
package clockscan

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// Advice describes the effect of a Read and its remedy.
const Advice = "a replay gets another time; use pawl.Now, or read the clock in a step"

// maxReads limits the reads that one call of Scan returns.
const maxReads = 100

// Function identifies the body of a durable function or of an entity's method.
type Function struct {
	Name string
	// Entry is the program counter of the body.
	Entry uintptr
	// Location is the FILE:LINE of the declaration.
	Location string
}

// Read is a line of function code that uses time.Now, time.Since or time.Until.
type Read struct {
	// Function is the name of the first function that reaches the line.
	Function string
	// Location has the form FILE:LINE.
	Location string
}

// Scan returns each line once, and at most 100 lines. It is safe for concurrent use.
func Scan(functions []Function) []Read {
	var reads []Read
	packages, seen := map[string]*sourcePackage{}, map[string]bool{}
	for _, f := range functions {
		p, body := findBody(packages, f)
		if body == nil {
			continue
		}
		for _, location := range p.clockReads(body) {
			if !seen[location] && len(reads) < maxReads {
				seen[location], reads = true, append(reads, Read{Function: f.Name, Location: location})
			}
		}
	}
	return reads
}

// findBody returns an *ast.FuncDecl, an *ast.FuncLit or nil. packages caches the package of each file.
func findBody(packages map[string]*sourcePackage, f Function) (*sourcePackage, ast.Node) {
	compiled := runtime.FuncForPC(f.Entry)
	if compiled == nil {
		return nil, nil
	}
	file, line := compiled.FileLine(f.Entry)
	symbol, isMethodValue := strings.CutSuffix(compiled.Name(), "-fm")
	if isMethodValue { // The compiler generates a wrapper that has no source.
		file = f.Location[:max(strings.LastIndex(f.Location, ":"), 0)]
	}
	file = localPath(file)
	if _, ok := packages[file]; !ok {
		loadPackage(packages, file)
	}
	p := packages[file]
	if p == nil {
		return nil, nil
	}
	if !isMethodValue {
		return p, p.bodyAt(file, line)
	}
	symbol = strings.NewReplacer("(*", "", ")", "", "[...]", "").Replace(symbol[strings.LastIndex(symbol, "/")+1:])
	if name, ok := strings.CutPrefix(symbol, p.name+"."); ok && len(p.functions[name]) == 1 {
		return p, p.functions[name][0]
	}
	return nil, nil
}

// localPath undoes -trimpath for a file of the module that contains the working directory.
func localPath(file string) string {
	directory, err := os.Getwd()
	if err != nil || filepath.IsAbs(file) {
		return filepath.Clean(file)
	}
	for ; ; directory = filepath.Dir(directory) {
		manifest, _ := os.ReadFile(filepath.Join(directory, "go.mod")) // Most directories have none.
		for line := range strings.Lines(string(manifest)) {
			if words := strings.Fields(line); len(words) >= 2 && words[0] == "module" {
				if rest, ok := strings.CutPrefix(file, strings.Trim(words[1], `"`)+"/"); ok {
					return filepath.Join(directory, rest)
				}
			}
		}
		if directory == filepath.Dir(directory) {
			return filepath.Clean(file)
		}
	}
}

// sourcePackage indexes the declarations of one package.
type sourcePackage struct {
	name      string
	positions *token.FileSet
	files     map[string]*ast.File
	// functions has the keys NAME and TYPE.NAME. With build constraints, a name can have several declarations.
	functions map[string][]*ast.FuncDecl
	variables map[string]*variable
	types     map[string]ast.Expr
}

// variable is the declared type and the initial value of a variable. Either may be nil.
type variable struct{ typ, value ast.Expr }

// loadPackage parses the package of a file, and adds it to packages for each of its files.
func loadPackage(packages map[string]*sourcePackage, file string) {
	packages[file] = nil
	positions := token.NewFileSet()
	clause, err := parser.ParseFile(positions, file, nil, parser.PackageClauseOnly)
	if err != nil {
		return
	}
	p := &sourcePackage{
		name: clause.Name.Name, positions: positions, files: map[string]*ast.File{},
		functions: map[string][]*ast.FuncDecl{}, variables: map[string]*variable{}, types: map[string]ast.Expr{},
	}
	entries, _ := os.ReadDir(filepath.Dir(file)) // After an error, the package has no files.
	for _, entry := range entries {
		path := filepath.Join(filepath.Dir(file), entry.Name())
		if !strings.HasSuffix(path, ".go") {
			continue
		}
		if parsed, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution); err == nil && parsed.Name.Name == p.name {
			packages[path], p.files[path] = p, parsed
			p.index(parsed)
		}
	}
}

func (p *sourcePackage) index(file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			name := node.Name.Name
			if node.Recv != nil && len(node.Recv.List) == 1 {
				name = typeName(node.Recv.List[0].Type) + "." + name
			}
			p.functions[name] = append(p.functions[name], node)
		case *ast.TypeSpec:
			p.types[node.Name.Name] = node.Type
		case *ast.ValueSpec:
			for i, name := range node.Names {
				p.variables[name.Name] = &variable{typ: node.Type, value: valueAt(node.Values, i, len(node.Names))}
			}
		case *ast.File, *ast.GenDecl:
			return true
		}
		return false
	})
}

// bodyAt returns the function with a *pawl.Context that starts last at or before the line, and contains it.
func (p *sourcePackage) bodyAt(file string, line int) (body ast.Node) {
	bodyLine := 0
	ast.Inspect(p.files[file], func(node ast.Node) bool {
		if node == nil || p.positions.Position(node.End()).Line < line {
			return false
		}
		if start := p.positions.Position(node.Pos()).Line; start <= line && start > bodyLine && isFunctionCode(node) {
			body, bodyLine = node, start
		}
		return true
	})
	return body
}

// importedAs returns the path of the package that has a name in the file of a node, or "". The name "." matches only
// a dot import of package time.
func (p *sourcePackage) importedAs(node ast.Node, name string) string {
	for _, spec := range p.files[p.positions.File(node.Pos()).Name()].Imports {
		path := strings.Trim(spec.Path.Value, "\"`")
		local := path[strings.LastIndex(path, "/")+1:]
		if spec.Name != nil {
			local = spec.Name.Name
		}
		if local == name && (name != "." || path == "time") {
			return path
		}
	}
	return ""
}

// valueAt returns the value of the i-th of n variables. For a call with several results, it knows only the first.
func valueAt(values []ast.Expr, i, n int) ast.Expr {
	if len(values) == n || (i == 0 && len(values) == 1) {
		return values[i]
	}
	return nil
}

// typeName returns the name of a type of this package, without its pointer and its type arguments, or "".
func typeName(typ ast.Expr) string {
	switch typ := withoutTypeArguments(typ).(type) {
	case *ast.StarExpr:
		return typeName(typ.X)
	case *ast.Ident:
		return typ.Name
	}
	return ""
}

func withoutTypeArguments(e ast.Expr) ast.Expr {
	switch e := ast.Unparen(e).(type) {
	case *ast.IndexExpr:
		return e.X
	case *ast.IndexListExpr:
		return e.X
	default:
		return e
	}
}

// isFunctionCode reports whether a node is a function whose first parameter is a *pawl.Context.
func isFunctionCode(node ast.Node) bool {
	pointer, ok := firstParameter(node).(*ast.StarExpr)
	return ok && isContext(pointer.X)
}

// isContext reports whether a type has the name Context, with any package name.
func isContext(typ ast.Expr) bool {
	if qualified, ok := typ.(*ast.SelectorExpr); ok {
		typ = qualified.Sel
	}
	name, ok := typ.(*ast.Ident)
	return ok && name.Name == "Context"
}

// firstParameter returns the type of a function's first parameter, or nil.
func firstParameter(node ast.Node) ast.Expr {
	var signature *ast.FuncType
	switch node := node.(type) {
	case *ast.FuncDecl:
		signature = node.Type
	case *ast.FuncLit:
		signature = node.Type
	}
	if signature == nil || len(signature.Params.List) == 0 {
		return nil
	}
	return signature.Params.List[0].Type
}
