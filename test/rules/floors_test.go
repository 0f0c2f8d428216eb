package rules_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/pawlhq/pawl/"

// floor lists what a folder may import of this module besides its own children, and platform and syncx,
// which extend the standard library. A folder that is missing here may not exist.
var floors = withMachineLayers(map[string][]string{
	"proto":            nil,
	"proto/gen":        nil,
	"internal/keyring": {"internal/charset"},
	"fsm/access":       {"fsm/types"},
	"fsm/advice":       nil,
	"fsm/table":        nil,
	"fsm/expr":         nil,
	"fsm/types":        nil,
	"fsm/def":          {"fsm/expr"},
	"fsm/query":        nil,
	"fsm/store":        {"fsm/table"},
	"fsm/search":       {"fsm/def", "fsm/expr", "fsm/query", "fsm/store"},
	"cluster/disk":     nil,
	"meter":            nil,
	"internal/charset": nil,
	"internal/corpus":  nil,
	"internal/redact":  {"fsm/expr"},
	"internal/mcpmeta": {},
	"cluster/guard":    {"cluster/disk", "meter"},
	"cluster/datakey":  {"cluster/disk", "cluster/guard", "internal/keyring"},
	"cluster/wal":      {"cluster/datakey", "cluster/disk", "cluster/guard"},
	"cluster/stable":   {"cluster/disk", "cluster/guard"},
	"cluster/snap":     {"cluster/datakey", "cluster/disk", "cluster/guard"},
	"cluster/peer":     {"internal/connlimit", "internal/keyring", "cluster/disk", "cluster/guard", "fsm/types"},
	"cluster/gossip":   {"internal/keyring", "cluster/disk", "cluster/guard", "fsm/types"},
	"cluster/spill":    {"cluster/datakey", "cluster/disk", "cluster/guard", "fsm"},
	"cluster/history":  {"cluster/wire", "cluster/datakey", "cluster/disk", "cluster/guard", "fsm/types"},
	"cluster/archive":  {"internal/pipeline", "cluster/history", "fsm", "fsm/types", "meter"},
	"cluster":          {"cluster/datakey", "cluster/journal", "cluster/wire", "internal/keyring", "fsm/access", "cluster/archive", "cluster/clock", "cluster/memberplan", "cluster/raftadapter", "fsm", "meter", "cluster/disk", "cluster/guard", "cluster/wal", "cluster/stable", "cluster/snap", "cluster/peer", "cluster/gossip", "cluster/history", "cluster/spill"},
	"scheduler":        {"fsm", "fsm/access"},
	"internal/tracing": {"fsm", "meter"},
	"builtin/cron":     {"fsm/def"},
	"builtin/waker":    nil,
	"builtin/web":      {"internal/charset"},
	"builtin/broker":   {"fsm/def", "builtin/web"},
	"builtin":          {"internal/mcpmeta", "internal/pipeline", "internal/keyring", "fsm/access", "internal/redact", "fsm", "fsm/def", "fsm/expr", "meter", "builtin/cron", "builtin/web", "builtin/broker"},
	"transport":        {"fsm/advice", "internal/adviceproto", "transport/internal/wire", "transport/internal/gate", "transport/internal/node", "transport/internal/worker", "transport/internal/service", "fsm", "fsm/access", "fsm/def", "internal/connlimit", "internal/keyring", "internal/pipeline", "internal/recording", "meter", "proto/gen", "transport/conductor", "transport/document", "transport/mcpserver", "transport/oidc", "transport/rawjson"},

	"fsm/internal/effects": {"fsm/def", "fsm/types"},
	"fsm/internal/fields":  {"fsm/expr", "fsm/query"},

	"internal/adviceproto": {"fsm/advice", "proto/gen"},
	"internal/apistub":     {"proto/gen"},
	"internal/connlimit":   nil,
	"internal/pipeline":    {"fsm"},
	"internal/recording":   nil,
	"cluster/journal":      {"fsm"},
	"cluster/wire":         {"fsm/types"},
	"cluster/clock":        {"fsm"},
	"cluster/memberplan":   {"cluster/archive", "fsm"},
	"cluster/raftadapter":  {"cluster/guard", "cluster/peer", "fsm/types"},

	"transport/document":  {"internal/charset"},
	"transport/conductor": {"fsm/access", "internal/charset", "meter", "transport/document", "transport/trial", "fsm", "fsm/def", "fsm/expr"},
	"transport/trial":     {"fsm", "fsm/def"},
	"transport/oidc":      {"internal/keyring", "fsm/access"},

	"transport/internal/wire":    {"fsm/advice", "internal/adviceproto", "fsm", "fsm/access", "fsm/def", "fsm/expr", "internal/charset", "internal/connlimit", "internal/keyring", "proto/gen", "transport/document"},
	"transport/internal/gate":    {"fsm/advice", "internal/adviceproto", "transport/internal/wire", "fsm", "fsm/access", "fsm/def", "internal/keyring", "internal/pipeline", "meter", "proto/gen", "transport/conductor", "transport/mcpserver"},
	"transport/internal/node":    {"transport/internal/wire", "transport/internal/gate", "fsm", "fsm/access", "fsm/def", "fsm/expr", "internal/redact", "meter", "proto/gen", "transport/conductor", "transport/mcpserver", "transport/oidc", "transport/trial"},
	"transport/internal/worker":  {"transport/internal/wire", "transport/internal/gate", "transport/internal/node", "fsm", "fsm/def", "fsm/expr", "proto/gen"},
	"transport/internal/service": {"fsm/advice", "internal/adviceproto", "transport/internal/wire", "transport/internal/gate", "transport/internal/node", "transport/internal/worker", "fsm", "fsm/access", "fsm/def", "fsm/expr", "internal/charset", "internal/keyring", "internal/redact", "meter", "proto/gen", "transport/callresult", "transport/conductor", "transport/document", "transport/mcpserver", "transport/oidc", "transport/rawjson", "transport/recordingenc", "transport/trial"},

	"transport/rawjson":      {"fsm/expr"},
	"transport/callresult":   {"transport/rawjson", "fsm", "fsm/expr"},
	"transport/mcpserver":    {"internal/mcpmeta", "transport/callresult", "transport/rawjson", "fsm", "fsm/access", "fsm/def", "fsm/expr", "proto/gen"},
	"transport/recordingenc": {"transport/rawjson", "internal/recording", "fsm", "fsm/def", "proto/gen"},

	"jepsen/behaviour": {"fsm", "fsm/def", "fsm/expr", "builtin", "builtin/broker"},

	"backup":            {"internal/keyring", "cluster/datakey", "cluster/archive", "backup/store", "cluster", "cluster/disk", "cluster/history", "fsm", "fsm/access", "fsm/types", "meter"},
	"backup/store":      {"cluster/disk"},
	"cmd/quick":         nil,
	"cmd/dist":          nil,
	"internal/platform": nil,
	"internal/syncx":    nil,
	"internal/testlog":  nil,
	"internal/testwait": nil,

	"builtin/servertest": {"jepsen/seed"},
	"test/suites":        nil,
	"test/released":      nil,
	"test/rules":         nil,
	"deploy/monitoring":  nil,

	"docs":     nil,
	"web":      nil,
	"examples": {"sdk"},

	"sdk":             {"proto/gen"},
	"sdk/sdktest":     {"internal/keyring", "proto/gen", "sdk", "internal/server", "internal/testcluster", "builtin", "fsm"},
	"examples/order":  {"sdk"},
	"jepsen/model":    nil,
	"jepsen/nemesis":  nil,
	"test/planted":    nil,
	"jepsen/seed":     nil,
	"jepsen/sim":      nil,
	"jepsen/fleet":    {"internal/testlog", "internal/keyring", "jepsen/nemesis", "cluster/guard", "internal/ports", "sdk", "proto/gen"},
	"jepsen/judge":    {"proto/gen"},
	"jepsen/orders":   {"jepsen/fleet", "jepsen/judge", "examples/order", "sdk", "proto/gen"},
	"test/upgrade":    {"jepsen/fleet", "jepsen/judge", "examples/order", "sdk", "proto/gen", "cluster/guard", "fsm"},
	"jepsen/load":     {"fsm", "jepsen/fleet", "cluster/disk", "meter", "sdk", "proto/gen"},
	"jepsen/inject":   {"cluster/disk", "cluster/guard"},
	"jepsen/workload": {"jepsen/judge", "sdk", "proto/gen"},

	"test/nginxtest":   {"internal/ports", "internal/testlog", "jepsen/fleet"},
	"test/conformance": {"test/nginxtest", "jepsen/fleet", "sdk", "proto/gen"},
	"test/proxy":       {"test/nginxtest", "jepsen/fleet", "sdk", "proto/gen"},
	"test/serverless":  {"internal/ports", "internal/testlog", "jepsen/fleet", "sdk", "proto/gen"},
	"test/apps":        {"sdk"},
	"test/platforms":   {"jepsen/fleet", "jepsen/orders"},
	"test/ledger":      {"internal/testlog", "jepsen/fleet", "test/serverless", "sdk", "proto/gen"},
	"test/release":     {"jepsen/fleet", "jepsen/judge", "jepsen/orders", "examples/order", "internal/ports", "internal/keyring", "meter", "sdk", "proto/gen"},
	"test/compare":     {"jepsen/fleet", "fsm", "fsm/def", "sdk"},
	"test/peers":       {"jepsen/fleet", "internal/ports", "sdk", "proto/gen"},

	"jepsen/chaos": {"internal/testlog", "fsm/access", "internal/keyring", "sdk", "jepsen/inject", "jepsen/workload", "jepsen/fleet", "jepsen/judge", "jepsen/nemesis", "jepsen/orders", "internal/server", "proto/gen"},
	"tools":        nil,
	"cmd/zonegen":  nil,
	"cmd/fsmgen":   nil,
	"cmd/sdkref":   nil,

	"internal/testcluster": {"internal/testlog", "builtin", "internal/ports", "internal/server", "fsm", "sdk"},

	// These packages only forward to their replacements, for the tests of earlier releases.
	"cmd/pawl/ports":       {"internal/ports"},
	"cmd/pawl/testcluster": {"internal/server", "internal/testcluster", "sdk"},

	"cmd/pawl/scaffold":        nil,
	"cmd/pawl/scaffold/golang": {"sdk"},
	"cmd/pawl/supervisor":      nil,
	"test/install":             nil,

	"cmd/pawl/shop":         {"sdk", "proto/gen"},
	"internal/ports":        nil,
	"internal/editdistance": nil,

	"internal/server": {"internal/editdistance", "internal/connlimit", "internal/pipeline", "internal/tracing", "cluster/journal", "internal/keyring", "fsm/access", "cluster/archive", "cluster/clock", "internal/charset", "meter", "fsm", "fsm/def", "backup", "backup/store", "cluster", "cluster/disk", "cluster/guard", "cluster/wal", "cluster/stable", "cluster/snap", "cluster/peer", "cluster/gossip", "scheduler", "builtin", "builtin/waker", "builtin/web", "builtin/broker", "transport", "transport/conductor", "transport/document"},
	"cmd/pawl/doctor": {"internal/keyring", "fsm", "fsm/access", "backup", "internal/server", "cluster/disk", "cluster/guard", "fsm/def", "meter", "proto/gen", "sdk"},

	"cmd/pawl/internal/cli":      {"fsm/advice", "internal/adviceproto", "fsm", "fsm/def", "internal/charset", "internal/editdistance", "internal/keyring", "proto/gen", "sdk", "transport/document"},
	"cmd/pawl/internal/security": {"cmd/pawl/internal/cli", "fsm", "fsm/access", "internal/keyring", "proto/gen", "sdk", "transport/oidc"},
	"cmd/pawl/internal/work":     {"fsm/advice", "internal/adviceproto", "cmd/pawl/internal/cli", "cmd/pawl/supervisor", "fsm", "fsm/def", "fsm/expr", "fsm/query", "fsm/search", "internal/charset", "proto/gen", "sdk", "transport/document"},
	"cmd/pawl/internal/registry": {"cmd/pawl/internal/cli", "cmd/pawl/internal/work", "builtin", "fsm", "fsm/def", "fsm/expr", "internal/recording", "proto/gen", "sdk", "transport/document"},
	"cmd/pawl/internal/operate":  {"cmd/pawl/internal/cli", "cmd/pawl/internal/security", "cmd/pawl/internal/work", "backup", "backup/store", "builtin", "cmd/pawl/doctor", "fsm", "internal/keyring", "internal/server", "proto/gen", "sdk"},
	"cmd/pawl/internal/run":      {"cmd/pawl/internal/cli", "cmd/pawl/internal/security", "cmd/pawl/internal/registry", "builtin", "cluster/guard", "cmd/pawl/scaffold", "cmd/pawl/shop", "cmd/pawl/supervisor", "docs", "fsm/def", "internal/keyring", "internal/ports", "internal/server", "internal/testcluster", "jepsen/chaos", "jepsen/fleet", "jepsen/inject", "jepsen/judge", "jepsen/load", "jepsen/nemesis", "jepsen/orders", "jepsen/workload", "proto/gen", "sdk", "web"},

	// Only the tests of cmd/pawl use the packages from cmd/pawl/doctor onwards.
	"cmd/pawl": {"cmd/pawl/internal/cli", "cmd/pawl/internal/security", "cmd/pawl/internal/work", "cmd/pawl/internal/registry", "cmd/pawl/internal/operate", "cmd/pawl/internal/run", "builtin", "cmd/pawl/scaffold", "cmd/pawl/doctor", "internal/recording", "jepsen/chaos", "jepsen/fleet", "jepsen/judge", "jepsen/load", "proto/gen"},
})

