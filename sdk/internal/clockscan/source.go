// Package clockscan finds reads of the system clock in the source of durable functions, because Go cannot intercept
// them at run time. pawl.Check and package sdktest use it. A worker does not, so the linker omits the parser.
//
// The scan follows calls within the function's module, without type checking. It reports nothing if the source is
// missing, and skips a call whose target it cannot determine.
package clockscan

import (
	"go/ast"
	"go/parser"
	"go/token"
	"iter"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
)

// Advice describes the effect of a Read and its remedy.
const Advice = "a replay gets another time; use pawl.Now, or read the clock in a step"

// maxReads limits the reads that one call of Scan returns.
const maxReads = 100

// maxDirectories limits the directories that one call of Scan parses, so that a large module does not delay its tests.
const maxDirectories = 200

// sdkPath is the import path of the SDK. The scan does not enter it, even from a function in the same module.
const sdkPath = "github.com/pawlhq/pawl/sdk"

// Function identifies the body of a durable function or of an entity's method.
type Function struct {
	Name string
	// Entry is the program counter of the body.
	Entry uintptr
	// Location is the FILE:LINE of the declaration.
	Location string
}

// Read is a line of function code that uses time.Now, time.Since or time.Until, except as an argument of a logging call.
type Read struct {
	// Function is the name of the first function that reaches the line.
	Function string
	// Location has the form FILE:LINE.
	Location string
}

// Scan returns each line once, and at most 100 lines. It is safe for concurrent use.
func Scan(functions []Function) []Read {
	var reads []Read
	p, seen := newProgram(), map[string]bool{}
	for _, f := range functions {
		body := p.findBody(f)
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

// program indexes the declarations of the packages that the scan has reached.
//
// A declaration has the key PACKAGE.NAME, or PACKAGE.TYPE.NAME for a method. PACKAGE is DIRECTORY:NAME for a parsed
// package, and the import path for any other.
type program struct {
	positions *token.FileSet
	parsed    map[string]bool // by directory
	files     map[string]*sourceFile
	// With build constraints, a function can have several declarations.
	functions map[string][]*ast.FuncDecl
	variables map[string]*variable
	types     map[string]ast.Expr
}

type sourceFile struct {
	*ast.File
	packageKey string
	module     module
}

// module is the import path and the root directory of a Go module. Both are empty if there is no go.mod.
type module struct{ path, root string }

// variable is the declared type and the initial value of a variable. Either may be nil.
type variable struct{ typ, value ast.Expr }

func newProgram() *program {
	return &program{
		positions: token.NewFileSet(), parsed: map[string]bool{}, files: map[string]*sourceFile{},
		functions: map[string][]*ast.FuncDecl{}, variables: map[string]*variable{}, types: map[string]ast.Expr{},
	}
}

// findBody returns an *ast.FuncDecl, an *ast.FuncLit or nil.
func (p *program) findBody(f Function) ast.Node {
	compiled := runtime.FuncForPC(f.Entry)
	if compiled == nil {
		return nil
	}
	filename, line := compiled.FileLine(f.Entry)
	symbol, isMethodValue := strings.CutSuffix(compiled.Name(), "-fm")
	if isMethodValue { // The compiler generates a wrapper that has no source.
		filename = f.Location[:max(strings.LastIndex(f.Location, ":"), 0)]
	}
	filename = localPath(filename)
	p.parse(filepath.Dir(filename))
	file := p.files[filename]
	if file == nil {
		return nil
	}
	if !isMethodValue {
		return p.bodyAt(file.File, line)
	}
	symbol = strings.NewReplacer("(*", "", ")", "", "[...]", "").Replace(symbol[strings.LastIndex(symbol, "/")+1:])
	if name, ok := strings.CutPrefix(symbol, file.Name.Name+"."); ok {
		return p.function(file.packageKey+"."+name, nil)
	}
	return nil
}

// localPath undoes -trimpath for a file of a module that contains the working directory.
func localPath(file string) string {
	directory, err := os.Getwd()
	if err != nil || filepath.IsAbs(file) {
		return filepath.Clean(file)
	}
	for m := range enclosingModules(directory) {
		if local, ok := m.locate(file); ok {
			return local
		}
	}
	return filepath.Clean(file)
}

// enclosingModules yields the modules that contain a directory, starting with the innermost.
func enclosingModules(directory string) iter.Seq[module] {
	return func(yield func(module) bool) {
		for root := directory; ; root = filepath.Dir(root) {
			manifest, _ := os.ReadFile(filepath.Join(root, "go.mod")) // Most directories have none.
			for line := range strings.Lines(string(manifest)) {
				words := strings.Fields(line)
				if len(words) >= 2 && words[0] == "module" && !yield(module{path: strings.Trim(words[1], `"`), root: root}) {
					return
				}
			}
			if root == filepath.Dir(root) {
				return
			}
		}
	}
}

// locate converts an import path to a local path. It returns false if the import path is outside the module.
func (m module) locate(importPath string) (string, bool) {
	rest, ok := strings.CutPrefix(importPath+"/", m.path+"/")
	return filepath.Join(m.root, rest), ok
}

// parse indexes the Go files of a directory, unless it has done so before.
func (p *program) parse(directory string) {
	if p.parsed[directory] || len(p.parsed) >= maxDirectories {
		return
	}
	p.parsed[directory] = true
	var innermost module
	for innermost = range enclosingModules(directory) {
		break
	}
	entries, _ := os.ReadDir(directory) // After an error, the package has no files.
	for _, entry := range entries {
		filename := filepath.Join(directory, entry.Name())
		if !strings.HasSuffix(filename, ".go") {
			continue
		}
		if parsed, err := parser.ParseFile(p.positions, filename, nil, parser.SkipObjectResolution); err == nil {
			p.files[filename] = &sourceFile{File: parsed, packageKey: directory + ":" + parsed.Name.Name, module: innermost}
			p.index(parsed)
		}
	}
}

func (p *program) index(file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			key := p.keyOf(node.Name)
			if node.Recv != nil && len(node.Recv.List) == 1 {
				key = p.keyOf(node.Recv.List[0].Type) + "." + node.Name.Name
			}
			p.functions[key] = append(p.functions[key], node)
		case *ast.TypeSpec:
			p.types[p.keyOf(node.Name)] = node.Type
		case *ast.ValueSpec:
			for i, name := range node.Names {
				p.variables[p.keyOf(name)] = &variable{typ: node.Type, value: valueAt(node.Values, i, len(node.Names))}
			}
		case *ast.File, *ast.GenDecl:
			return true
		}
		return false
	})
}

