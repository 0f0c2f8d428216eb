package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestSDKPackagesGetTheVersionAndAChecksum(t *testing.T) {
	seed.SkipIfShort(t)
	if _, err := exec.LookPath("make"); err != nil {
		t.Fatal(err)
	}
	enterModule(t)
	if err := os.WriteFile("Makefile", []byte("small-sdk-dist:\n\tprintf code > $(DIST)/small-$(VERSION).tgz\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	r := release{goCommand: "go", version: "v1.2.3", dir: "dist", only: "sdks", log: &log, sdks: []sdk{{"other", "no-such-tool"}, {"small", "go"}}}
	if err := r.write(nil); err != nil {
		t.Fatal(err)
	}
	line := fmt.Sprintf("%x  small-1.2.3.tgz\n", sha256.Sum256(must(os.ReadFile("dist/small-1.2.3.tgz"))))
	if got := string(must(os.ReadFile("dist/pawl_1.2.3_checksums.txt"))); !strings.HasSuffix(got, line) {
		t.Errorf("got %q, want it to end with %q", got, line)
	}
	if want := "NOT BUILT: the other SDK, because no-such-tool is not installed"; !strings.Contains(log.String(), want) {
		t.Errorf("got %q, want %q", log.String(), want)
	}
}
