// Command dist builds Pawl for each system and writes release archives with checksums. "make dist" runs it
// in the root of the module.
package main

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var targets = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64", "windows/arm64"}

// release holds the settings that all archives of a run share.
type release struct {
	goCommand, version, commit, dir string
	talk                            io.Writer
	sdks                            []sdk
}

func main() {
	r := release{talk: os.Stderr, sdks: sdks}
	flag.StringVar(&r.goCommand, "go", "go", "the Go command")
	flag.StringVar(&r.version, "version", "", "the version; the newest of CHANGELOG.md with the commit when empty")
	flag.StringVar(&r.commit, "commit", "", "the commit that is built")
	flag.StringVar(&r.dir, "out", "dist", "folder of the archives")
	flag.Parse()
	if err := r.write(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

// write builds the archives of the chosen targets, or of all targets if none is chosen.
func (r release) write(chosen []string) (err error) {
	if len(chosen) == 0 {
		chosen = targets
	}
	for _, target := range chosen {
		if !slices.Contains(targets, target) {
			return fmt.Errorf("target: %q is not known; %s are", target, strings.Join(targets, ", "))
		}
	}
	if r.version, err = versionOf(r.version, r.commit); err != nil {
		return err
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	var sums []byte
	for i, target := range chosen {
		fmt.Fprintf(r.talk, "building %s for %s (%d of %d); the first time this takes minutes\n", r.version, target, i+1, len(chosen))
		system, processor, _ := strings.Cut(target, "/")
		program, err := r.build(system, processor)
		if err != nil {
			return fmt.Errorf("build for %s: %w", target, err)
		}
		name, archive, err := pack(r.version, system, processor, program)
		if err != nil {
			return fmt.Errorf("pack for %s: %w", target, err)
		}
		if err := r.save(name, archive); err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(archive), name)
	}
	for _, s := range r.sdks {
		lines, err := r.writeSDK(s)
		if err != nil {
			return fmt.Errorf("build the %s SDK: %w", s.language, err)
		}
		sums = append(sums, lines...)
	}
	return r.save("pawl_"+r.version+"_checksums.txt", sums)
}

func (r release) save(name string, content []byte) error {
	path := filepath.Join(r.dir, name)
	fmt.Fprintln(r.talk, " ", path)
	return os.WriteFile(path, content, 0o644)
}

func (r release) build(system, processor string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "pawl-dist-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "pawl")
	c := exec.Command(r.goCommand, "build", "-trimpath", "-buildvcs=false", "-o", path,
		"-ldflags=-s -w -X main.version="+r.version+" -X main.commit="+r.commit, "./cmd/pawl")
	c.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+processor)
	c.Stdout, c.Stderr = r.talk, r.talk
	if err := c.Run(); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

var (
	semantic = regexp.MustCompile(`^\d+\.\d+\.\d+([-+][0-9A-Za-z.+-]+)?$`)
	released = regexp.MustCompile(`(?m)^## (\d+\.\d+\.\d+)`)
)

// versionOf returns the requested version, or by default a version that cannot be mistaken for a release.
func versionOf(asked, commit string) (string, error) {
	version := strings.TrimPrefix(asked, "v")
	if asked == "" {
		log, err := os.ReadFile("CHANGELOG.md")
		if err != nil {
			return "", err
		}
		if m := released.FindSubmatch(log); m != nil {
			version = strings.TrimSuffix(string(m[1])+"+dev."+commit, ".")
		}
	}
	if !semantic.MatchString(version) {
		return "", fmt.Errorf("version: %q is not one such as 1.2.3 or 1.2.3-rc.1", version)
	}
	return version, nil
}
