package builtin

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/meter"
)

// Parking keeps the room of the workers until tasks are leased to it.
type Parking interface {
	// Park opens s.Credit slots. Leases come on the channel, which is closed when
	// there will be no more, soon after ctx has ended.
	Park(ctx context.Context, s fsm.SlotSpec) (fsm.StreamID, <-chan fsm.Leased, error)
	// Credit opens n more slots of a stream.
	Credit(stream fsm.StreamID, n int)
	// Extend notes a sign of life for a lease, and does not wait for the log. A
	// *fsm.Rejection says that the lease is over.
	Extend(ctx context.Context, task fsm.TaskID, lease fsm.Lease) error
}

// Proposer takes answers to the log.
type Proposer interface {
	// Propose answers once the command is applied, or with an error for which
	// fsm.Definite says whether that can still happen.
	Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error)
}

// Views gives what the inputs of tasks leave out.
type Views interface {
	// AtLeast gives a view at or after p.
	AtLeast(ctx context.Context, p fsm.Position) (fsm.View, error)
	// Stale gives what the node has, and how old it may be.
	Stale() (fsm.View, time.Duration)
	// Open gives the value of a secret from what is stored of it.
	Open(name, sealed string) (string, error)
}

const (
	// maxReports bounds the answers of a kind that are on their way to the log.
	maxReports = 256
	// reportPause is the time before an answer that was not taken is proposed again;
	// it doubles up to reportPauseMax, until the lease is over.
	reportPause    = 20 * time.Millisecond
	reportPauseMax = time.Second
	// parkPause is the time between two tries to find room in the scheduler.
	parkPause = 250 * time.Millisecond
	// openPause is the time between two looks at whether a kind is open.
	openPause = time.Second
	// returnWithin bounds how long leases are given back when a node stops. One that
	// is not runs out by itself.
	returnWithin = 2 * time.Second
	// leaseTime is what a task without a response time gets.
	leaseTime = 15 * time.Second
)

// Kind is one kind of work that the machine leases to the server itself.
type Kind struct {
	Queues []fsm.Queue
	// Room is how many leases a node takes at once, those included whose answers are
	// not yet taken.
	Room int
	// Open reports whether the node takes work of the kind now; it is asked once in a
	// while. What the node has already it finishes. Without it the kind is always open.
	Open func() bool
	// Renew keeps a lease alive for as long as Do works on it. Without it Do has the
	// time of the lease.
	Renew bool
	// Do works on a leased task until it has the answer, a command with the lease. When
	// it has none, because ctx has ended, it says so with done false, and the lease is
	// given back or runs out. ctx ends at the latest when the answer is taken.
	Do func(ctx context.Context, l fsm.Leased) (answer fsm.Body, done bool)
	// Failure is the answer instead of one that the machine does not take.
	Failure func(l fsm.Leased, why string) fsm.Body
	// Log returns a line for the task's log that explains an answer, or "". It may be nil.
	Log func(l fsm.Leased, answer fsm.Body) string
}

// Workers serves the kinds of one node: it leases their tasks, has them done, and
// reports.
type Workers struct {
	name string
	// kinds returns the kinds of each namespace. All lists have the order and the Room of the default namespace's.
	kinds    func() map[fsm.Namespace][]Kind
	parking  Parking
	proposer Proposer
	log      *slog.Logger
	times    meter.Calls
}

// NewWorkers makes the workers of a node, which are called name there. They do nothing
// until Run.
func NewWorkers(name string, parking Parking, proposer Proposer, log *slog.Logger, kinds ...Kind) *Workers {
	only := map[fsm.Namespace][]Kind{fsm.DefaultNamespace: kinds}
	return NewNamespaceWorkers(name, parking, proposer, log, func() map[fsm.Namespace][]Kind { return only })
}

// NewNamespaceWorkers is NewWorkers for a changing set of namespaces, which share the Room of each kind. While all of
// those slots are in use, a namespace that has few of them gets reserve slots.
func NewNamespaceWorkers(name string, parking Parking, proposer Proposer, log *slog.Logger, kinds func() map[fsm.Namespace][]Kind) *Workers {
	return &Workers{name: name, kinds: kinds, parking: parking, proposer: proposer, log: log}
}

