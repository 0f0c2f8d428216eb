package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/fsm"
)

// testDay stands for the day between two full backups.
const testDay = time.Minute

// shelf is a place in memory.
type shelf struct {
	mu      sync.Mutex
	objects map[string][]byte
	fault   error
	hangs   string // puts of names with this in them do so until they are given up
	refuses string // and of names with this in them fail
}

func (s *shelf) String() string { return "the shelf" }

func (s *shelf) set(fault error, hangs string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault, s.hangs = fault, hangs
}

func (s *shelf) Put(ctx context.Context, name string, r io.Reader) error {
	b, err := io.ReadAll(r)
	s.mu.Lock()
	fault, hangs := errors.Join(s.fault, err), s.hangs
	if s.refuses != "" && strings.Contains(name, s.refuses) {
		fault = errors.New("it refuses " + s.refuses)
	}
	s.mu.Unlock()
	if hangs != "" && strings.Contains(name, hangs) {
		<-ctx.Done()
		return ctx.Err()
	}
	if fault != nil {
		return fault
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[name] = b
	return nil
}

func (s *shelf) Get(_ context.Context, name string) (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, ok := s.objects[name]
	if !ok {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return io.NopCloser(bytes.NewReader(b)), s.fault
}

func (s *shelf) List(_ context.Context, prefix string) (out []store.Object, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		if strings.HasPrefix(name, prefix) {
			out = append(out, store.Object{Name: name, Size: int64(len(s.objects[name]))})
		}
	}
	return out, s.fault
}

func (s *shelf) Delete(_ context.Context, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, name)
	return s.fault
}

// names lists the objects whose names have a text in them.
func (s *shelf) names(part string) (out []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.objects {
		if strings.Contains(name, part) {
			out = append(out, name)
		}
	}
	return slices.Sorted(slices.Values(out))
}

// kept runs a cluster whose nodes keep backups on a shelf.
type kept struct {
	*testCluster
	shelf *shelf
	runs  map[*node]func() // end the archiver of a node
	of    map[*node]*Uploader
}

func keep(c *testCluster) *kept {
	k := &kept{testCluster: c, shelf: &shelf{objects: map[string][]byte{}}, runs: map[*node]func(){}, of: map[*node]*Uploader{}}
	for _, n := range c.nodes {
		k.run(n)
	}
	return k
}

func (k *kept) run(n *node) {
	a := NewUploader(n.p, k.shelf, 7*testDay, "test", quiet)
	a.every = testDay
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { a.Run(ctx); close(done) }()
	k.of[n], k.runs[n] = a, func() { cancel(); <-done }
}

func (k *kept) stop() {
	for _, stop := range k.runs {
		stop()
	}
	k.stopAll()
}

// saved waits until all that was acknowledged is in the dst, and gives the View.
func (k *kept) saved() fsm.View {
	k.t.Helper()
	v := k.view()
	k.until(time.Minute, "complete backup", func() bool {
		a := k.of[k.leader()]
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.saved >= v.Index()
	})
	return v
}

// rebuilt restores, and compares with what the cluster had.
func (k *kept) rebuilt(t store.Target, want fsm.View) *Backup {
	k.t.Helper()
	b, err := Load(context.Background(), k.shelf, t, func(damage error) { k.t.Errorf("told %v", damage) })
	if err != nil {
		k.t.Fatalf("to %+v: %v", t, err)
	}
	if b.Digest() != want.Digest() || b.Index != want.Index() {
		k.t.Errorf("to %+v: got index %d, digest %v, want %d, %v", t, b.Index, b.Digest(), want.Index(), want.Digest())
	}
	return b
}

func (k *kept) verified(damaged int) {
	k.t.Helper()
	lines, err := store.Timelines(context.Background(), k.shelf)
	if err != nil || len(lines) != 1 {
		k.t.Fatalf("got %v, %v, want one cluster", lines, err)
	}
	var told []error
	if _, err := Verify(context.Background(), k.shelf, lines[0], func(d error) { told = append(told, d) }); err != nil || len(told) != damaged {
		k.t.Errorf("told %v, %v, want %d damaged", told, err, damaged)
	}
}

