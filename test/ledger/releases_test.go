//go:build unix

package ledger_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pawlhq/pawl/test/ledger/releases"
)

// runReleases builds the programs of the family releases, and runs the seeds and the selected scripted cases.
func runReleases(t *testing.T, language string, seeds []uint64) {
	var host []string
	if language == "go" {
		host = []string{filepath.Join(t.TempDir(), "releases")}
		execute(t, exec.Command("go", "build", "-ldflags=-s -w", "-o", host[0], "./programs/go/releases"))
	} else {
		classic := prepare(t, language, "").command
		dir, file := filepath.Split(classic[1])
		host = []string{classic[0], filepath.Join(dir, "releases", file)}
	}
	config := releases.Config{Server: *serverBinary, Language: language, Host: host, Idle: *idleTimeout}
	releases.Run(t, config, seeds, chooseCases(t, releases.Cases()))
}
