package load

import (
	"context"
	"fmt"
	"runtime"

	"github.com/pawlhq/pawl/fsm"
)

// Fairness reports how long a small tenant waits for the backlog of a large one.
type Fairness struct {
	Backlog int `json:"backlog"`
	Tasks   int `json:"tasks"` // of the small tenant
	// Leases is the number of leases up to and including the last task of the small tenant.
	Leases int `json:"leases"`
}

// KeyMemory reports the heap memory that a policy adds for a key with one task.
type KeyMemory struct {
	Keys         int   `json:"keys"`
	QueuedBytes  int64 `json:"queued_bytes_each"`
	RunningBytes int64 `json:"running_bytes_each"` // includes the rate window
}

// Churn reports the size of the state machine after many keys were used once and have expired.
type Churn struct {
	Keys     int `json:"keys"`
	KeysLeft int `json:"keys_left"`
	// RowsLeft and BytesLeft are the growth of all tables and of the heap.
	RowsLeft  int   `json:"rows_left"`
	BytesLeft int64 `json:"bytes_left"`
}

const (
	smallTenantTasks = 10
	// maxMemoryKeys is enough to make fixed costs negligible.
	maxMemoryKeys = 100_000
)

// bareState applies entries to a state machine without a log. Each entry advances the time by one millisecond.
type bareState struct {
	fsm.Machine
	last  *fsm.Applied
	slots uint64
	err   error // the first rejection
}

// newBareState returns a state machine with the workflow bench_fan, and with a policy unless that is nil.
func newBareState(policy []byte) *bareState {
	s := &bareState{Machine: fsm.NewMachine(1)}
	s.do(&fsm.SetStay{For: fsm.MinStay})
	s.do(&fsm.PutDefinition{Source: []byte(fanned)})
	if policy != nil {
		s.do(&fsm.PutPolicy{Source: policy})
	}
	return s
}

// apply applies an entry and all background work that follows from it, and returns the entry's leases.
func (s *bareState) apply(e *fsm.Entry) []fsm.Leased {
	e.Time, e.Work = max(e.Time, s.Now()+1), fsm.MaxWork
	s.last = s.Apply(s.Index()+1, e)
	for _, r := range s.last.Results {
		if r.Rejection != nil && s.err == nil {
			s.err = r.Rejection
		}
	}
	leases := append([]fsm.Leased(nil), s.last.Grants...)
	for s.last.More {
		s.last = s.Apply(s.Index()+1, &fsm.Entry{Time: s.Now(), Work: fsm.MaxWork})
	}
	return leases
}

func (s *bareState) do(body fsm.Body) { s.apply(&fsm.Entry{Commands: []*fsm.Command{{Body: body}}}) }

// enqueue queues n tasks with the keys key(0) to key(n-1).
func (s *bareState) enqueue(ctx context.Context, n int, key func(i int) int) error {
	for first := 0; first < n && s.err == nil; first += fillWidth {
		s.do(&fsm.StartExecution{Name: "bench_fan", Input: forkInput(min(fillWidth, n-first), func(i int) int { return key(first + i) })})
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return s.err
}

// lease offers up to fsm.MaxOffers worker slots.
func (s *bareState) lease(slots int) []fsm.Leased {
	e := &fsm.Entry{}
	for range min(slots, fsm.MaxOffers) {
		s.slots++
		e.Offers = append(e.Offers, fsm.Offer{Slot: fsm.Slot{Node: fsm.NodeID{1}, Boot: 1, N: s.slots}, Queue: "bench_1", Worker: "bench"})
	}
	return s.apply(e)
}

// leaseAll leases n tasks, and passes each batch to handle.
func (s *bareState) leaseAll(n int, handle func([]fsm.Leased)) error {
	for n > 0 && s.err == nil {
		leases := s.lease(n)
		if len(leases) == 0 {
			return fmt.Errorf("%d queued tasks were not leased", n)
		}
		n -= len(leases)
		handle(leases)
	}
	return s.err
}

func (s *bareState) complete(leases []fsm.Leased) {
	e := &fsm.Entry{}
	for _, l := range leases {
		e.Commands = append(e.Commands, &fsm.Command{Body: &fsm.CompleteTask{Task: l.Task, Lease: l.Lease}})
	}
	s.apply(e)
}

func (s *bareState) rows() (n int) {
	for table := range s.View().Tables() {
		for range table.Rows {
			n++
		}
	}
	return n
}

// heapBytes returns the live heap of the process, which includes s.
func (s *bareState) heapBytes() int64 {
	runtime.GC()
	runtime.GC() // The second cycle empties the pools.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	runtime.KeepAlive(s)
	return int64(m.HeapAlloc)
}

func measureFairness(ctx context.Context, backlog int) (*Fairness, error) {
	s := newBareState(policySource(1))
	if err := s.enqueue(ctx, backlog, func(int) int { return 0 }); err != nil {
		return nil, err
	}
	out := &Fairness{Backlog: backlog, Tasks: smallTenantTasks}
	s.do(&fsm.StartExecution{Name: "bench_fan", Input: forkInput(out.Tasks, func(int) int { return 1 })})
	if s.err != nil {
		return nil, s.err
	}
	for left := out.Tasks; left > 0; out.Leases++ {
		leases := s.lease(1)
		if len(leases) == 0 {
			return nil, fmt.Errorf("%d tasks of the small tenant were not leased", left)
		}
		small, _ := s.View().PolicyKey(benchPolicy, "tenant-1")
		left = small.Waiting
		s.complete(leases)
	}
	return out, s.err
}

// measureKeyMemory compares two state machines with the same tasks, of which only the second has a policy.
func measureKeyMemory(ctx context.Context, keys int) (*KeyMemory, error) {
	var queued, running [2]int64
	for i, policy := range [][]byte{nil, policySource(86_400)} {
		s := newBareState(policy)
		empty := s.heapBytes()
		if err := s.enqueue(ctx, keys, func(i int) int { return i }); err != nil {
			return nil, err
		}
		queued[i] = s.heapBytes() - empty
		if err := s.leaseAll(keys, func([]fsm.Leased) {}); err != nil {
			return nil, err
		}
		running[i] = s.heapBytes() - empty
	}
	return &KeyMemory{Keys: keys, QueuedBytes: (queued[1] - queued[0]) / int64(keys), RunningBytes: (running[1] - running[0]) / int64(keys)}, nil
}

// measureChurn runs one task for each key. A first batch of other keys creates the queue and the reusable buffers.
func measureChurn(ctx context.Context, keys int) (*Churn, error) {
	s := newBareState(policySource(1))
	use := func(from, to int) error {
		for first := from; first < to; first += fillWidth {
			n := min(fillWidth, to-first)
			if err := s.enqueue(ctx, n, func(i int) int { return first + i }); err != nil {
				return err
			}
			if err := s.leaseAll(n, s.complete); err != nil {
				return err
			}
			s.apply(&fsm.Entry{Time: s.Now() + 100}) // about the throughput of real nodes
		}
		for range 2 { // The keys expire, and the executions are archived.
			s.apply(&fsm.Entry{Time: s.Now() + 60_000})
		}
		return s.err
	}
	if err := use(-fillWidth, 0); err != nil {
		return nil, err
	}
	rows, heap := s.rows(), s.heapBytes()
	if err := use(0, keys); err != nil {
		return nil, err
	}
	return &Churn{Keys: keys, KeysLeft: s.View().PolicyUsage(benchPolicy).Keys, RowsLeft: s.rows() - rows, BytesLeft: s.heapBytes() - heap}, nil
}
