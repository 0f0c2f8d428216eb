package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
)

const tablesDirectory = "fsm/internal/state"

// lookups are the methods of a table that return one result. {K} and {V} stand for the types of the key and the value.
var lookups = []struct {
	name, signature, arguments string
	// recordsFunction implements the method for Records. For Rows, package table has a function with the method's name.
	recordsFunction string
	comment         string
}{
	{"Len", "() int", "", "CountRecords", "returns the number of rows."},
	{"Get", "(k {K}) ({V}, bool)", ", k", "GetRecord", "returns the value of a key, and whether there is one."},
	{"Has", "(k {K}) bool", ", k", "HasRecord", "reports whether a key exists."},
	{"Rank", "(k {K}) int", ", k", "RankOfRecord", "returns the number of keys before k."},
	{"Min", "() ({K}, {V}, bool)", "", "MinRecord", "returns the first row, and whether there is one."},
	{"Max", "() ({K}, {V}, bool)", "", "MaxRecord", "returns the last row, and whether there is one."},
}

// iterators are the methods of a table that yield rows. Each has a table.Range with its name.
var iterators = []struct{ name, parameter, key, comment string }{
	{"All", "", "*new({K})", "yields all rows in ascending order. The loop must not change the table."},
	{"From", "k {K}", "k", "is like All, but starts at k."},
	{"Backward", "", "*new({K})", "is like All, in descending order."},
	{"Before", "k {K}", "k", "is like All for the keys before k, in descending order."},
}

// scanMethod is the method behind the iterators. If an iterator called a generic function directly, the compiler would
// not know in other packages that yield does not escape, and each loop would allocate.
const scanMethod = `
//go:noinline
func (t *{T}) scan(r table.Range, k {K}, yield func({K}, {V}) bool) { %s, r, k, yield) }
`

// tableMethods returns the methods of the types in table_types.go.
func tableMethods(root string) (string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, tablesDirectory, "table_types.go"), nil, 0)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "package %s\n\nimport (\n%q\n\n%q\n", file.Name.Name, "iter", "github.com/pawlhq/pawl/fsm/table")
	for _, spec := range file.Imports {
		fmt.Fprintln(&b, spec.Path.Value)
	}
	b.WriteString(")\n")
	for n := range ast.Preorder(file) {
		if spec, ok := n.(*ast.TypeSpec); ok {
			if err := writeMethods(&b, spec); err != nil {
				return "", err
			}
		}
	}
	return b.String(), nil
}

func writeMethods(b *strings.Builder, spec *ast.TypeSpec) error {
	generic, arguments := embeddedTable(spec)
	if generic != "store.Rows" && generic != "store.Records" {
		return fmt.Errorf("the type %s must be a struct whose only field embeds a *store.Rows or a *store.Records", spec.Name)
	}
	var methods strings.Builder
	for _, m := range lookups {
		call := "table." + m.name + "(&t.Tree"
		if generic == "store.Records" {
			call = "store." + m.recordsFunction + "(t.Records"
		}
		fmt.Fprintf(&methods, "\n// %s %s\nfunc (t *{T}) %[1]s%[3]s { return %s%s) }\n", m.name, m.comment, m.signature, call, m.arguments)
	}
	for _, m := range iterators {
		fmt.Fprintf(&methods, "\n// %s %s\nfunc (t *{T}) %[1]s(%[3]s) iter.Seq2[{K}, {V}] {\n", m.name, m.comment, m.parameter)
		fmt.Fprintf(&methods, "return func(yield func({K}, {V}) bool) { t.scan(table.Range%s, %s, yield) }\n}\n", m.name, m.key)
	}
	if generic == "store.Records" {
		fmt.Fprintf(&methods, scanMethod, "store.ScanRecords(t.Records")
	} else {
		fmt.Fprintf(&methods, scanMethod, "table.Scan(&t.Tree")
	}
	key, value := types.ExprString(arguments[0]), types.ExprString(arguments[len(arguments)-1])
	b.WriteString(strings.NewReplacer("{T}", spec.Name.Name, "{K}", key, "{V}", value).Replace(methods.String()))
	return nil
}

// embeddedTable returns G and its type arguments for a type of the form struct{ *G[K, V] }, and otherwise "".
func embeddedTable(spec *ast.TypeSpec) (generic string, arguments []ast.Expr) {
	s, ok := spec.Type.(*ast.StructType)
	if !ok || len(s.Fields.List) != 1 || s.Fields.List[0].Names != nil {
		return "", nil
	}
	if pointer, ok := s.Fields.List[0].Type.(*ast.StarExpr); ok {
		if instance, ok := pointer.X.(*ast.IndexListExpr); ok {
			return types.ExprString(instance.X), instance.Indices
		}
	}
	return "", nil
}
