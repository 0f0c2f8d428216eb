package history

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

const patience = 30 * time.Second

func TestReadersSeeWhatIsBeingWritten(t *testing.T) {
	s := open(t, small(t.TempDir()))
	writes, goOn := make(chan struct{}), make(chan struct{})
	s.committed = func() { writes <- struct{}{}; <-goOn }
	k := kept(1, 1)
	entry{left: []*types.Kept{k}}.add(t, s, 1)
	done := make(chan error, 1)
	go func() { done <- s.Sync(context.Background(), 1) }()
	<-writes
	entry{left: []*types.Kept{kept(2, 1)}}.add(t, s, 2)
	for _, n := range []int{1, 2} {
		if got, err := s.Get(kept(n, 1).Exec, 2); err != nil || got == nil {
			t.Errorf("execution %d while the disk is written: %v, %v", n, got, err)
		}
	}
	if n := len(all(t, s, Scan{At: 2})); n != 2 || s.Count(2, 0, "", Never).Number != 2 {
		t.Errorf("%d found and %d counted, want 2", n, s.Count(2, 0, "", Never).Number)
	}
	s.committed = func() {}
	close(goOn)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func TestSlowDiskMakesTheLogWait(t *testing.T) {
	s := open(t, Options{Dir: t.TempDir()})
	writes, goOn := make(chan struct{}, 100), make(chan struct{})
	s.committed = func() { writes <- struct{}{}; <-goOn }
	for index := uint64(1); index <= waitingMost; index++ {
		if err := s.Add(index, []Archived{leaving(kept(int(index), index))}, nil); err != nil {
			t.Fatal(err)
		}
	}
	<-writes
	room := make(chan error, 1)
	go func() { room <- s.Room() }()
	select {
	case err := <-room:
		t.Fatalf("there is room while %d executions wait: %v", waitingMost, err)
	default:
	}
	close(goOn)
	if err := <-room; err != nil {
		t.Fatal(err)
	}
}

func TestFailingDiskIsToldToWhoeverAdds(t *testing.T) {
	s := open(t, Options{Dir: t.TempDir()})
	entry{left: []*types.Kept{kept(1, 1)}}.add(t, s, 1)
	if err := s.Sync(context.Background(), 1); err != nil {
		t.Fatal(err)
	}
	if err := s.files[0].db.Close(); err != nil { // simulates a failed disk
		t.Fatal(err)
	}
	entry{left: []*types.Kept{kept(2, 1)}}.add(t, s, 2)
	if err := s.Sync(context.Background(), 2); err == nil {
		t.Fatal("Sync has no error")
	}
	if s.Add(3, nil, nil) == nil || s.Room() == nil || s.Skip(9) == nil {
		t.Error("the store takes more")
	}
}

// TestEverybodyAtOnce calls all methods while entries are added, for the race detector.
func TestEverybodyAtOnce(t *testing.T) {
	seed.SkipIfShort(t)
	s, other := open(t, small(t.TempDir())), open(t, small(""))
	const entries = 2_000
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	defer wg.Wait()
	defer cancel()
	loop := func(do func() error) {
		wg.Go(func() {
			for ctx.Err() == nil {
				if err := do(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	loop(func() error { _, err := s.Get(kept(50, 50).Exec, s.Through()); return err })
	loop(func() error {
		last := Key{}
		for k, err := range s.Scan(Scan{At: s.Through(), Any: [][]uint64{{termOf("c3")}}}) {
			if err != nil {
				return err
			}
			here := Key{k.Created, k.Exec}
			if !last.IsZero() && here.Compare(last) >= 0 {
				return errors.New("the order is wrong")
			}
			last = here
		}
		return nil
	})
	loop(func() error { s.Count(s.Through(), 0, "orders-1", Never); s.Usage(); return nil })
	loop(func() error {
		before := types.Micros(10 * s.Through() / 2)
		_, err := s.Trim(Retention{At: s.Through(), Expired: func(_ string, _ types.Status, left types.Micros) bool { return left < before }})
		return err
	})
	loop(func() error {
		p, err := s.Export(Range{other.Through(), s.Through()}, 5000)
		if err != nil || p.Range.Empty() {
			return err
		}
		return errors.Join(other.Skip(p.Range.To), other.Import(p))
	})
	for index := uint64(1); index <= entries; index++ {
		e := entry{left: []*types.Kept{kept(int(index), index)}}
		if index%50 == 0 {
			e.back = []types.ExecID{kept(int(index-30), index-30).Exec}
		}
		e.add(t, s, index)
		if index%100 == 0 {
			if err := s.Sync(ctx, index); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestFilledHoleIsNewerThanWhatIsInMemory archives an execution before a hole, and again inside the hole.
func TestFilledHoleIsNewerThanWhatIsInMemory(t *testing.T) {
	s, other := open(t, small(t.TempDir())), open(t, small(""))
	first, again := kept(1, 1), kept(1, 1)
	first.Left, again.Left, again.Status = 2, 4, types.Terminated
	for index, e := range []entry{{}, {left: []*types.Kept{first}}, {back: []types.ExecID{first.Exec}}, {left: []*types.Kept{again}}} {
		e.add(t, other, uint64(index+1))
		if index < 2 {
			e.add(t, s, uint64(index+1))
		}
	}
	p, err := other.Export(Range{0, 4}, 0)
	if err = errors.Join(err, s.Skip(4), s.Import(p)); err != nil {
		t.Fatal(err)
	}
	for at, want := range map[uint64]types.Status{2: first.Status, 4: again.Status} {
		if k, err := s.Get(first.Exec, at); err != nil || k == nil || k.Status != want {
			t.Errorf("at %d: %v, %v, want it %v", at, k, err, want)
		}
	}
	if k, err := s.Get(first.Exec, 3); err != nil || k != nil {
		t.Errorf("at 3, when it was in State: %v, %v", k, err)
	}
}

func TestLogWaitsForTwoLargeExecutionsAndNotForOne(t *testing.T) {
	s := open(t, Options{Dir: t.TempDir()})
	goOn := make(chan struct{})
	release := sync.OnceFunc(func() { close(goOn) })
	defer release()
	add := func(index uint64) {
		k := kept(int(index), index)
		slow := Archived{Exec: k.Exec, Size: 2 * waitingBytes, Keep: func() *types.Kept { <-goOn; return k }}
		if err := s.Add(index, []Archived{slow}, nil); err != nil {
			t.Fatal(err)
		}
	}
	add(1)
	if err := s.Room(); err != nil {
		t.Fatal(err)
	}
	add(2)
	s.mu.Lock()
	room := s.hasRoom()
	s.mu.Unlock()
	if room {
		t.Error("there is room beside two")
	}
	release()
	if err := s.Room(); err != nil {
		t.Fatal(err)
	}
}
