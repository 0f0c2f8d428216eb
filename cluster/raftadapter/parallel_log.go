package raftadapter

import (
	"runtime"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/guard"
)

// ParallelLog lets the leader replicate its entries while it syncs them. Raft counts the leader towards the quorum as soon
// as StoreLogs returns, so three rules keep every committed entry durable on a quorum that includes the leader:
//
//  1. Transport passes a follower's acknowledgement to Raft only when this node's disk has the same entries.
//  2. A node enters a new term only when its log is synced; see Stable. A former leader would otherwise acknowledge its own
//     unsynced entries to the new leader, because Raft skips the entries that it finds in its log.
//  3. StoreLogs returns early only for the commands of a leader that needs another voter for a commit. A standby does not count.
//
// At most one write is in flight. Its failure ends the process. The methods are safe for concurrent use, but only Raft's main
// goroutine may store entries.
type ParallelLog struct {
	store raft.LogStore
	self  raft.ServerID
	guard *guard.Guard
	raft  atomic.Pointer[raft.Raft] // nil before Transport.Attach and after Stop
	// unsynced is the write in flight, the write that has failed, or nil.
	unsynced atomic.Pointer[logWrite]
}

// logWrite is a write of consecutive entries.
type logWrite struct {
	entries []*raft.Log
	done    chan struct{}
	err     error // valid once done is closed
}

var _ raft.MonotonicLogStore = (*ParallelLog)(nil)

// NewParallelLog wraps the log store of a node. The store must be monotonic, and must sync each write. Pass the result to
// Raft and to NewTransport.
func NewParallelLog(store raft.LogStore, self raft.ServerID, g *guard.Guard) *ParallelLog {
	return &ParallelLog{store: store, self: self, guard: g}
}

// IsMonotonic implements raft.MonotonicLogStore.
func (l *ParallelLog) IsMonotonic() bool { return true }

// StoreLog implements raft.LogStore.
func (l *ParallelLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. It first waits for the previous write.
func (l *ParallelLog) StoreLogs(entries []*raft.Log) error {
	if err := l.Sync(); err != nil {
		return err
	}
	if !l.commitNeedsFollower(entries) {
		return l.store.StoreLogs(entries)
	}
	w := &logWrite{entries: entries, done: make(chan struct{})}
	l.unsynced.Store(w)
	go l.write(w) // Sync waits for it.
	return nil
}

// commitNeedsFollower reports whether Raft cannot commit the entries without an acknowledgement that Transport delays.
// The voters cannot change before the entries are synced, because a configuration entry waits for that.
func (l *ParallelLog) commitNeedsFollower(entries []*raft.Log) bool {
	r := l.raft.Load()
	if r == nil || r.State() != raft.Leader || len(entries) == 0 || slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		return false
	}
	servers := r.GetConfiguration().Configuration().Servers // the latest configuration, without waiting
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter && s.ID != l.self })
}

func (l *ParallelLog) write(w *logWrite) {
	defer close(w.done)
	if err := l.store.StoreLogs(w.entries); err != nil {
		w.err = l.guard.Fail(err) // Raft believes that it has stored the entries, so it cannot continue.
		return
	}
	l.unsynced.Store(nil)
}

// Stop waits for the write in flight, and makes later writes synchronous. Call it before closing the store.
func (l *ParallelLog) Stop() {
	l.raft.Store(nil)
	_ = l.Sync() // The guard has the error.
}

// Sync returns when all stored entries are durable, or returns the error of their write.
func (l *ParallelLog) Sync() error { return l.syncThrough(^uint64(0)) }

// syncThrough is Sync for the entries up to an index.
func (l *ParallelLog) syncThrough(index uint64) error {
	w := l.unsynced.Load()
	if w == nil || index < w.entries[0].Index {
		return nil
	}
	<-w.done
	return w.err
}

// GetLog implements raft.LogStore.
func (l *ParallelLog) GetLog(index uint64, entry *raft.Log) error {
	if w := l.unsynced.Load(); w != nil {
		if first := w.entries[0].Index; index >= first && index-first < uint64(len(w.entries)) {
			*entry = *w.entries[index-first]
			return nil
		}
	}
	return l.store.GetLog(index, entry)
}

// FirstIndex implements raft.LogStore.
func (l *ParallelLog) FirstIndex() (uint64, error) {
	if err := l.Sync(); err != nil { // The log may be empty without that write.
		return 0, err
	}
	return l.store.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (l *ParallelLog) LastIndex() (uint64, error) {
	if err := l.Sync(); err != nil {
		return 0, err
	}
	return l.store.LastIndex()
}

// DeleteRange implements raft.LogStore.
func (l *ParallelLog) DeleteRange(first, last uint64) error {
	if err := l.Sync(); err != nil {
		return err
	}
	return l.store.DeleteRange(first, last)
}

// awaitAcknowledged waits until this node's disk has the entries that a follower has acknowledged.
func (l *ParallelLog) awaitAcknowledged(a *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if !resp.Success || len(a.Entries) == 0 {
		return nil
	}
	return l.syncThrough(a.Entries[len(a.Entries)-1].Index)
}

// Stable wraps the store of the term and the vote, so that it stores a term only after Sync. Pass the result to Raft.
func (l *ParallelLog) Stable(store raft.StableStore) raft.StableStore {
	return termAfterSync{StableStore: store, log: l}
}

type termAfterSync struct {
	raft.StableStore
	log *ParallelLog
}

// SetUint64 implements raft.StableStore. Raft stores a new term before it handles any message of that term.
func (s termAfterSync) SetUint64(key []byte, value uint64) error {
	if s.log.Sync() != nil {
		runtime.Goexit() // The guard is ending the process. An error would make Raft panic, and so replace the exit code.
	}
	return s.StableStore.SetUint64(key, value)
}
