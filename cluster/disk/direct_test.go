package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// openDirect returns a directory on a faulty disk, and the path of a file in it.
func openDirect(t *testing.T) (*FaultFS, *Direct, string) {
	t.Helper()
	root := t.TempDir()
	inner, err := Dir(root)
	if err != nil {
		t.Fatal(err)
	}
	f := Faulty(inner, Plan{})
	d, err := OpenDirect(f, filepath.Join(root, "history"))
	if err != nil {
		t.Fatal(err)
	}
	return f, d, filepath.Join(root, "history", "file")
}

func writeDirect(d *Direct, file, content string, synced bool) error {
	return d.Write(file, synced, func() error { return os.WriteFile(file, []byte(content), FilePerm) })
}

func TestPowerLossKeepsOnlyTheSyncedChangesOfADirectDirectory(t *testing.T) {
	const missing = "no file"
	for name, test := range map[string]struct {
		change func(d *Direct, file string) error
		want   string
	}{
		"directory not synced": {func(d *Direct, file string) error { return writeDirect(d, file, "one", true) }, missing},
		"all synced":           {func(d *Direct, file string) error { return errors.Join(writeDirect(d, file, "one", true), d.Sync()) }, "one"},
		"second write not synced": {func(d *Direct, file string) error {
			return errors.Join(writeDirect(d, file, "one", true), d.Sync(), writeDirect(d, file, "second", false))
		}, "one"},
		"shorter content": {func(d *Direct, file string) error {
			return errors.Join(writeDirect(d, file, "first", true), d.Sync(), writeDirect(d, file, "two", true))
		}, "two"},
		"deletion not synced": {func(d *Direct, file string) error {
			return errors.Join(writeDirect(d, file, "one", true), d.Sync(), os.Remove(file))
		}, "one"},
		"deletion synced": {func(d *Direct, file string) error {
			return errors.Join(writeDirect(d, file, "one", true), d.Sync(), os.Remove(file), d.Sync())
		}, missing},
		"rename synced": {func(d *Direct, file string) error {
			return errors.Join(writeDirect(d, file+".new", "one", true), d.Rename(file+".new", file), d.Sync())
		}, "one"},
	} {
		f, d, file := openDirect(t)
		if err := test.change(d, file); err != nil {
			t.Fatal(err)
		}
		f.Crash(KeepNone)
		got, err := os.ReadFile(file)
		if errors.Is(err, os.ErrNotExist) {
			got = []byte(missing)
		}
		if string(got) != test.want {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, test.want)
		}
		if err := writeDirect(d, file, "late", true); !errors.Is(err, ErrCrashed) {
			t.Errorf("%s: a write after the power loss returned %v, want %v", name, err, ErrCrashed)
		}
	}
}

func TestRulesApplyToADirectDirectory(t *testing.T) {
	for rule, want := range map[Rule]error{
		{Ops: OpWrite, Do: Full}: syscall.ENOSPC,
		{Ops: OpWrite, Do: Torn}: ErrInjected,
		{Ops: OpSync, Do: Fail}:  ErrInjected,
	} {
		f, d, file := openDirect(t)
		f.Add(rule)
		if err := writeDirect(d, file, "one", true); !errors.Is(err, want) {
			t.Errorf("%s at %s: got %v, want %v", rule.Do, rule.Ops, err, want)
		}
	}
}
