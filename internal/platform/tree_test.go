package platform

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// listed is a package in the output of "go list". It is also the importer for the package's files.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	DepOnly         bool

	checked map[string]*types.Package
}

func (p listed) Import(path string) (*types.Package, error) {
	if path == "unsafe" {
		return types.Unsafe, nil
	}
	if vendored, ok := p.ImportMap[path]; ok {
		path = vendored
	}
	return p.checked[path], nil
}

// Type checking takes seconds, and finds the errors that a cross-compilation would find in minutes.
func TestModuleHasNoTypeErrorsOnOtherSystems(t *testing.T) {
	seed.SkipIfShort(t)
	set, parsed := token.NewFileSet(), map[string]*ast.File{}
	for _, system := range []string{"darwin", "windows"} {
		list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly", "../../...")
		list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH=arm64", "CGO_ENABLED=0"), t.Output()
		out, err := list.Output()
		if err != nil {
			t.Fatal(err)
		}
		checked := map[string]*types.Package{}
		for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // each package follows its imports
			p := listed{checked: checked}
			if err := d.Decode(&p); err != nil {
				t.Fatal(err)
			}
			var files []*ast.File
			for _, name := range p.GoFiles {
				if name = filepath.Join(p.Dir, name); parsed[name] == nil {
					if parsed[name], err = parser.ParseFile(set, name, nil, parser.SkipObjectResolution); err != nil {
						t.Fatal(err)
					}
				}
				files = append(files, parsed[name])
			}
			config := types.Config{Importer: p, IgnoreFuncBodies: p.DepOnly, Error: func(err error) {
				if !p.DepOnly {
					t.Errorf("%s: %v", system, err)
				}
			}}
			// Config.Error has reported the errors.
			checked[p.ImportPath], _ = config.Check(p.ImportPath, set, files, nil)
		}
		if checked["github.com/pawlhq/pawl/cmd/pawl"] == nil {
			t.Errorf("%s: the program was not checked", system)
		}
	}
}
