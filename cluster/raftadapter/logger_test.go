package raftadapter

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestWarningsOfRaftAreNotRepeatedAtEachAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := Logger(slog.New(slog.NewTextHandler(&out, nil)))
		for range 600 { // a minute and a bit
			l.Warn("failed to heartbeat to", "peer", "a", "error", "x")
			l.Warn("failed to heartbeat to", "peer", "b", "error", "x")
			time.Sleep(110 * time.Millisecond)
		}
		if n := strings.Count(out.String(), "peer=a"); n != 2 || !strings.Contains(out.String(), "repeated=5") {
			t.Errorf("got %d lines about one peer, want 2 that count the others:\n%s", n, out.String())
		}
	})
}

func TestOnlyARealSnapshotFailureIsAWarning(t *testing.T) {
	for err, want := range map[error]bool{
		errors.New("cannot take snapshot now, wait until the configuration entry at 9 has been applied (have applied 7)"): false,
		raft.ErrNothingNewToSnapshot:                                      false,
		errors.New("failed to persist snapshot: no space left on device"): true,
	} {
		var out bytes.Buffer
		Logger(slog.New(slog.NewTextHandler(&out, nil))).Error("failed to take snapshot", "error", err)
		if got := strings.Contains(out.String(), "level=WARN"); got != want {
			t.Errorf("%v: got a warning: %t, want %t", err, got, want)
		}
	}
}
