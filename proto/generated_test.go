package proto

import (
	"io/fs"
	"os"
	"os/exec"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestGeneratedCodeIsWhatTheSchemasGive(t *testing.T) {
	seed.SkipIfShort(t)
	// Opening every file makes the cached result of this test depend on it.
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		_, err = os.ReadFile(name)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "go", "-C", "tools", "run", "./protogen", "-check")
	cmd.Dir = ".."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go -C tools run ./protogen -check: %v\n%s", err, out)
	}
}
