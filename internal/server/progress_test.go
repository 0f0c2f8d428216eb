package server

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestNodeSaysEveryFewSecondsWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		begun := time.Now()
		waits := func() string {
			if time.Since(begun) < 30*time.Second {
				return "two others"
			}
			return ""
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); logProgress(ctx, slog.New(slog.NewTextHandler(&out, nil)), waits) }()
		time.Sleep(time.Minute)
		stop()
		<-done
		if got := strings.Count(out.String(), `msg="not serving yet" because="two others"`); got != 5 {
			t.Errorf("it was told %d times, want 5:\n%s", got, &out)
		}
		if got := strings.Count(out.String(), "msg=ready"); got != 1 {
			t.Errorf("that it serves was told %d times:\n%s", got, &out)
		}
	})
}