// TestBackupsRestoreToAnyIndexAndTime compares digests with those that the cluster had.
func TestBackupsRestoreToAnyIndexAndTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 3))
		defer k.stop()
		var views []fsm.View
		for i := range 40 {
			l := k.leader()
			k.write(fmt.Sprint("type-", i))
			v := k.view()
			views = append(views, v)
			time.Sleep(time.Duration(i%4)*time.Second + 10*time.Millisecond)
			if i == 20 {
				if _, err := l.p.Members.Transfer(context.Background(), fsm.NodeID{}); err != nil {
					t.Fatal(err)
				}
			}
		}
		k.saved()
		first := store.Part{}
		if lines, err := store.Timelines(t.Context(), k.shelf); err == nil && len(lines) == 1 {
			first = lines[0].Fulls[0]
		}
		tried := 0
		for _, v := range views {
			if v.Index() < first.To {
				continue
			}
			tried++
			k.rebuilt(store.Target{Index: v.Index()}, v)
			k.rebuilt(store.Target{Time: moment(v.Time())}, v)
		}
		if tried < 30 {
			t.Errorf("only %d indexes were tried", tried)
		}
		k.rebuilt(store.Target{}, views[len(views)-1])
		k.verified(0)
		if n := len(k.shelf.names("log-")); n > 3 {
			t.Errorf("the log of two leaders is in %d objects, want few", n)
		}
	})
}

func TestBackupsGoOnWhenALeaderDiesOverOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 3))
		defer k.stop()
		for _, kind := range []string{"full-", "log-"} {
			k.shelf.set(nil, kind)
			l := k.leader()
			k.write(kind)
			time.Sleep(3 * archiveEvery)
			k.runs[l]()
			l.stop()
			k.shelf.set(nil, "")
			k.write(kind + "after")
			k.rebuilt(store.Target{}, k.saved())
			l.start()
			k.run(l)
		}
		k.verified(0)
	})
}

// busy is a shelf where something happens before the log is read.
type busy struct {
	*shelf
	first func()
}

func (b *busy) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if first := b.first; first != nil && strings.Contains(name, "log-") {
		b.first = nil
		first()
	}
	return b.shelf.Get(ctx, name)
}

func TestBackupsOfAClusterAtWorkCanBeReadAndRestored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		k.saved()
		k.write("before")
		v := k.saved()
		work := &busy{k.shelf, func() { k.write("meanwhile"); k.saved() }}
		b, err := Load(t.Context(), work, store.Target{}, nil)
		if err != nil || b.Digest() != v.Digest() || work.first != nil {
			t.Errorf("got %v, want what was there when it began", err)
		}
		lines, err := store.Timelines(t.Context(), k.shelf)
		if err != nil {
			t.Fatal(err)
		}
		work.first = func() { k.write("again"); v = k.saved() }
		if b, err := Verify(t.Context(), work, lines[0], nil); err != nil || b.Digest() != v.Digest() {
			t.Errorf("got %v, want it verified up to the end", err)
		}
	})
}

func TestANodeThatStopsSavesItsBackupFirst(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		n := k.leader()
		k.write("before")
		k.saved()
		k.write("last")
		v := k.view()
		k.runs[n]()
		k.of[n].Finish(t.Context())
		k.rebuilt(store.Target{}, v)
	})
}

func TestAPlaceForBackupsMayFailForAWhile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		n := k.leader()
		k.write("before")
		k.saved()
		k.shelf.set(errors.New("it is full"), "")
		for i := range 10 {
			k.write(fmt.Sprint("meanwhile-", i))
			time.Sleep(archiveEvery)
		}
		if err := k.of[n].Check(); err == nil || !strings.Contains(err.Error(), "it is full") {
			t.Errorf("the check tells %v", err)
		}
		k.of[n].mu.Lock()
		age := time.Since(k.of[n].complete)
		k.of[n].mu.Unlock()
		if f := k.of[n].Figures(); len(f) != 2 || age < 40*time.Second {
			t.Errorf("got %v, and an age of %s", f, age)
		}
		k.shelf.set(nil, "")
		k.rebuilt(store.Target{}, k.saved())
		if err := k.of[n].Check(); err != nil {
			t.Errorf("the check still tells %v", err)
		}
		k.verified(0)
	})
}

func TestAFullBackupThatFailsIsToldUntilThereIsOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		k.shelf.mu.Lock()
		k.shelf.refuses = "full-"
		k.shelf.mu.Unlock()
		n := k.leader()
		k.until(time.Minute, "warning", func() bool { return k.of[n].Check() != nil })
		for i := range 60 {
			if err := k.of[n].Check(); err == nil || !strings.Contains(err.Error(), "it refuses full-") {
				t.Fatalf("after %d seconds the check tells %v", i, err)
			}
			time.Sleep(time.Second)
		}
		k.shelf.mu.Lock()
		k.shelf.refuses = ""
		k.shelf.mu.Unlock()
		k.rebuilt(store.Target{}, k.saved())
	})
}

