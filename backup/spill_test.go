package backup

import (
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestLargeStateIsLoadedIntoTemporaryFiles(t *testing.T) {
	seed.SkipIfShort(t)
	const copyAfterWait = `{"name":"w","schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}],
		"outputParameters":{"copy":"${workflow.input.p}"}}`
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	spilled := func() []string {
		files, _ := filepath.Glob(filepath.Join(dir, "pawl-spill-*", "*", "*"))
		return files
	}
	test := func(t *testing.T, h *harness) {
		var ids []fsm.ExecID
		for i := range 12 {
			ids = append(ids, h.do(&fsm.StartExecution{Definition: []byte(copyAfterWait), Input: fmt.Appendf(nil, `{"p":"%0900000d"}`, i)}).Exec)
		}
		h.nextFull()
		v := h.saved()
		b := mustRead(t, h.backupFile(v))
		if len(spilled()) == 0 {
			t.Error("got no spill file while the backup is loaded")
		}
		restoreDir(t, b)
		wantProblem(t, b.Close(), "")
		for _, id := range ids { // The replay of these entries reads the spilled inputs.
			h.do(&fsm.Signal{Exec: id, Ref: "w", Status: fsm.TaskStatusCompleted})
		}
		h.saved()
		h.checkVerify("")
		if files := spilled(); len(files) > 0 {
			t.Errorf("got the files %q after all backups were closed", files)
		}
	}
	synctest.Test(t, func(t *testing.T) { runHarness(t, 1, test) })
}
