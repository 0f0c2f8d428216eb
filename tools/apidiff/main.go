// Command apidiff prints one line for each incompatible change between two versions of Go packages.
// It exits with an error only if it cannot compare them. "make api-check" runs it.
//
//	apidiff OLD_DIRECTORY NEW_DIRECTORY PATTERN...
//
// The upstream command compiles both versions, and the test kit imports the whole server. This command uses
// the same library, but only type-checks declarations, which takes seconds.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

const module = "github.com/pawlhq/pawl"

// addedRPC matches a new method of a generated service interface. Every new RPC adds such methods, and
// implementations stay compatible by embedding the client or the generated Unimplemented handler. The client and
// handler interfaces of a service also happen to be identical until it gains a streaming RPC.
var addedRPC = regexp.MustCompile(`(connect|client)\.\w+Service(Client|Handler)\.\w+: added$|ServiceHandler: no longer implements \S+ServiceClient$|ServiceClient: no longer implements \S+ServiceHandler$`)

func main() {
	log.SetFlags(0)
	debug.SetGCPercent(400) // The syntax trees stay in use, so frequent collections waste CPU time.
	if len(os.Args) < 4 {
		log.Fatal("usage: apidiff OLD_DIRECTORY NEW_DIRECTORY PATTERN...")
	}
	l := loader{positions: token.NewFileSet(), files: map[string]*ast.File{}}
	var versions [2]*apidiff.Module
	for i, dir := range os.Args[1:3] {
		packages, err := l.load(dir, os.Args[3:])
		if err != nil {
			log.Fatalf("load the packages in %s: %v", dir, err)
		}
		versions[i] = &apidiff.Module{Path: module, Packages: packages}
	}
	for _, change := range apidiff.ModuleChanges(versions[0], versions[1]).Changes {
		if !change.Compatible && !addedRPC.MatchString(change.Message) {
			fmt.Println(change.Message)
		}
	}
}

// loader type-checks packages from source. It caches parsed files, because both versions share most dependencies.
type loader struct {
	positions *token.FileSet
	files     map[string]*ast.File
}

// listedPackage is a package in the output of "go list".
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	DepOnly         bool
}

// load returns the public packages that match the patterns.
func (l loader) load(dir string, patterns []string) (public []*types.Package, err error) {
	list := exec.Command("go", append([]string{"list", "-buildvcs=false", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly"}, patterns...)...)
	list.Dir, list.Stderr = dir, os.Stderr
	list.Env = append(list.Environ(), "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	// "go list -deps" prints each package after its dependencies.
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		if p.ImportPath == "unsafe" || len(p.GoFiles) == 0 {
			continue
		}
		if checked[p.ImportPath], err = l.check(p, checked); err != nil {
			return nil, err
		}
		parts := strings.Split(p.ImportPath, "/") // Some npm packages contain Go code.
		if !p.DepOnly && !slices.Contains(parts, "internal") && !slices.Contains(parts, "node_modules") {
			public = append(public, checked[p.ImportPath])
		}
	}
	if len(public) == 0 {
		return nil, fmt.Errorf("no public package matches %v", patterns)
	}
	return public, nil
}

func (l loader) check(p listedPackage, checked map[string]*types.Package) (*types.Package, error) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		path := filepath.Join(p.Dir, name)
		if l.files[path] == nil {
			file, err := parser.ParseFile(l.positions, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			for _, declaration := range file.Decls {
				if f, ok := declaration.(*ast.FuncDecl); ok && f.Body != nil {
					f.Body.List = nil // The bodies would use most of the memory.
				}
			}
			l.files[path] = file
		}
		files = append(files, l.files[path])
	}
	config := types.Config{IgnoreFuncBodies: true, Importer: importer{checked, p.ImportMap}}
	return config.Check(p.ImportPath, l.positions, files, nil)
}

// importer resolves the imports of one package.
type importer struct {
	checked  map[string]*types.Package
	vendored map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if p := i.checked[cmp.Or(i.vendored[path], path)]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("go list did not report package %s", path)
}
