package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// sdk is a language whose package is part of a release. "make LANGUAGE-sdk-dist" writes that package to DIST.
type sdk struct{ language, tool string }

var sdks = []sdk{
	{"python", "python3"},
	{"typescript", "npm"},
}

// sdkPackages returns the package of each SDK. It skips an SDK whose tool is missing.
func (r release) sdkPackages([]binary) ([]member, error) {
	var files []member
	for _, s := range r.sdks {
		if _, err := exec.LookPath(s.tool); err != nil {
			fmt.Fprintf(r.log, "NOT BUILT: the %s SDK, because %s is not installed\n", s.language, s.tool)
			continue
		}
		built, err := r.sdkPackage(s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.language, err)
		}
		files = append(files, built...)
	}
	return files, nil
}

func (r release) sdkPackage(s sdk) ([]member, error) {
	dir, err := os.MkdirTemp("", "pawl-dist-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	fmt.Fprintf(r.log, "building the %s SDK\n", s.language)
	if out, err := exec.Command("make", "-s", s.language+"-sdk-dist", "VERSION="+r.version, "DIST="+dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, out)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []member
	for _, e := range entries {
		content, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		files = append(files, member{e.Name(), 0o644, content})
	}
	return files, nil
}
