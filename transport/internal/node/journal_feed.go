package node

import (
	"context"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// maxPushedBytes limits the journal entries that wait for one stream's writer. Further entries are dropped,
	// and the worker reads them instead.
	maxPushedBytes = 2 << 20
	// maxReadBytes is the size of the unsent pages at which a stream stops answering reads.
	maxReadBytes = 1 << 20
	// PushOverhead is the approximate size of a pushed entry without its output.
	PushOverhead = 256
)

// JournalFeeds pushes the new journal entries of leased functions to their workers' streams on this node. An entry
// names its worker, so a stream needs no subscription, and a worker may reconnect to any node.
type JournalFeeds struct {
	mu       sync.Mutex
	byWorker map[string][]*JournalFeed // by scoped name
	index    uint64                    // the entries up to this log index have been pushed
}

// JournalFeed holds the journal entries and the reads of one worker stream.
type JournalFeed struct {
	Queues []fsm.Queue // the stream is authorised for these
	wake   chan struct{}
	sent   chan struct{} // the writer has taken the pages

	mu        sync.Mutex
	pushed    []fsm.CallResult
	bytes     int // of pushed
	dropped   bool
	reads     []*apiv1.Report // at most wire.MaxOpen
	reading   bool            // a goroutine is answering reads
	pageBytes int             // of the answers that the writer has not taken
}

// Open returns the feed of a stream whose writer waits on wake. The caller must call stop.
func (fs *JournalFeeds) Open(ctx context.Context, spec fsm.SlotSpec, wake chan struct{}) (_ *JournalFeed, stop func()) {
	worker := fsm.Scope(gate.NamespaceOf(ctx), spec.Worker)
	f := &JournalFeed{Queues: spec.Queues, wake: wake, sent: make(chan struct{}, 1)}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.byWorker == nil {
		fs.byWorker = map[string][]*JournalFeed{}
	}
	fs.byWorker[worker] = append(fs.byWorker[worker], f)
	return f, func() {
		fs.mu.Lock()
		defer fs.mu.Unlock()
		if rest := slices.DeleteFunc(fs.byWorker[worker], func(x *JournalFeed) bool { return x == f }); len(rest) > 0 {
			fs.byWorker[worker] = rest
		} else {
			delete(fs.byWorker, worker)
		}
	}
}

// push passes the results of an applied entry to the streams.
func (fs *JournalFeeds) push(b *fsm.Batch) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.index = b.Index
	for _, r := range b.Applied.CallResults {
		for _, f := range fs.byWorker[fsm.Scope(r.Function.Namespace(), r.Worker)] {
			if slices.Contains(f.Queues, r.Queue) {
				f.add(r)
			}
		}
	}
}

// skipTo tells all streams that the entries up to index were not pushed.
func (fs *JournalFeeds) skipTo(index uint64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.index = max(fs.index, index)
	for _, feeds := range fs.byWorker {
		for _, f := range feeds {
			f.mu.Lock()
			f.dropped = true
			f.mu.Unlock()
			wire.Notify(f.wake)
		}
	}
}

// PushedUpTo returns the log index up to which entries have been pushed or skipped.
func (fs *JournalFeeds) PushedUpTo() uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.index
}

func (f *JournalFeed) add(r fsm.CallResult) {
	f.mu.Lock()
	if f.bytes >= maxPushedBytes {
		f.dropped = true
	} else if f.pushed, f.bytes = append(f.pushed, r), f.bytes+PushOverhead; r.Call != nil {
		f.bytes += len(r.Call.Output)
	}
	f.mu.Unlock()
	wire.Notify(f.wake)
}

// Take moves the pushed entries into the stream's next message, which also takes all pages that are ready.
func (f *JournalFeed) Take(msg *apiv1.WorkResponse) {
	f.mu.Lock()
	pushed, pages := f.pushed, f.pageBytes > 0
	msg.Journals, msg.JournalsDropped = nil, f.dropped
	f.pushed, f.bytes, f.dropped, f.pageBytes = nil, 0, false, 0
	f.mu.Unlock()
	if pages {
		wire.Notify(f.sent)
	}
	var last *apiv1.Journal
	for i, r := range pushed {
		if i == 0 || r.Function != pushed[i-1].Function {
			last = &apiv1.Journal{TaskId: r.Function.String()}
			msg.Journals = append(msg.Journals, last)
		}
		if last.Entries = r.Entry; r.Call != nil {
			last.Calls = append(last.Calls, wire.Call(r.Call))
		}
	}
}

// QueueRead adds a read, and reports whether the caller must start the goroutine that answers them.
func (f *JournalFeed) QueueRead(r *apiv1.Report) (start bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reads = append(f.reads, r)
	start, f.reading = !f.reading, true
	return start
}

// NextRead returns the next read once the writer has taken the earlier pages, or nil if none is left.
func (f *JournalFeed) NextRead(ctx context.Context) *apiv1.Report {
	for {
		f.mu.Lock()
		if len(f.reads) == 0 || ctx.Err() != nil {
			f.reads, f.reading = nil, false
			f.mu.Unlock()
			return nil
		}
		if r := f.reads[0]; f.pageBytes < maxReadBytes {
			f.reads = f.reads[1:]
			f.mu.Unlock()
			return r
		}
		f.mu.Unlock()
		select {
		case <-f.sent:
		case <-ctx.Done():
		}
	}
}

// CountPage adds the size of a response to the pages that the writer has not taken yet.
func (f *JournalFeed) CountPage(bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pageBytes += bytes
}
