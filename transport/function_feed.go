package transport

import (
	"context"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxPushedBytes limits the journal entries that wait for one stream's writer. Further entries are dropped,
	// and the worker reads them instead.
	maxPushedBytes = 2 << 20
	// maxReadBytes is the size of the unsent pages at which a stream stops answering reads.
	maxReadBytes = 1 << 20
	// pushOverhead is the approximate size of a pushed entry without its output.
	pushOverhead = 256
)

// journalFeeds pushes the new journal entries of leased functions to their workers' streams on this node. An entry
// names its worker, so a stream needs no subscription, and a worker may reconnect to any node.
type journalFeeds struct {
	mu       sync.Mutex
	byWorker map[string][]*journalFeed
	index    uint64 // the entries up to this log index have been pushed
}

// journalFeed holds the journal entries and the reads of one worker stream.
type journalFeed struct {
	queues []fsm.Queue // the stream is authorised for these
	wake   chan struct{}
	sent   chan struct{} // the writer has taken the pages

	mu        sync.Mutex
	pushed    []fsm.CallResult
	bytes     int // of pushed
	dropped   bool
	reads     []*apiv1.Report // at most maxOpen
	reading   bool            // a goroutine is answering reads
	pageBytes int             // of the answers that the writer has not taken
}

// open returns the feed of a stream whose writer waits on wake. The caller must call stop.
func (fs *journalFeeds) open(spec fsm.SlotSpec, wake chan struct{}) (_ *journalFeed, stop func()) {
	f := &journalFeed{queues: spec.Queues, wake: wake, sent: make(chan struct{}, 1)}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.byWorker == nil {
		fs.byWorker = map[string][]*journalFeed{}
	}
	fs.byWorker[spec.Worker] = append(fs.byWorker[spec.Worker], f)
	return f, func() {
		fs.mu.Lock()
		defer fs.mu.Unlock()
		if rest := slices.DeleteFunc(fs.byWorker[spec.Worker], func(x *journalFeed) bool { return x == f }); len(rest) > 0 {
			fs.byWorker[spec.Worker] = rest
		} else {
			delete(fs.byWorker, spec.Worker)
		}
	}
}

// push passes the results of an applied entry to the streams.
func (fs *journalFeeds) push(b *fsm.Batch) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.index = b.Index
	for _, r := range b.Applied.CallResults {
		for _, f := range fs.byWorker[r.Worker] {
			if slices.Contains(f.queues, r.Queue) {
				f.add(r)
			}
		}
	}
}

// skipTo tells all streams that the entries up to index were not pushed.
func (fs *journalFeeds) skipTo(index uint64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.index = max(fs.index, index)
	for _, feeds := range fs.byWorker {
		for _, f := range feeds {
			f.mu.Lock()
			f.dropped = true
			f.mu.Unlock()
			token(f.wake)
		}
	}
}

func (fs *journalFeeds) pushedUpTo() uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.index
}

func (f *journalFeed) add(r fsm.CallResult) {
	f.mu.Lock()
	if f.bytes >= maxPushedBytes {
		f.dropped = true
	} else if f.pushed, f.bytes = append(f.pushed, r), f.bytes+pushOverhead; r.Call != nil {
		f.bytes += len(r.Call.Output)
	}
	f.mu.Unlock()
	token(f.wake)
}

// take moves the pushed entries into the stream's next message, which also takes all pages that are ready.
func (f *journalFeed) take(msg *apiv1.WorkResponse) {
	f.mu.Lock()
	pushed, pages := f.pushed, f.pageBytes > 0
	msg.Journals, msg.JournalsDropped = nil, f.dropped
	f.pushed, f.bytes, f.dropped, f.pageBytes = nil, 0, false, 0
	f.mu.Unlock()
	if pages {
		token(f.sent)
	}
	var last *apiv1.Journal
	for i, r := range pushed {
		if i == 0 || r.Function != pushed[i-1].Function {
			last = &apiv1.Journal{TaskId: r.Function.String()}
			msg.Journals = append(msg.Journals, last)
		}
		if last.Entries = r.Entry; r.Call != nil {
			last.Calls = append(last.Calls, wireCall(r.Call))
		}
	}
}

// queueRead adds a read, and reports whether the caller must start the goroutine that answers them.
func (f *journalFeed) queueRead(r *apiv1.Report) (start bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reads = append(f.reads, r)
	start, f.reading = !f.reading, true
	return start
}

// nextRead returns the next read once the writer has taken the earlier pages, or nil if none is left.
func (f *journalFeed) nextRead(ctx context.Context) *apiv1.Report {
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

// countPage adds the size of a response to the pages that the writer has not taken yet.
func (f *journalFeed) countPage(bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pageBytes += bytes
}

// answerReads answers the ReadReports of a stream in order. A read may wait for this node to catch up, so it does
// not run on the goroutine that receives reports.
func (ws *workStream) answerReads(ctx context.Context) {
	for r := ws.feed.nextRead(ctx); r != nil; r = ws.feed.nextRead(ctx) {
		a, size := reportAnswer{call: r.Call}, 0
		if a.journal, a.at, a.err = ws.readCalls(ctx, r); a.err == nil {
			size = len(a.journal.Caller.GetInput())
			for _, c := range a.journal.Calls {
				size += pushOverhead + len(c.Output)
			}
		}
		ws.box.put(a, true)
		ws.feed.countPage(size)
		token(ws.box.wake) // the writer may have taken the page before it was counted
	}
}

// readCalls reads a page of calls under the lease of a function or an inline step. The View includes the lease and every entry
// that will not be pushed any more, so the worker misses no result.
func (ws *workStream) readCalls(ctx context.Context, r *apiv1.Report) (*apiv1.Journal, fsm.Position, error) {
	id, err := taskID("taskId", r.TaskId)
	if err != nil {
		return nil, fsm.Position{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	lease, index := fsm.Lease(r.Lease), ws.s.waiters.journals.pushedUpTo()
	v, err := ws.s.waiters.viewAt(ctx, index)
	if err == nil && !v.HasSeen(lease) {
		v, err = ws.s.gate.Linearizable(ctx)
	}
	if err != nil {
		return nil, fsm.Position{}, ws.s.noted(err)
	}
	if rej := v.CheckFunctionLease(id, lease, ws.feed.queues); rej != nil {
		return nil, fsm.Position{}, rej
	}
	read := r.GetRead()
	caller, err := ws.inlineCaller(ctx, v, id, read)
	if err != nil {
		return nil, fsm.Position{}, err
	}
	if caller.GetLoaded() {
		return &apiv1.Journal{TaskId: r.TaskId, Caller: caller}, position(v), nil
	}
	page, rej := v.Calls(fsm.CallQuery{
		Exec: v.ReplayedExecution(id.Exec), From: read.GetFrom(), AboveEntry: read.GetAboveEntry(), Protocol: max(1, read.GetProtocol()), OrderedInbox: read.GetOrderedInbox(),
	})
	if rej != nil {
		return nil, fsm.Position{}, rej
	}
	if len(caller.GetInput()) > largeCallerInput {
		page.Calls, page.Next = nil, 1
	}
	if err := v.DecryptCalls(&page, ws.s.deps.Secrets.Open); err != nil {
		return nil, fsm.Position{}, ws.s.noted(err)
	}
	journal := wireJournal(r.TaskId, &page)
	journal.Caller = caller
	return journal, position(v), nil
}