// bodyAt returns the function with a *pawl.Context that starts last at or before the line, and contains it.
func (p *program) bodyAt(file *ast.File, line int) (body ast.Node) {
	bodyLine := 0
	ast.Inspect(file, func(node ast.Node) bool {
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
func (p *program) importedAs(node ast.Node, name string) string {
	for _, spec := range p.fileOf(node).Imports {
		importPath := strings.Trim(spec.Path.Value, "\"`")
		local := path.Base(importPath)
		if spec.Name != nil {
			local = spec.Name.Name
		}
		if local == name && (name != "." || importPath == "time") {
			return importPath
		}
	}
	return ""
}

func (p *program) fileOf(node ast.Node) *sourceFile {
	return p.files[p.positions.File(node.Pos()).Name()]
}

// function returns the only declaration that has a key, or else the fallback.
func (p *program) function(key string, fallback ast.Node) ast.Node {
	if declarations := p.functions[key]; len(declarations) == 1 {
		return declarations[0]
	}
	return fallback
}

// valueAt returns the value of the i-th of n variables. For a call with several results, it knows only the first.
func valueAt(values []ast.Expr, i, n int) ast.Expr {
	if len(values) == n || (i == 0 && len(values) == 1) {
		return values[i]
	}
	return nil
}

// keyOf returns the key of a top-level name, without its pointer and its type arguments, or "". If the name belongs to
// another package of the module, keyOf parses that package.
func (p *program) keyOf(e ast.Expr) string {
	switch e := withoutTypeArguments(e).(type) {
	case *ast.StarExpr:
		return p.keyOf(e.X)
	case *ast.Ident:
		return p.fileOf(e).packageKey + "." + e.Name
	case *ast.SelectorExpr:
		if name, ok := e.X.(*ast.Ident); ok {
			return p.importPackage(p.fileOf(e).module, p.importedAs(e, name.Name)) + "." + e.Sel.Name
		}
	}
	return ""
}

// importPackage parses a package if it belongs to the module, and returns its key. It assumes that a package has the
// name of its directory.
func (p *program) importPackage(m module, importPath string) string {
	directory, ok := m.locate(importPath)
	if !ok || importPath == "" || strings.HasPrefix(importPath+"/", sdkPath+"/") {
		return importPath
	}
	p.parse(directory)
	return directory + ":" + path.Base(importPath)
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
