package cluster

import (
	"bufio"
	"errors"
	"io"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/fsm"
)

// StateBuffer is the smallest buffer with which ReadState leaves the data after the State unread.
const StateBuffer = streamBuffer

// WriteState writes v in the format of a snapshot.
func WriteState(w io.Writer, v fsm.View) error { return writeState(w, v, v.Index()) }

// ReadState reads the output of WriteState and checks its digest.
func ReadState(r *bufio.Reader, to fsm.Spill) (fsm.Machine, error) {
	s, _, err := readState(r, to)
	return s, err
}

// ErrCompacted means that the log no longer holds an entry.
var ErrCompacted = errors.New("the entry was compacted out of the log")

// LogEntry is an entry of the Raft log. Data is nil for entries that are internal to Raft.
type LogEntry struct {
	Index, Term uint64
	Data        []byte
}

// Decode returns the input for the state machine, or nil if replicas skip the entry.
func (l LogEntry) Decode() (*fsm.Entry, error) {
	if l.Data == nil {
		return nil, nil
	}
	_, e, err := openEnvelope(l.Index, l.Term, l.Data)
	return e, err
}

// ReadLog returns an entry of the node's log, or ErrCompacted. Any goroutine may call it.
func (p *Parts) ReadLog(index uint64) (LogEntry, error) { return readLogEntry(p.stores.log, index) }

func readLogEntry(log *wal.Log, index uint64) (LogEntry, error) {
	var l raft.Log
	switch err := log.GetLog(index, &l); {
	case errors.Is(err, raft.ErrLogNotFound):
		return LogEntry{}, ErrCompacted
	case err != nil:
		return LogEntry{}, err
	case l.Type != raft.LogCommand:
		l.Data = nil
	}
	return LogEntry{Index: l.Index, Term: l.Term, Data: l.Data}, nil
}

// HistoryDir returns the directory in which a node with this data directory keeps its history.
func HistoryDir(dataDir string) string { return filepath.Join(dataDir, historyFolder) }
