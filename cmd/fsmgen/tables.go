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

const tablesDirectory = "fsm"

// readMethods are the methods of each table. In a signature, K and V stand for the types of the key and the value.
var readMethods = []struct {
	name, signature, arguments string
	// recordsFunction is the function of package store that implements the method for Records, if there is one. For Rows,
	// package table has a function with the name of the method.
	recordsFunction string
	comment         string
}{
	{"Len", "() int", "", "CountRecords", "returns the number of rows."},
	{"Get", "(k {K}) ({V}, bool)", ", k", "GetRecord", "returns the value of a key, and whether there is one."},
	{"Has", "(k {K}) bool", ", k", "HasRecord", "reports whether a key exists."},
	{"Rank", "(k {K}) int", ", k", "RankOfRecord", "returns the number of keys before k."},
	{"Min", "() ({K}, {V}, bool)", "", "MinRecord", "returns the first row, and whether there is one."},
	{"Max", "() ({K}, {V}, bool)", "", "MaxRecord", "returns the last row, and whether there is one."},
	{"All", "() iter.Seq2[{K}, {V}]", "", "AllRecords", "yields all rows in ascending order. The loop must not change the table."},
	{"From", "(k {K}) iter.Seq2[{K}, {V}]", ", k", "RecordsFrom", "is like All, but starts at k."},
	{"Backward", "() iter.Seq2[{K}, {V}]", "", "", "is like All, in descending order."},
	{"Before", "(k {K}) iter.Seq2[{K}, {V}]", ", k", "RecordsBefore", "is like All for the keys before k, in descending order."},
}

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
	keyAndValue := strings.NewReplacer("{K}", types.ExprString(arguments[0]), "{V}", types.ExprString(arguments[len(arguments)-1]))
	for _, m := range readMethods {
		call := "table." + m.name + "(&t.Tree"
		if generic == "store.Records" {
			if m.recordsFunction == "" {
				continue
			}
			call = "store." + m.recordsFunction + "(t.Records"
		}
		fmt.Fprintf(b, "\n// %s %s\nfunc (t *%s) %s%s { return %s%s) }\n", m.name, m.comment, spec.Name, m.name, keyAndValue.Replace(m.signature), call, m.arguments)
	}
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
