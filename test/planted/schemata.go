package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// bugVariable is the environment variable that selects a bug at run time. It has no PAWL_ prefix, so tests that
// remove Pawl's settings from the environment keep it.
const bugVariable = "PLANTED_BUG"

// selectorFile is added to each changed package. Its name sorts first, so its variable is initialized first.
const (
	selectorFile   = "0_planted.go"
	selectorSource = "package %s\n\nimport \"os\"\n\nvar plantedBug = os.Getenv(%q)\n"
)

// schemata combines many bugs in one source tree, so that it compiles only once (mutant schemata). Each changed function
// gets a copy with the bug, and calls that copy if the bug is selected. A nested block would not be equivalent to
// the copy, because ":=" in a block shadows parameters and named results.
type schemata struct {
	root  string
	files map[string]*sourceFile // by path relative to root
	bugs  map[string]bool        // the names of the included bugs
}

// sourceFile is a parsed Go file.
type sourceFile struct {
	text, pkg string
	functions []*ast.FuncDecl
	mutants   []mutant
}

// mutant is a copy of a function with one bug.
type mutant struct {
	original    *ast.FuncDecl
	guard       string // the statement that calls the copy
	declaration string
}

// combine returns the schemata of the bugs. It omits those that need a separate build, and those outside Go code.
func combine(root string, bugs []*bug) (*schemata, error) {
	s := &schemata{root: root, files: map[string]*sourceFile{}, bugs: map[string]bool{}}
	for _, b := range bugs {
		if b.sdk != nil {
			continue
		}
		if err := s.add(b); err != nil {
			return nil, fmt.Errorf("add the bug %s: %w", b.name, err)
		}
	}
	return s, nil
}

// add includes either all changes of a bug, or none.
func (s *schemata) add(b *bug) error {
	changed, err := b.change(s.root)
	if err != nil {
		return err
	}
	added := map[*sourceFile][]mutant{}
	for name, text := range changed {
		before, err := s.load(name)
		if err != nil {
			return err
		}
		after, err := parseSource(name, text)
		if err != nil {
			return err
		}
		if !slices.Equal(before.outsideBodies(), after.outsideBodies()) {
			return nil
		}
		for i, fn := range before.functions {
			body := after.source(after.functions[i].Body)
			if body == before.source(fn.Body) {
				continue
			}
			if !canForward(fn, body) {
				return nil
			}
			added[before] = append(added[before], before.mutate(fn, b.name, body))
		}
	}
	for file, mutants := range added {
		file.mutants = append(file.mutants, mutants...)
	}
	s.bugs[b.name] = true
	return nil
}

func (s *schemata) load(name string) (*sourceFile, error) {
	if file := s.files[name]; file != nil {
		return file, nil
	}
	text, err := os.ReadFile(filepath.Join(s.root, filepath.FromSlash(name)))
	if err != nil {
		return nil, err
	}
	s.files[name], err = parseSource(name, string(text))
	return s.files[name], err
}

// sources returns the changed and added files by path. The original code keeps its line numbers.
func (s *schemata) sources() map[string]string {
	sources := map[string]string{}
	for name, file := range s.files {
		text := file.text
		for _, fn := range slices.Backward(file.functions) {
			start := offset(fn.Body.Lbrace) + 1
			for _, m := range file.mutants {
				if m.original == fn {
					text = text[:start] + m.guard + text[start:] + m.declaration
				}
			}
		}
		sources[name] = text
		sources[path.Join(path.Dir(name), selectorFile)] = fmt.Sprintf(selectorSource, file.pkg, bugVariable)
	}
	return sources
}

func parseSource(name, text string) (*sourceFile, error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	f := &sourceFile{text: text, pkg: parsed.Name.Name}
	for _, d := range parsed.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil {
			f.functions = append(f.functions, fn)
		}
	}
	return f, nil
}

// offset converts a position to a byte offset. Each file has its own file set, whose positions start at 1.
func offset(p token.Pos) int { return int(p) - 1 }

func (f *sourceFile) source(n ast.Node) string { return f.text[offset(n.Pos()):offset(n.End())] }

// outsideBodies returns the text before, between and after the function bodies.
func (f *sourceFile) outsideBodies() (parts []string) {
	start := 0
	for _, fn := range f.functions {
		parts = append(parts, f.text[start:offset(fn.Body.Pos())])
		start = offset(fn.Body.End())
	}
	return append(parts, f.text[start:])
}

// canForward reports whether fn can forward its calls to a copy with this body. The copy must not depend on its depth in
// the call stack, and a method needs a named receiver.
func canForward(fn *ast.FuncDecl, body string) bool {
	return (fn.Recv == nil || len(fieldNames(fn.Recv.List...)) == 1) &&
		!strings.Contains(body, "recover()") && !strings.Contains(body, "runtime.Caller")
}

// mutate returns a copy of fn with another body. The copy omits unnamed parameters, which fn cannot pass to it.
func (f *sourceFile) mutate(fn *ast.FuncDecl, bugName, body string) mutant {
	name := "planted_" + strings.ReplaceAll(bugName, "-", "_") + "_" + fn.Name.Name
	header, callee := name, name
	if fn.Recv != nil {
		header, callee = f.source(fn.Recv)+" "+name, fieldNames(fn.Recv.List...)[0]+"."+name
	}
	if types := fn.Type.TypeParams; types != nil {
		header += f.source(types)
		callee += "[" + strings.Join(fieldNames(types.List...), ", ") + "]"
	}
	var parameters, arguments []string
	for _, field := range fn.Type.Params.List {
		for _, argument := range fieldNames(field) {
			parameters = append(parameters, argument+" "+f.source(field.Type))
			if _, variadic := field.Type.(*ast.Ellipsis); variadic {
				argument += "..."
			}
			arguments = append(arguments, argument)
		}
	}
	header += "(" + strings.Join(parameters, ", ") + ")"
	call := callee + "(" + strings.Join(arguments, ", ") + ")"
	statement := call + "; return"
	if fn.Type.Results != nil {
		header += " " + f.source(fn.Type.Results)
		statement = "return " + call
	}
	return mutant{
		original: fn,
		guard:    fmt.Sprintf(" if plantedBug == %q { %s };", bugName, statement),
		// The line directive puts the name of the bug in compiler errors.
		declaration: fmt.Sprintf("\n//line %s.txt:1\nfunc %s %s\n", bugName, header, body),
	}
}

// fieldNames returns the names that the fields declare, except for the blank identifier.
func fieldNames(fields ...*ast.Field) (names []string) {
	for _, field := range fields {
		for _, n := range field.Names {
			if n.Name != "_" {
				names = append(names, n.Name)
			}
		}
	}
	return names
}
