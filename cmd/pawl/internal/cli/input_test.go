package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestFlowStyleYAMLIsAcceptedExceptInJSONFiles(t *testing.T) {
	const text, want = "{policy: x, concurrency: 5}", `{"policy":"x","concurrency":5}`
	file := func(name string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cmd := &cobra.Command{}
	cmd.SetIn(strings.NewReader(text))
	for _, name := range []string{StandardInput, file("policy"), file("policy.yaml")} {
		if got, err := ReadDocument(cmd, name); err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", name, got, err, want)
		}
	}
	if got, err := ReadDocument(cmd, file("policy.json")); err == nil || !strings.Contains(err.Error(), "not JSON: line 1, column 2") {
		t.Errorf("policy.json: got %s, %v, want a JSON syntax error", got, err)
	}
}
