package main

import (
	"crypto/sha256"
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

// writeSDK builds the package of an SDK, and returns its checksum lines. It skips an SDK whose tool is missing.
func (r release) writeSDK(s sdk) (sums []byte, err error) {
	if _, err := exec.LookPath(s.tool); err != nil {
		fmt.Fprintf(r.talk, "NOT BUILT: the %s SDK, because %s is not installed\n", s.language, s.tool)
		return nil, nil
	}
	dir, err := os.MkdirTemp("", "pawl-dist-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	fmt.Fprintf(r.talk, "building the %s SDK\n", s.language)
	if out, err := exec.Command("make", "-s", s.language+"-sdk-dist", "VERSION="+r.version, "DIST="+dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, out)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		if err := r.save(f.Name(), content); err != nil {
			return nil, err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(content), f.Name())
	}
	return sums, nil
}
