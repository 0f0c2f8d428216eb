//go:build unix

package work

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk"
)

func TestTaskEndsWithItsCommandDespiteABackgroundProcess(t *testing.T) {
	t.Parallel()
	began := time.Now()
	got, err := RunCommand(t.Context(), `sleep 60 & echo "{\"pid\":$!}"`, os.Environ(), &pawl.Task[json.RawMessage]{})
	var out struct{ Pid int }
	if err != nil || json.Unmarshal(got, &out) != nil || out.Pid == 0 || time.Since(began) > 50*time.Second {
		t.Fatalf("got %s, %v after %s, want the output at once", got, err, time.Since(began))
	}
	if err := syscall.Kill(out.Pid, syscall.SIGKILL); err != nil {
		t.Errorf("the background process did not survive the task: %v", err)
	}
}

func TestCanceledTaskStopsItsWholeProcessGroup(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		// The grandchild ignores SIGTERM, and holds the FIFO open while it lives.
		_, err := RunCommand(ctx, `(trap '' TERM; exec sleep 60 >`+strconv.Quote(fifo)+`) & wait`, os.Environ(), &pawl.Task[json.RawMessage]{})
		ended <- err
	}()
	f, err := os.Open(fifo)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	began := time.Now()
	cancel()
	if _, err := io.ReadAll(f); err != nil || time.Since(began) > 50*time.Second {
		t.Errorf("got %v after %s, want the grandchild to be killed", err, time.Since(began))
	}
	if err := <-ended; err == nil {
		t.Error("got a success, want an error")
	}
}

func TestReasonEndsWithTheLastLineOfStandardError(t *testing.T) {
	t.Parallel()
	_, err := RunCommand(t.Context(), `yes 'schön ööö' | head -n 800000 >&2; echo 'disk is full' >&2; exit 3`, os.Environ(), &pawl.Task[json.RawMessage]{})
	if err == nil {
		t.Fatal("got a success, want an error")
	}
	if got := err.Error(); !strings.HasPrefix(got, "exit status 3: …\nschön") || !strings.HasSuffix(got, "disk is full") || len(got) > 400 || !utf8.ValidString(got) {
		t.Errorf("got %q, want whole lines from the end", got)
	}
}

func TestCommandReceivesTheIdempotencyKey(t *testing.T) {
	t.Parallel()
	got, err := RunCommand(t.Context(), `printf '{"key":"%s"}' "$PAWL_IDEMPOTENCY_KEY"`, os.Environ(), &pawl.Task[json.RawMessage]{IdempotencyKey: "k1"})
	if want := `{"key":"k1"}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