// testOnly lists what test files may import besides.
var testOnly = []string{"backup", "internal/testlog", "builtin/servertest", "internal/corpus", "internal/pipeline", "internal/testcluster", "internal/tracing", "internal/server", "internal/keyring", "fsm/access", "test/upgrade", "jepsen/model", "jepsen/nemesis", "jepsen/seed", "fsm", "fsm/query", "fsm/types", "fsm/search", "fsm/def", "fsm/expr", "cluster/disk", "cluster/guard", "scheduler", "builtin", "builtin/web", "sdk/sdktest", "sdk", "proto/gen", "transport", "internal/ports", "meter"}

// sourceFiles walks the Go files of the module that people write.
func sourceFiles(t *testing.T, visit func(path string, file *ast.File, set *token.FileSet)) {
	t.Helper()
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") && path != "." || d.Name() == "testdata" || d.Name() == "node_modules" || path == "bin") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		visit(filepath.ToSlash(path), file, set)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// floorOf finds the entry of floors that a folder belongs to: itself or the nearest above.
func floorOf(dir string) (string, bool) {
	for d := dir; d != "." && d != ""; d = filepath.Dir(d) {
		if _, ok := floors[d]; ok {
			return d, true
		}
	}
	return "", false
}

func TestFoldersImportLowerFloorsOnly(t *testing.T) {
	sourceFiles(t, func(path string, file *ast.File, _ *token.FileSet) {
		dir := filepath.ToSlash(filepath.Dir(path))
		own, ok := floorOf(dir)
		if !ok {
			t.Errorf("%s: folder is on no floor", dir)
			return
		}
		for _, spec := range file.Imports {
			target, ours := strings.CutPrefix(importPath(spec), module)
			if !ours || target == dir {
				continue
			}
			floor, known := floorOf(target)
			if floor == "internal/apistub" && own != floor && own != "proto/gen" {
				floor = "proto/gen" // A package that may use the API's messages may also use its stubs.
			}
			allowed := known && (floor == own || floor == "internal/platform" || floor == "internal/syncx" || slices.Contains(floors[own], floor))
			if strings.HasSuffix(path, "_test.go") {
				allowed = allowed || known && slices.Contains(testOnly, floor)
			}
			if floor == "internal/testwait" {
				allowed = strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "test/")
			}
			if floor == "cmd/pawl/ports" || floor == "cmd/pawl/testcluster" {
				allowed = path == "cmd/pawl/forwarders_test.go"
			}
			if !allowed {
				t.Errorf("%s imports %s: not on a lower floor", path, target)
			}
		}
	})
}

