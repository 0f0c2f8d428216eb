package transport

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
)

// gateDeps are the fields of Deps that only the gate may use.
var gateDeps = []string{"Proposer", "ProposalSteps", "Views", "Parking"}

// inspectSources visits the syntax of the files that match a pattern, except for tests.
func inspectSources(t *testing.T, pattern string, visit func(path string, at gotoken.Position, n ast.Node)) {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	files := gotoken.NewFileSet()
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			visit(filepath.ToSlash(path), files.Position(n.Pos()), n)
		}
	}
}

// TestOnlyTheGateReachesTheCluster keeps handlers from bypassing authorisation in the ways that the compiler allows.
func TestOnlyTheGateReachesTheCluster(t *testing.T) {
	// This package receives Deps, so it could use the fields instead of passing them to the gate.
	inspectSources(t, "*.go", func(path string, at gotoken.Position, n ast.Node) {
		if x, ok := n.(*ast.SelectorExpr); ok && slices.Contains(gateDeps, x.Sel.Name) && types.ExprString(x.X) != "gate" && path != "deps.go" {
			t.Errorf("%s uses %s; go through the gate", at, x.Sel.Name)
		}
	})
	for _, name := range gateDeps {
		if _, ok := reflect.TypeFor[node.Deps]().FieldByName(name); ok {
			t.Errorf("node.Deps has the field %s; go through the gate", name)
		}
	}
	for field := range reflect.TypeFor[gate.Gate]().Fields() {
		if field.IsExported() {
			t.Errorf("gate.Gate exports the field %s; add a method that checks the caller", field.Name)
		}
	}
	// Any package can build an fsm.Command, and Gate.Propose would accept it without a stamp.
	for _, pattern := range []string{"*.go", "internal/*/*.go", "conductor/*.go", "oidc/*.go"} {
		inspectSources(t, pattern, func(path string, at gotoken.Position, n ast.Node) {
			if literal, ok := n.(*ast.CompositeLit); ok && path != "internal/gate/proposal.go" {
				if name, ok := literal.Type.(*ast.SelectorExpr); ok && name.Sel.Name == "Command" {
					t.Errorf("%s builds a command; use a gate.Proposal", at)
				}
			}
		})
	}
}

// A field that buildNode omits would silently be nil, which disables an optional feature or a check.
func TestGateAndNodeReceiveAllTheirDependencies(t *testing.T) {
	set := map[string]int{}
	inspectSources(t, "deps.go", func(_ string, _ gotoken.Position, n ast.Node) {
		if literal, ok := n.(*ast.CompositeLit); ok && literal.Type != nil {
			set[types.ExprString(literal.Type)] = len(literal.Elts)
		}
	})
	for _, deps := range []reflect.Type{reflect.TypeFor[gate.Config](), reflect.TypeFor[node.Deps]()} {
		if got, want := set[deps.String()], deps.NumField(); got != want {
			t.Errorf("buildNode sets %d fields of %s, want %d", got, deps, want)
		}
	}
}
