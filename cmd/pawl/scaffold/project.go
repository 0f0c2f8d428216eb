// Package scaffold generates the projects of "pawl new". It downloads nothing and discards no existing content.
// A generated project never resolves Pawl's packages from a registry, because their names are not reserved.
//
// The templates in the subdirectories are ordinary source files, so that the linters check them. In each of them,
// {{application}} is replaced with the name of the application.
package scaffold

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
)

//go:embed python/*.py typescript/*.ts typescript/*.json golang/*.go */gitignore readme.tmpl
var templates embed.FS

// optionalFiles are skipped if they exist, as they often do in a new repository.
var optionalFiles = []string{".gitignore", "README.md"}

// Project is a generated project that has not been written yet.
type Project struct {
	Language
	// Application is the name of the application, which is derived from the name of the project's directory.
	Application string

	dir   string
	files map[string][]byte
}

// Plan generates a project for dir without writing it. It fails if a source file already exists. For Go, clone is
// the path of a clone of Pawl; for other languages it must be empty.
func Plan(language, dir, clone string) (*Project, error) {
	l, known := languages[language]
	switch {
	case !known:
		return nil, fmt.Errorf("LANGUAGE: %q is unknown; use %s", language, strings.Join(Languages(), ", "))
	case dir == "":
		return nil, errors.New("DIR: is empty")
	case clone != "" && language != "go":
		return nil, errors.New("sdk: applies only to Go; install the other SDKs with pip or npm")
	}
	path, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	p := &Project{Language: l, Application: applicationName(filepath.Base(path)), dir: dir, files: map[string][]byte{}}
	err = p.addTemplates()
	if err == nil && language == "go" {
		err = p.addGoModule(clone)
	}
	if err != nil {
		return nil, err
	}
	return p, p.checkExisting()
}

// Files returns the sorted names of the files that Write writes.
func (p *Project) Files() []string { return slices.Sorted(maps.Keys(p.files)) }

// Write creates the directory and writes the files.
func (p *Project) Write() error {
	if err := os.MkdirAll(p.dir, 0o755); err != nil {
		return err
	}
	for _, name := range p.Files() {
		if err := os.WriteFile(filepath.Join(p.dir, name), p.files[name], 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (p *Project) addTemplates() error {
	entries, err := templates.ReadDir(p.templates)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		name := strings.Replace(entry.Name(), "gitignore", ".gitignore", 1)
		source, err := templates.ReadFile(p.templates + "/" + entry.Name())
		if err != nil {
			return err
		}
		p.files[name] = bytes.ReplaceAll(source, []byte(applicationPlaceholder), []byte(p.Application))
	}
	var readme bytes.Buffer
	err = template.Must(template.ParseFS(templates, "readme.tmpl")).Execute(&readme, p)
	p.files["README.md"] = readme.Bytes()
	return err
}

// checkExisting skips, merges or rejects each file that already exists.
func (p *Project) checkExisting() error {
	for _, name := range p.Files() {
		path := filepath.Join(p.dir, name)
		switch _, err := os.Lstat(path); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case slices.Contains(optionalFiles, name):
			delete(p.files, name)
		case name == "package.json":
			if p.files[name], err = mergeManifest(path, p.files[name]); err != nil {
				return err
			}
		default:
			return fmt.Errorf("%s already exists; choose another directory", path)
		}
	}
	return nil
}
