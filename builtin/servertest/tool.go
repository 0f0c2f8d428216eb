package servertest

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// Tool gives the path of a program that the module in the folder tools names. It is built
// if it has to be; that takes the source of others, which no module of a user has to know.
func Tool(t testing.TB, name string) (path string) {
	t.Helper()
	seed.SkipIfShort(t)
	ask := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "go", args...).Output()
		if failed := new(exec.ExitError); errors.As(err, &failed) {
			t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, failed.Stderr)
		} else if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(out))
	}
	root := filepath.Dir(ask("env", "GOMOD"))
	return ask("-C", filepath.Join(root, "tools"), "tool", "-n", name)
}
