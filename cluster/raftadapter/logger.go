package raftadapter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// sameAgain is how often raft's warnings of one kind about one node are told: it repeats
	// them at each attempt, several times a second.
	sameAgain = time.Minute
	// maxKinds bounds the kinds that are remembered: a few for each node of a cluster.
	maxKinds = 128
)

// Logger returns a logger for Raft that writes to log. Unless debug logging is enabled, it logs a repeated
// warning once per minute.
func Logger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(&sink{log: log, told: map[string]*repeated{}})
	return l
}

// sink takes what raft logs. What raft calls an error heals by itself, or ends the node
// elsewhere; so it is a warning here.
type sink struct {
	log *slog.Logger

	mu   sync.Mutex
	told map[string]*repeated
}

// repeated is a kind of warning that was told.
type repeated struct {
	at   time.Time
	left int // out since then
}

// Accept logs one line.
func (s *sink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level >= hclog.Warn && !isHarmless(msg, args) {
		to = slog.LevelWarn
	}
	if !s.log.Enabled(context.Background(), to) {
		return
	}
	if to == slog.LevelWarn && !s.log.Enabled(context.Background(), slog.LevelDebug) {
		left, tell := s.again(msg, args)
		if !tell {
			return
		}
		if left > 0 {
			args = append(args[:len(args):len(args)], "repeated", left)
		}
	}
	s.log.Log(context.Background(), to, msg, args...)
}

// isHarmless reports whether Raft has only skipped or postponed a snapshot. The caller of Snapshot logs that.
func isHarmless(msg string, args []any) bool {
	if msg != "failed to take snapshot" || len(args) < 2 {
		return false
	}
	err, _ := args[1].(error)
	return errors.Is(err, raft.ErrNothingNewToSnapshot) || IsSnapshotPostponed(err)
}

// IsSnapshotPostponed reports whether Raft has refused a snapshot because the node has not applied the latest
// membership change yet. Raft has no error value for this case.
func IsSnapshotPostponed(err error) bool {
	return err != nil && strings.Contains(err.Error(), "cannot take snapshot now, wait until the configuration entry")
}

// again reports whether a warning is to be told now, and how many of its kind were not.
// Its kind is its text and its first value, which names the peer.
func (s *sink) again(msg string, args []any) (left int, tell bool) {
	kind := msg
	if len(args) > 1 {
		kind = fmt.Sprint(msg, args[1])
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r, now := s.told[kind], time.Now()
	if r != nil && now.Sub(r.at) < sameAgain {
		r.left++
		return 0, false
	}
	if r != nil {
		left = r.left
	}
	if len(s.told) >= maxKinds {
		clear(s.told)
	}
	s.told[kind] = &repeated{at: now}
	return left, true
}
