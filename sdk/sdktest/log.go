package sdktest

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
)

// maxLines bounds the log lines kept: the last elections and what led to them.
const maxLines = 200

// journal keeps the last log lines of all nodes, to be shown when the test fails. What is
// logged again is kept once, so that a node that is gone does not push out all others.
type journal struct {
	mu    sync.Mutex
	lines []line // in the order of their last times
}

// line is what was logged, with its first time.
type line struct {
	time, text string
	again      int
	last       string // time, when it was logged again
}

func (j *journal) logger(who string) *slog.Logger {
	return slog.New(slog.NewTextHandler(j, &slog.HandlerOptions{Level: slog.LevelInfo})).With("who", who)
}

// Write keeps one line. It also prints the warning about the message order, because the log of a test that passes is not shown.
func (j *journal) Write(written []byte) (int, error) {
	at, text, _ := strings.Cut(string(written), " ")
	if strings.HasPrefix(text, "level=WARN") && strings.Contains(text, "add the option MessageOrder") {
		fmt.Fprint(os.Stderr, "sdktest: ", text)
	}
	l := line{time: at, text: text}
	j.mu.Lock()
	defer j.mu.Unlock()
	if i := slices.IndexFunc(j.lines, func(old line) bool { return old.text == text }); i >= 0 {
		l = j.lines[i]
		l.again, l.last = l.again+1, at
		j.lines = slices.Delete(j.lines, i, i+1)
	} else if len(j.lines) == maxLines {
		j.lines = slices.Delete(j.lines, 0, 1)
	}
	j.lines = append(j.lines, l)
	return len(written), nil
}

func (j *journal) text() string { return j.matching(func(string) bool { return true }) }

// ofWorkers omits the nodes' lines below the level Error, which would bury the failure of a function's test.
func (j *journal) ofWorkers() string {
	return j.matching(func(text string) bool {
		return strings.HasPrefix(text, "level=ERROR") || strings.Contains(text, " who=client")
	})
}

func (j *journal) matching(wanted func(text string) bool) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var b strings.Builder
	for _, l := range j.lines {
		if !wanted(l.text) {
			continue
		}
		b.WriteString(l.time + " " + l.text)
		if l.again > 0 {
			fmt.Fprintf(&b, "  and again %d times, last %s\n", l.again, l.last)
		}
	}
	return b.String()
}
