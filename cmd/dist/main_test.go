package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// enterModule changes into a temporary module whose program builds quickly.
func enterModule(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":           {Data: []byte("module small\n")},
		"cmd/pawl/main.go": {Data: []byte("package main\nvar version, commit string\nfunc main() { println(version, commit) }\n")},
		"CHANGELOG.md":     {Data: []byte("## Unreleased\n## 0.2.0\n## 0.1.0\n")},
		"LICENSE":          {Data: []byte("terms")},
		"README.md":        {},
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestArchiveHasAProgramThatKnowsItsVersion(t *testing.T) {
	seed.SkipIfShort(t)
	enterModule(t)
	r := release{goCommand: "go", version: "v1.2.3", commit: "abc", dir: "dist", only: "archives", log: t.Output()}
	if err := r.write([]string{runtime.GOOS + "/" + runtime.GOARCH}); err != nil {
		t.Fatal(err)
	}
	name := "pawl_1.2.3_" + runtime.GOOS + "_" + runtime.GOARCH
	archive := must(os.ReadFile("dist/" + name + ".tar.gz"))
	if got, want := string(must(os.ReadFile("dist/pawl_1.2.3_checksums.txt"))), fmt.Sprintf("%x  %s.tar.gz\n", sha256.Sum256(archive), name); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	members := tar.NewReader(must(gzip.NewReader(bytes.NewReader(archive))))
	head := must(members.Next())
	if err := os.WriteFile("unpacked", must(io.ReadAll(members)), head.FileInfo().Mode()); err != nil {
		t.Fatal(err)
	}
	if got := string(must(exec.Command("./unpacked").CombinedOutput())); got != "1.2.3 abc\n" || head.Name != name+"/pawl" {
		t.Errorf("%s says %q, want 1.2.3 abc", head.Name, got)
	}
}

func TestWindowsGetsAZip(t *testing.T) {
	seed.SkipIfShort(t)
	enterModule(t)
	files := must(release{version: "1.2.3"}.archives([]binary{{"windows", "arm64", []byte("program")}}))
	if len(files) != 1 || files[0].name != "pawl_1.2.3_windows_arm64.zip" {
		t.Fatalf("got %v, want one zip file", files)
	}
	archive := files[0].content
	z := must(zip.NewReader(bytes.NewReader(archive), int64(len(archive))))
	for file, want := range map[string]string{"pawl.exe": "program", "LICENSE": "terms"} {
		if got := string(must(fs.ReadFile(z, "pawl_1.2.3_windows_arm64/"+file))); got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}
}

func TestBuildWithoutAVersionIsNoRelease(t *testing.T) {
	enterModule(t)
	for commit, want := range map[string]string{"abc": "0.2.0+dev.abc", "": "0.2.0+dev"} {
		if got := must(versionOf("", commit)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestMistakesAreNamedBeforeAnythingIsBuilt(t *testing.T) {
	for want, err := range map[string]error{
		"version: ":                 release{version: "../1"}.write(nil),
		"target: ":                  release{version: "1.0.0"}.write([]string{"linux/amd64", "macos"}),
		`only: "docker" is unknown`: release{version: "1.0.0", only: "image,docker"}.write(nil),
		"program: main.go needs exactly one target":        release{version: "1.0.0", program: "main.go"}.write(nil),
		"program: main.go is not a binary for linux/arm64": release{version: "1.0.0", program: "main.go"}.write([]string{"linux/arm64"}),
	} {
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s…", err, want)
		}
	}
}
