package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const sampleProgram = `package main

const base = 1

type counter struct{ n int }

func (c *counter) add(_ string, values ...int) {
next:
	for _, v := range values {
		c.n += v
		continue next
	}
}

func double[T any](counter counter) (n int) {
	n, factor := counter.n, 2
	n *= factor
	return
}

func ignorePanic() {
	_ = recover()
}

func main() {
	defer ignorePanic()
	c := counter{base}
	c.add("", 2, 3)
	print(double[bool](c))
}
`

func sampleWorkspace(t *testing.T) *workspace {
	t.Helper()
	f := workspaceAt(t.TempDir(), t.TempDir())
	for name, text := range map[string]string{"go.mod": "module sample\n\ngo 1.22\n", "main.go": sampleProgram} {
		if err := os.WriteFile(filepath.Join(f.root, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func replaceLine(old, now string) place { return place{"main.go", old + "\n", now + "\n"} }

func TestCombinedBinaryRunsOnlyTheSelectedBug(t *testing.T) {
	subtract := replaceLine("\t\tc.n += v", "\t\tc.n -= v")
	add := replaceLine("\tn *= factor", "\tn += factor")
	bugs := []*bug{
		{name: "method", places: []place{subtract}},
		{name: "function", places: []place{add}},
		{name: "two-functions", places: []place{subtract, add}},
		{name: "constant", places: []place{add, replaceLine("const base = 1", "const base = 2")}},
		{name: "recover", places: []place{add, replaceLine("\t_ = recover()", "\tprint(recover())")}},
	}
	f := sampleWorkspace(t)
	if err := f.prepare(t.Context(), bugs); err != nil {
		t.Fatal(err)
	}
	for _, b := range bugs {
		overlay, err := f.overlay(b)
		if got, want := overlay != f.combined, b.name == "constant" || b.name == "recover"; err != nil || got != want {
			t.Errorf("%s has a separate overlay: got %t, %v, want %t", b.name, got, err, want)
		}
	}
	binary := filepath.Join(f.temp, "sample.exe")
	if err := f.compile(t.Context(), "build", "-overlay", f.combined, "-o", binary); err != nil {
		t.Fatal(err)
	}
	t.Setenv(bugVariable, "method") // the caller's environment must not select a bug
	for name, want := range map[string]string{noBug: "12", "method": "-8", "function": "8", "two-functions": "-2", "constant": "12", "recover": "12"} {
		c := exec.CommandContext(t.Context(), binary)
		c.Env = environmentWith(name)
		if got, err := c.CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("bug %q: got %s, %v, want %s", name, got, err, want)
		}
	}
}

func TestCompilerErrorNamesTheBug(t *testing.T) {
	b := &bug{name: "outdated", places: []place{replaceLine("\tn *= factor", "\tn *= factor + missing")}}
	err := sampleWorkspace(t).prepare(t.Context(), []*bug{b})
	if want := "outdated.txt:3: undefined: missing"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}