// Run serves until stop is closed; then it gives back what it has not done. When ctx
// ends it returns at once, and its leases run out by themselves. It is called once.
func (w *Workers) Run(ctx context.Context, stop <-chan struct{}) {
	parked, leave := context.WithCancel(ctx)
	defer leave()
	var running sync.WaitGroup
	running.Go(func() {
		select {
		case <-stop:
			leave()
		case <-parked.Done():
		}
	})
	for i, k := range w.kinds()[fsm.DefaultNamespace] {
		b := &bench{Workers: w, index: i, room: k.Room, reports: make(chan struct{}, maxReports), held: map[fsm.Namespace]int{}}
		running.Go(func() { b.run(ctx, parked) })
	}
	running.Wait()
}

// bench is where the work of one kind is done.
type bench struct {
	*Workers
	index   int // of the kind in each namespace's list
	room    int
	reports chan struct{} // a place for each answer under way

	mu       sync.Mutex
	stream   fsm.StreamID          // the newest stream of the shared slots
	busy     int                   // the leases that occupy a shared slot
	held     map[fsm.Namespace]int // the leases that occupy a shared slot or a reserve slot
	reserves reserves              // of the newest stream
}

func (w *bench) run(ctx, parked context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	for parked.Err() == nil {
		kinds, queues := w.served()
		if len(queues) == 0 {
			syncx.Sleep(parked, openPause)
			continue
		}
		open, shut := w.whileServed(parked, queues)
		err := w.serve(ctx, parked, open, kinds, queues, &tasks)
		if open.Err() == nil {
			w.log.Warn("failed to register a built-in worker", "queues", fsm.UnscopeAll(fsm.DefaultNamespace, queues), "err", err)
			syncx.Sleep(parked, parkPause)
		}
		shut()
	}
}

// served returns the kind of each namespace in which it is open, and their scoped queues.
func (w *bench) served() (kinds map[fsm.Namespace]*Kind, queues []fsm.Queue) {
	all := w.kinds()
	kinds = make(map[fsm.Namespace]*Kind, len(all))
	for _, n := range slices.Sorted(maps.Keys(all)) {
		if k := &all[n][w.index]; k.Open == nil || k.Open() {
			kinds[n], queues = k, append(queues, fsm.ScopeAll(n, k.Queues)...)
		}
	}
	return kinds, queues
}

// whileServed returns a context that ends when the queues to serve have changed. Until then, it reviews the reserves periodically.
func (w *bench) whileServed(parked context.Context, queues []fsm.Queue) (context.Context, context.CancelFunc) {
	open, shut := context.WithCancel(parked)
	go func() {
		defer shut()
		for syncx.Sleep(open, openPause) {
			if _, now := w.served(); !slices.Equal(now, queues) {
				return
			}
			w.reviewReserves()
		}
	}()
	return open, shut
}

// serve parks once and starts each task that is leased, until open ends, or the stream.
func (w *bench) serve(ctx, parked, open context.Context, kinds map[fsm.Namespace]*Kind, queues []fsm.Queue, tasks *sync.WaitGroup) error {
	start := func(l fsm.Leased, shared bool) {
		tasks.Go(func() { w.do(ctx, parked, kinds[l.Task.Namespace()], l, shared) })
	}
	w.mu.Lock()
	stream, leases, err := w.parking.Park(open, fsm.SlotSpec{Worker: w.name, Queues: queues, Credit: w.room - w.busy})
	w.stream, w.reserves = stream, w.newReserves(open, kinds, tasks, start)
	w.fillReservesLocked()
	w.mu.Unlock()
	defer w.endReserves()
	if err != nil {
		return err
	}
	for l := range leases {
		w.mu.Lock()
		w.busy++
		w.held[l.Task.Namespace()]++
		w.fillReservesLocked()
		w.mu.Unlock()
		start(l, true)
	}
	return errors.New("the task stream of a built-in worker ended")
}

// freeSlot frees the slot of a lease. A shared slot goes to the newest stream, which may not be the one that has
// received the lease.
func (w *bench) freeSlot(n fsm.Namespace, shared bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.held[n]--; w.held[n] == 0 {
		delete(w.held, n)
	}
	if shared {
		w.busy--
		w.parking.Credit(w.stream, 1)
	}
	w.fillReservesLocked()
}

