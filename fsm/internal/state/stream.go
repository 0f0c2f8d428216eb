package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// StreamPage holds consecutive chunks of one stream. From the cursor FirstArgumentPage, Batches holds shared arguments
// instead.
type StreamPage struct {
	store.Meta
	PageKey
	Count uint32
	// StreamBytes is the size of all stored pages of the stream. It is current only in the newest page.
	StreamBytes uint32
	Batches     Data // a repeated field of encoded stream.ChunkBatch values, which an append extends without decoding it
}

// Key returns the page's execution and cursor.
func (p *StreamPage) Key() PageKey { return p.PageKey }

// Fields encodes or decodes the page.
func (p *StreamPage) Fields(f *store.Codec) {
	command.ExecIDField(f, 1, &p.Exec)
	store.Num(f, 2, &p.Cursor)
	store.Num(f, 3, &p.Count)
	store.Num(f, 4, &p.StreamBytes)
	DataField(f, 5, &p.Batches)
}

// Next returns the cursor that follows the page.
func (p *StreamPage) Next() uint64 { return p.Cursor + uint64(p.Count) }

// PageKey orders the pages of a stream by the cursor of their first chunk.
type PageKey struct {
	Exec   types.ExecID
	Cursor uint64
}

// ComparePage orders pages by execution and cursor.
func ComparePage(a, b PageKey) int {
	return cmp.Or(a.Exec.Compare(b.Exec), cmp.Compare(a.Cursor, b.Cursor))
}

// chunkCountFields encodes the number of chunks that the current lease of a task has appended. The row is deleted
// when the lease ends.
func chunkCountFields(f *store.Codec, id *types.TaskID, count *uint64) {
	command.TaskIDField(f, 1, id)
	store.Num(f, 2, count)
}

// Logged is one line of a task's log.
type Logged struct {
	At   types.Millis
	Text Data
}

// LogKey orders the lines of a task as they came.
type LogKey struct {
	Task types.TaskID
	N    uint32
}

func compareLog(a, b LogKey) int { return cmp.Or(a.Task.Compare(b.Task), cmp.Compare(a.N, b.N)) }

func logFields(f *store.Codec, k *LogKey, l *Logged) {
	command.TaskIDField(f, 1, &k.Task)
	store.Num(f, 2, &k.N)
	store.Signed(f, 3, &l.At)
	text := l.Text.Given() // The digest covers the text itself, unlike the hash of a payload.
	if f.Bytes(4, &text); f.Reading() {
		l.Text = RawData(text)
	}
}

// LoggedLine is a log line with its key, as the archive stores it.
type LoggedLine struct {
	LogKey
	Logged
}

// Fields encodes or decodes the line.
func (l *LoggedLine) Fields(f *store.Codec) { logFields(f, &l.LogKey, &l.Logged) }