// A library that other directories need belongs in internal. This rule also applies to tests and to separate modules.
func TestNothingOutsideCmdImportsCmd(t *testing.T) {
	sourceFiles(t, func(path string, file *ast.File, _ *token.FileSet) {
		if strings.HasPrefix(path, "cmd/") {
			return
		}
		for _, spec := range file.Imports {
			if target := importPath(spec); strings.HasPrefix(target, module+"cmd/") {
				t.Errorf("%s imports %s; move that package to internal", path, target)
			}
		}
	})
}

// The package apiv1connect takes longer to compile than any other dependency of the Go SDK. It exists for the programs
// of users, and for the tests that check that Pawl works with them.
func TestOnlyCompatibilityTestsImportConnectStubs(t *testing.T) {
	sourceFiles(t, func(path string, file *ast.File, _ *token.FileSet) {
		if strings.HasSuffix(path, "_test.go") && slices.Contains([]string{"proto", "transport"}, filepath.Dir(path)) {
			return
		}
		for _, spec := range file.Imports {
			if importPath(spec) == module+"proto/gen/pawl/api/v1/apiv1connect" {
				t.Errorf("%s imports apiv1connect; use apiv1client for the interfaces, and internal/apistub for the rest", path)
			}
		}
	})
}

func importPath(spec *ast.ImportSpec) string {
	p, _ := strconv.Unquote(spec.Path.Value)
	return p
}