// do answers one lease. Its slot is free again when the work is done, and the answer may
// bring the next task with it.
func (w *bench) do(ctx, parked context.Context, k *Kind, l fsm.Leased, shared bool) {
	leased, cancel := w.leased(ctx, k, l)
	defer cancel()
	working, stop := context.WithCancel(leased)
	defer stop()
	defer context.AfterFunc(parked, stop)()
	begun := time.Now()
	answer, done := k.Do(working, l)
	w.times.Observe(strings.TrimPrefix(string(l.Queue), "$"), outcome(answer, done), time.Since(begun))
	select {
	case w.reports <- struct{}{}:
		defer func() { <-w.reports }()
	case <-leased.Done():
	}
	if done && (&fsm.Command{Body: answer}).Size() > fsm.MaxCommandBytes {
		defer w.freeSlot(l.Task.Namespace(), shared) // maxReports of that size would not fit the memory
	} else {
		w.freeSlot(l.Task.Namespace(), shared)
	}
	switch {
	case done:
		w.report(leased, k, l, answer)
	case parked.Err() != nil && ctx.Err() == nil:
		back, cancel := context.WithTimeout(ctx, returnWithin)
		defer cancel()
		w.propose(back, l, &fsm.ReturnLease{Task: l.Task, Lease: l.Lease})
	}
}

// outcome says in a word what became of a task.
func outcome(answer fsm.Body, done bool) string {
	if !done {
		return "given_back"
	}
	switch a := answer.(type) {
	case *fsm.FailTask:
		return "failed"
	case *fsm.FinishJob:
		if a.Failure != 0 {
			return "failed"
		}
	}
	return "completed"
}

// Figures tells how many tasks were done, and how long they took.
func (w *Workers) Figures() []meter.Sample { return w.times.Samples(meter.Builtin) }

// leased gives a context that ends with the lease: after its time or, when it is
// renewed, when somebody else has the task.
func (w *bench) leased(ctx context.Context, k *Kind, l fsm.Leased) (context.Context, context.CancelFunc) {
	life := time.Duration(l.ResponseMillis) * time.Millisecond
	if life == 0 {
		life = leaseTime
	}
	if !k.Renew {
		return context.WithTimeout(ctx, life)
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for syncx.Sleep(ctx, life/3) {
			var over *fsm.Rejection
			if err := w.parking.Extend(ctx, l.Task, l.Lease); errors.As(err, &over) {
				cancel()
			}
		}
	}()
	return ctx, cancel
}

// report takes an answer to the log. One that the machine does not take is a failure.
func (w *bench) report(ctx context.Context, k *Kind, l fsm.Leased, answer fsm.Body) {
	if k.Log != nil {
		if line := k.Log(l, answer); line != "" {
			w.propose(ctx, l, &fsm.AppendLogs{Task: l.Task, Lines: []fsm.LogLine{{Text: line}}})
		}
	}
	refused := w.propose(ctx, l, answer)
	if refused == nil || refused.Code != fsm.Malformed && refused.Code != fsm.TooLarge {
		return
	}
	w.propose(ctx, l, k.Failure(l, "the result was rejected: "+refused.Message))
}

// propose repeats a command, which its lease makes safe, until it is answered or ctx
// ends. It gives the machine's rejection.
func (w *bench) propose(ctx context.Context, l fsm.Leased, body fsm.Body) *fsm.Rejection {
	c := fsm.NewCommand(l.Task.Namespace(), body)
	for wait := reportPause; ; wait = min(2*wait, reportPauseMax) {
		err := fsm.Validate(c)
		var out fsm.Outcome
		if err == nil {
			out, err = w.proposer.Propose(ctx, c)
		}
		var refused *fsm.Rejection
		switch {
		case err == nil:
			return out.Result.Rejection
		case errors.As(err, &refused):
			return refused
		}
		w.log.Debug("the result of a built-in task was rejected", "err", err)
		if !syncx.Sleep(ctx, wait) {
			return nil
		}
	}
}

// Complete fills the secrets in that a leased task's input names, and what its type
// wants told, from a view that has the entry that leased it. What it returns is stored
// and logged nowhere.
func Complete(ctx context.Context, views Views, l fsm.Leased) (fsm.Leased, error) {
	if !l.NeedsSettings() {
		return l, nil
	}
	_, l, err := completeAt(ctx, views, l)
	return l, err
}

// completeAt is Complete, and gives the view too.
func completeAt(ctx context.Context, views Views, l fsm.Leased) (fsm.View, fsm.Leased, error) {
	v, err := viewOf(ctx, views, l)
	if err != nil {
		return v, l, err
	}
	l, err = v.Complete(l, views.Open)
	return v, l, err
}

// viewOf gives a view that has the entry that leased a task.
func viewOf(ctx context.Context, views Views, l fsm.Leased) (fsm.View, error) {
	v, _ := views.Stale()
	var err error
	if v.Index() < l.Index {
		v, err = views.AtLeast(ctx, fsm.Position{Incarnation: v.Incarnation(), Index: l.Index})
	}
	return v.In(l.Task.Namespace()), err
}
