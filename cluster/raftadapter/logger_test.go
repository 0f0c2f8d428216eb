package raftadapter

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