// pure lists the packages that the machine may use. None of them has a clock,
// randomness, I/O, goroutines or an iteration order.
var pure = []string{"bytes", "cmp", "crypto/sha256", "encoding/binary", "encoding/hex", "errors", "iter", "math", "math/bits", "reflect", "slices",
	"strconv", "strings", "unicode/utf16", "unicode/utf8", "github.com/zeebo/xxh3"}

// impure lists functions of those packages whose result may change with the Go
// release or the platform.
var impure = map[string][]string{
	"strings": {"ToUpper", "ToLower", "EqualFold", "Title", "Fields", "TrimSpace", "ToTitle"},
	"bytes":   {"ToUpper", "ToLower", "EqualFold", "Title", "Fields", "TrimSpace", "ToTitle"},
	"math": {"Sin", "Cos", "Tan", "Exp", "Exp2", "Pow", "Log", "Log2", "Log10", "Log1p", "Cbrt", "Sinh", "Cosh", "Tanh", "FMA",
		"Gamma", "Hypot", "Atan", "Atan2", "Asin", "Acos"},
}

func TestMachineIsPure(t *testing.T) {
	sourceFiles(t, func(path string, file *ast.File, set *token.FileSet) {
		if !strings.HasPrefix(path, "fsm/") || strings.HasSuffix(path, "_test.go") {
			return
		}
		for _, spec := range file.Imports {
			p := importPath(spec)
			if !slices.Contains(pure, p) && !strings.HasPrefix(p, module+"fsm/") {
				t.Errorf("%s imports %s: the machine has no use for it", path, p)
			}
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch x := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s: goroutine in the machine", set.Position(x.Pos()))
			case *ast.ChanType:
				t.Errorf("%s: channel in the machine", set.Position(x.Pos()))
			case *ast.SelectorExpr:
				if id, ok := x.X.(*ast.Ident); ok && slices.Contains(impure[id.Name], x.Sel.Name) {
					t.Errorf("%s: %s.%s may change with the release or platform", set.Position(x.Pos()), id.Name, x.Sel.Name)
				}
			case *ast.FuncDecl:
				if x.Name.Name == "init" && x.Recv == nil {
					t.Errorf("%s: init in the machine", set.Position(x.Pos()))
				}
			}
			return true
		})
	})
}