// TestAFullBackupFollowsALogThatWasCut has the log cut while the place fails.
func TestAFullBackupFollowsALogThatWasCut(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1, fastMaintenance))
		defer k.stop()
		n := k.leader()
		k.write("before")
		before := k.saved()
		k.shelf.set(errors.New("it is gone"), "")
		for i := range 20 {
			k.write(fmt.Sprint("meanwhile-", i))
		}
		if err := n.p.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
		lost := n.p.Replica.View()
		k.write("after")
		k.shelf.set(nil, "")
		k.rebuilt(store.Target{}, k.saved())
		k.rebuilt(store.Target{Index: before.Index()}, before)
		if full := k.shelf.names("full-"); len(full) != 2 {
			t.Errorf("got %v, want two full backups", full)
		}
		if _, err := Load(t.Context(), k.shelf, store.Target{Index: lost.Index() - 3}, nil); err == nil || !strings.Contains(err.Error(), fmt.Sprint("are missing: one can go to index ", before.Index())) {
			t.Errorf("to what was cut: got %v", err)
		}
		k.verified(0)
	})
}

func TestDamagedBackupsAreNamedAndDoneWithout(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		for day := range 3 {
			k.write(fmt.Sprint("day-", day))
			k.until(time.Hour, "full backup of the day", func() bool { return len(k.shelf.names("full-")) > day })
			time.Sleep(testDay)
		}
		full := k.shelf.names("full-")
		k.write("last")
		k.until(time.Hour, "full backup", func() bool { return len(k.shelf.names("full-")) > len(full) })
		k.write("behind")
		v := k.saved()
		full = k.shelf.names("full-")
		damage := func(name string) (undo func()) {
			whole := k.shelf.objects[name]
			b := bytes.Clone(whole)
			b[len(b)/2] ^= 8
			k.shelf.objects[name] = b
			return func() { k.shelf.objects[name] = whole }
		}
		undo := damage(full[len(full)-1])
		k.verified(1)
		var told []string
		b, err := Load(t.Context(), k.shelf, store.Target{}, func(d error) { told = append(told, d.Error()) })
		if err != nil || b.Digest() != v.Digest() || len(told) != 1 || !strings.HasPrefix(told[0], full[len(full)-1]+" is damaged: ") {
			t.Errorf("got %v, told %v, want the same state by way of the full backup before", err, told)
		}
		undo()
		logs := k.shelf.names("log-")
		defer damage(logs[len(logs)-1])()
		k.verified(1)
		if _, err := Load(t.Context(), k.shelf, store.Target{Index: v.Index()}, func(error) {}); err == nil || !strings.Contains(err.Error(), "the backups end before that, with index") {
			t.Errorf("with a damaged log: got %v", err)
		}
	})
}

// TestEachRestoreOfABackupIsAnotherIncarnation goes back to before a restore that did not help. Workers
// of both older clusters may still be there.
func TestEachRestoreOfABackupIsAnotherIncarnation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		n := k.leader()
		k.write("good")
		good := k.saved()
		k.write("bad")
		k.saved()
		for want := uint8(1); want <= 3; want++ {
			b, err := Load(t.Context(), k.shelf, store.Target{Index: good.Index(), Cluster: n.p.Cluster}, nil)
			if err == nil {
				err = b.leave()
			}
			if err != nil {
				t.Fatal(err)
			}
			v := b.state.View()
			if v.Incarnation() != want {
				t.Errorf("got incarnation %d, want %d", v.Incarnation(), want)
			}
			b.Cluster, b.Index = strings.Repeat(fmt.Sprint(want), 32), v.Index()
			var file bytes.Buffer
			z := newPacker(&file)
			if err := errors.Join(writeState(z, b.Info, v), z.Close()); err != nil {
				t.Fatal(err)
			}
			if _, err := Save(t.Context(), k.shelf, b, &file); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestOldBackupsAreDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		k := keep(newCluster(t, 1))
		defer k.stop()
		for day := range 12 {
			k.write(fmt.Sprint("day-", day))
			k.saved()
			time.Sleep(testDay)
		}
		if full := k.shelf.names("full-"); len(full) < 7 || len(full) > 9 {
			t.Errorf("got %v, want those of the last week and one before", full)
		}
		k.verified(0)
	})
}
