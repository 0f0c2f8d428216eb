package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	fsmImportPath = "github.com/pawlhq/pawl/fsm"
	// exportsFile lists the names that package fsm forwards.
	exportsFile = "fsm/exports.txt"
)

// aliases returns the declarations through which package fsm forwards the names in exportsFile.
func aliases(root string) (string, error) {
	list, err := os.ReadFile(filepath.Join(root, exportsFile))
	if err != nil {
		return "", err
	}
	w := aliasWriter{imports: map[string]bool{}}
	var from *sourcePackage
	for line := range strings.Lines(string(list)) {
		line = strings.TrimSpace(line)
		switch dir, isHeading := strings.CutSuffix(line, ":"); {
		case line == "" || line[0] == '#':
		case isHeading:
			if from, err = parsePackage(root, dir); err != nil {
				return "", err
			}
			w.imports[path.Join(fsmImportPath, dir)] = true
		case from == nil:
			return "", fmt.Errorf("%s: %s must follow the directory of its package, such as \"command:\"", exportsFile, line)
		default:
			if err := w.forward(from, line); err != nil {
				return "", fmt.Errorf("%s: %w", exportsFile, err)
			}
		}
	}
	return "package fsm\n\n" + w.importDeclaration() + w.body.String(), nil
}

// sourcePackage is a subpackage of fsm.
type sourcePackage struct {
	name         string
	declarations map[string]declaration
}

// declaration is a package-level name.
type declaration struct {
	keyword  token.Token
	function *ast.FuncDecl // nil unless the keyword is FUNC
	file     *ast.File
}

func parsePackage(root, dir string) (*sourcePackage, error) {
	names, err := filepath.Glob(filepath.Join(root, "fsm", dir, "*.go"))
	if err != nil {
		return nil, err
	}
	p := &sourcePackage{name: path.Base(dir), declarations: map[string]declaration{}}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			p.add(file, d)
		}
	}
	return p, nil
}

func (p *sourcePackage) add(file *ast.File, d ast.Decl) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Recv == nil {
			p.declarations[d.Name.Name] = declaration{token.FUNC, d, file}
		}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				p.declarations[spec.Name.Name] = declaration{keyword: d.Tok}
			case *ast.ValueSpec:
				for _, name := range spec.Names {
					p.declarations[name.Name] = declaration{keyword: d.Tok}
				}
			}
		}
	}
}

// aliasWriter collects the declarations of the generated file, and the packages that they need.
type aliasWriter struct {
	imports map[string]bool
	body    strings.Builder
}

func (w *aliasWriter) forward(from *sourcePackage, name string) error {
	d, ok := from.declarations[name]
	if !ok || !token.IsExported(name) {
		return fmt.Errorf("package %s does not export %s", from.name, name)
	}
	target := from.name + "." + name
	fmt.Fprintf(&w.body, "\n// %s is [%s].\n", name, target)
	if d.keyword != token.FUNC {
		fmt.Fprintf(&w.body, "%s %s = %s\n", d.keyword, name, target)
		return nil
	}
	if callsRecover(d.function) {
		return fmt.Errorf("%s calls recover, which has no effect behind a forwarder; write the function in package fsm by hand", target)
	}
	arguments, ok := argumentsOf(d.function.Type, from.name)
	if !ok {
		return fmt.Errorf("%s must name each of its parameters, and must not be generic", target)
	}
	call := target + "(" + arguments + ")"
	if d.function.Type.Results != nil {
		call = "return " + call
	}
	w.qualify(from, d)
	fmt.Fprintf(&w.body, "func %s%s { %s }\n", name, strings.TrimPrefix(types.ExprString(d.function.Type), "func"), call)
	return nil
}

// callsRecover reports whether a function calls recover outside its function literals.
func callsRecover(f *ast.FuncDecl) (found bool) {
	ast.Inspect(f, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok && id.Name == "recover" {
			found = true
		}
		_, isLiteral := n.(*ast.FuncLit)
		return !isLiteral
	})
	return found
}

// argumentsOf returns the argument list that passes on the parameters of a function. It renames a parameter that
// would hide the function's package.
func argumentsOf(f *ast.FuncType, packageName string) (string, bool) {
	var arguments []string
	for _, parameter := range f.Params.List {
		if len(parameter.Names) == 0 {
			return "", false
		}
		for _, name := range parameter.Names {
			if name.Name == packageName {
				name.Name += "Name"
			}
			arguments = append(arguments, name.Name)
		}
		if _, variadic := parameter.Type.(*ast.Ellipsis); variadic {
			arguments[len(arguments)-1] += "..."
		}
	}
	return strings.Join(arguments, ", "), f.TypeParams == nil && !slices.Contains(arguments, "_")
}

// qualify rewrites the signature of a function for use in package fsm, and imports the packages that it mentions.
func (w *aliasWriter) qualify(from *sourcePackage, d declaration) {
	ast.Inspect(d.function.Type, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			for _, spec := range d.file.Imports {
				if imported, _ := strconv.Unquote(spec.Path.Value); path.Base(imported) == types.ExprString(n.X) {
					w.imports[imported] = true
				}
			}
			return false
		case *ast.Ident:
			if n.IsExported() {
				n.Name = from.name + "." + n.Name
			}
		}
		return true
	})
}

func (w *aliasWriter) importDeclaration() string {
	var standard, own string
	for _, imported := range slices.Sorted(maps.Keys(w.imports)) {
		if strings.HasPrefix(imported, fsmImportPath) {
			own += strconv.Quote(imported) + "\n"
		} else {
			standard += strconv.Quote(imported) + "\n"
		}
	}
	return "import (\n" + standard + "\n" + own + ")\n"
}