// Bounds of files and functions, so that no hub can grow.
const (
	maxFileLines     = 800
	maxFunctionLines = 70
)

func TestFilesAndFunctionsStaySmall(t *testing.T) {
	sourceFiles(t, func(path string, file *ast.File, set *token.FileSet) {
		if ast.IsGenerated(file) {
			return
		}
		if lines := set.Position(file.End()).Line; lines > maxFileLines {
			t.Errorf("%s has %d lines; at most %d", path, lines, maxFileLines)
		}
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			if n := set.Position(f.End()).Line - set.Position(f.Pos()).Line + 1 - numberedDeclarations(f) - dispatchCases(f); n > maxFunctionLines {
				t.Errorf("%s: %s has %d lines; at most %d", set.Position(f.Pos()), f.Name.Name, n, maxFunctionLines)
			}
		}
	})
}

// numberedDeclarations counts the statements that declare a stored field or a table with its number. They form a flat
// list, which is easier to read in one function.
func numberedDeclarations(f *ast.FuncDecl) (n int) {
	params := f.Type.Params.List
	if len(params) == 0 || !slices.Contains([]string{"*store.Codec", "*store.Set"}, types.ExprString(params[0].Type)) {
		return 0
	}
	isNumber := func(x ast.Expr) bool {
		literal, ok := x.(*ast.BasicLit)
		return ok && literal.Kind == token.INT
	}
	for _, statement := range f.Body.List {
		if x, ok := statement.(*ast.ExprStmt); ok {
			if call, ok := x.X.(*ast.CallExpr); ok && slices.ContainsFunc(call.Args, isNumber) {
				n++
			}
		}
	}
	return n
}

