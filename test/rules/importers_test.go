package rules_test

import (
	"bytes"
	"fmt"
	"go/types"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// The test compiles a package that uses every exported type and function of fsm, except for State and New.
func TestImportersDoNotCompileTheTables(t *testing.T) {
	seed.SkipIfShort(t)
	scope := checkedMachine(t).packages["fsm"].Scope()
	imports, code, seen := map[string]bool{}, []string{}, map[types.Type]bool{}
	qualify := func(p *types.Package) string {
		if strings.HasPrefix(p.Path(), module+"fsm/internal/") { // Other packages can name such a type only by its alias.
			return "fsm"
		}
		imports[fmt.Sprintf("import %q", p.Path())] = true
		return p.Name()
	}
	for _, declared := range scope.Names() {
		o := scope.Lookup(declared)
		if !o.Exported() || o.Name() == "State" || o.Name() == "New" {
			continue
		}
		name := qualify(o.Pkg()) + "." + o.Name()
		checkHidesState(t, o.Type(), name, seen)
		switch o := o.(type) {
		case *types.Func:
			code = append(code, caller(len(code), "", name, o, qualify))
		case *types.TypeName:
			for m := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
				if f := m.Obj().(*types.Func); f.Exported() {
					code = append(code, caller(len(code), "r *"+name+", ", "r."+f.Name(), f, qualify))
				}
			}
		}
	}
	code = slices.DeleteFunc(code, func(function string) bool { return needsInternalType(function, scope) })
	if t.Failed() {
		return
	}
	source := filepath.Join(t.TempDir(), "probe.go")
	text := strings.Join(slices.Concat([]string{"package probe"}, slices.Sorted(maps.Keys(imports)), code), "\n")
	if err := os.WriteFile(source, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "go", "build", "-gcflags=-m", "-o", source+".a", source).CombinedOutput()
	object, _ := os.ReadFile(source + ".a")
	if err != nil || len(object) == 0 {
		t.Fatalf("%v\n%s", err, out)
	}
	if bytes.Contains(object, []byte("fsm/table.")) {
		lines := slices.DeleteFunc(strings.Split(string(out), "\n"), func(line string) bool { return !strings.Contains(line, "inlining call to ") })
		t.Errorf("the importer contains the tables; add //go:noinline to the exported function that uses a State:\n%s", strings.Join(lines, "\n"))
	}
}

// needsInternalType reports whether the source of a function mentions a type for which package fsm has no alias.
func needsInternalType(function string, scope *types.Scope) bool {
	return slices.ContainsFunc(regexp.MustCompile(`\bfsm\.(\w+)`).FindAllStringSubmatch(function, -1), func(match []string) bool {
		return scope.Lookup(match[1]) == nil
	})
}

// caller returns the source of a function that calls f, or nothing if f is generic.
func caller(number int, parameters, name string, f *types.Func, qualify types.Qualifier) string {
	if f.Signature().TypeParams().Len() > 0 {
		return ""
	}
	var arguments []string
	for p := range f.Signature().Params().Variables() {
		argument := fmt.Sprint("a", len(arguments))
		parameters += argument + " " + types.TypeString(p.Type(), qualify) + ", "
		arguments = append(arguments, argument)
	}
	if f.Signature().Variadic() {
		arguments[len(arguments)-1] += "..."
	}
	return fmt.Sprintf("func F%d(%s) { %s(%s) }", number, parameters, name, strings.Join(arguments, ", "))
}

// checkHidesState reports each path of fields, methods and parameters that leads from a type to State.
func checkHidesState(t *testing.T, from types.Type, path string, seen map[types.Type]bool) {
	if from.String() == module+"fsm/internal/state.State" {
		t.Errorf("%s is a State; hide it in a field of type any, or use a function instead of a method", path)
		return
	}
	if seen[from] {
		return
	}
	seen[from] = true
	var members []types.Object
	if named, ok := types.Unalias(from).(*types.Named); ok {
		for m := range named.Methods() {
			members = append(members, m)
		}
	}
	var variables []*types.Var
	switch x := from.Underlying().(type) {
	case interface{ Elem() types.Type }:
		variables = append(variables, types.NewVar(0, nil, "", x.Elem()))
	case *types.Struct:
		variables = slices.Collect(x.Fields())
	case *types.Signature:
		variables = slices.AppendSeq(slices.Collect(x.Params().Variables()), x.Results().Variables())
	case *types.Interface:
		for m := range x.Methods() {
			members = append(members, m)
		}
	}
	for _, v := range variables {
		members = append(members, v)
	}
	for _, m := range members {
		checkHidesState(t, m.Type(), strings.TrimSuffix(path+"."+m.Name(), "."), seen)
	}
}
