package monitoring

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"
)

var (
	promtool = flag.String("promtool", "", "the promtool program; the tests that need it are skipped without it")
	program  = flag.String("program", "", "the pawl binary; the test of a real cluster is skipped without it")
)

type rule struct{ Alert, Expr, For string }

// shipped returns the absolute path of a file in deploy/monitoring.
func shipped(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../../../deploy/monitoring", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func decodeFile(t *testing.T, path string, unmarshal func([]byte, any) error, into any) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err == nil {
		err = unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func shippedRules(t *testing.T) (rules []rule) {
	var file struct{ Groups []struct{ Rules []rule } }
	decodeFile(t, shipped(t, "alerts.yaml"), yaml.Unmarshal, &file)
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	return rules
}

type dashboard struct {
	Templating struct {
		List []struct{ Name, Type, Query string }
	}
	Panels []struct {
		Title   string
		Targets []struct{ Expr string }
	}
}

func shippedDashboard(t *testing.T, name string) (d dashboard) {
	decodeFile(t, shipped(t, "dashboards/"+name+".json"), json.Unmarshal, &d)
	return d
}

// writeYAML writes a value to a new file, and returns its path.
func writeYAML(t *testing.T, value any) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.yaml")
	data, err := yaml.Marshal(value)
	if err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func promtoolCommand(t *testing.T, args ...string) *exec.Cmd {
	if *promtool == "" {
		t.Skip("needs -promtool; run make ship-alerts")
	}
	return exec.CommandContext(t.Context(), *promtool, args...)
}

func mustSucceed(t *testing.T, c *exec.Cmd) {
	t.Helper()
	if out, err := c.CombinedOutput(); err != nil {
		t.Errorf("%v: %v\n%s", c.Args, err, out)
	}
}