// dispatchCases counts the lines of the cases that only return, in a type switch that starts a function. Such a switch
// is a table.
func dispatchCases(f *ast.FuncDecl) (lines int) {
	if len(f.Body.List) == 0 {
		return 0
	}
	dispatch, ok := f.Body.List[0].(*ast.TypeSwitchStmt)
	if !ok {
		return 0
	}
	for _, clause := range dispatch.Body.List {
		if body := clause.(*ast.CaseClause).Body; len(body) == 1 {
			if _, returns := body[0].(*ast.ReturnStmt); returns {
				lines += 2
			}
		}
	}
	return lines
}

func TestExportedNamesAreDocumented(t *testing.T) {
	packages := map[string]bool{}
	sourceFiles(t, func(path string, file *ast.File, set *token.FileSet) {
		if ast.IsGenerated(file) || strings.HasSuffix(path, "_test.go") {
			return
		}
		dir := filepath.Dir(path)
		packages[dir] = packages[dir] || file.Doc != nil
		for _, d := range file.Decls {
			undocumented(t, set, d)
		}
	})
	for dir, documented := range packages {
		if !documented {
			t.Errorf("%s: package has no comment", dir)
		}
	}
}

func undocumented(t *testing.T, set *token.FileSet, d ast.Decl) {
	t.Helper()
	report := func(name *ast.Ident, docs ...*ast.CommentGroup) {
		for _, doc := range docs {
			if doc != nil {
				return
			}
		}
		if name.IsExported() {
			t.Errorf("%s: %s has no comment", set.Position(name.Pos()), name.Name)
		}
	}
	switch x := d.(type) {
	case *ast.FuncDecl:
		if x.Recv == nil || exportedReceiver(x.Recv) && !boilerplate(x.Name.Name) {
			report(x.Name, x.Doc)
		}
	case *ast.GenDecl:
		for _, spec := range x.Specs {
			switch s := spec.(type) {
			case *ast.TypeSpec:
				report(s.Name, x.Doc, s.Doc, s.Comment)
			case *ast.ValueSpec:
				for _, name := range s.Names {
					report(name, x.Doc, s.Doc, s.Comment)
				}
			}
		}
	}
}

// boilerplate names methods whose meaning an interface of the standard library gives.
func boilerplate(name string) bool {
	return slices.Contains([]string{"Error", "Unwrap", "String", "Len", "Less", "Swap"}, name)
}

func exportedReceiver(r *ast.FieldList) bool {
	t := r.List[0].Type
	for {
		switch x := t.(type) {
		case *ast.StarExpr:
			t = x.X
		case *ast.IndexExpr:
			t = x.X
		case *ast.IndexListExpr:
			t = x.X
		case *ast.Ident:
			return x.IsExported()
		default:
			return false
		}
	}
}

func TestDirectDependenciesHaveAReason(t *testing.T) {
	page, err := os.ReadFile("docs/internals/dependencies.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"go.mod", "tools/go.mod"} {
		mod, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(mod)) {
			name, version, ok := strings.Cut(strings.TrimSpace(line), " ")
			if ok && strings.Contains(name, ".") && strings.HasPrefix(version, "v") && !strings.Contains(version, "// indirect") &&
				!strings.Contains(string(page), "`"+name+"`") {
				t.Errorf("docs/internals/dependencies.md gives no reason for %s of %s", name, file)
			}
		}
	}
}
