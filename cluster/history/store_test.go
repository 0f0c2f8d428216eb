package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func termOf(word string) uint64 { return xxh3.HashString(word) }

// kept returns the n-th execution, created by the entry at an index.
func kept(n int, created uint64) *types.Kept {
	name := fmt.Sprintf("orders-%d", n%3)
	return &types.Kept{
		Exec: types.ExecID{Hi: created << 16, Lo: uint64(n)}, Definition: name, Status: types.Completed + types.Status(n%2),
		Created: types.Millis(1000 + 10*(created/2)), LeftAt: types.Micros(1000 + 10*created + 500),
		Body: []byte(fmt.Sprintf(`{"order":%d,"customer":"c%d"}`, n, n%7)), Shared: [][]byte{[]byte("the source of " + name)},
		Terms: []uint64{termOf(name), termOf(fmt.Sprint("c", n%7)), termOf(fmt.Sprint("order", n))}, Key: termOf(fmt.Sprint("order", n)),
	}
}

func leaving(k *types.Kept) Archived {
	return Archived{Exec: k.Exec, Size: len(k.Body) / 2, Keep: func() *types.Kept { return k }}
}

// entry holds the changes that one log entry makes to the history.
type entry struct {
	left []*types.Kept
	back []types.ExecID
}

func (e entry) add(t testing.TB, s *Store, index uint64) {
	t.Helper()
	left := make([]Archived, len(e.left))
	for i, k := range e.left {
		left[i] = leaving(k)
	}
	if err := errors.Join(s.Room(), s.Add(index, left, e.back)); err != nil {
		t.Fatal(err)
	}
}

// model is a log from which the expected result of a read is computed naively.
type model struct {
	rand    *rand.Rand
	entries []entry // starting at index 1
	made    int
	kept    []*types.Kept // currently archived
	state   []*types.Kept // restored, and may be archived again
}

func (m *model) index() uint64 { return uint64(len(m.entries)) }

// grow appends an entry that archives some executions and restores others.
func (m *model) grow() {
	var e entry
	index := m.index() + 1
	for range m.rand.IntN(4) {
		m.made++
		k := kept(m.made, index-min(index, uint64(m.rand.IntN(30))))
		k.Left = index
		e.left = append(e.left, k)
	}
	if len(m.kept) > 0 && m.rand.IntN(6) == 0 {
		at := m.rand.IntN(len(m.kept))
		k := m.kept[at]
		m.kept = slices.Delete(m.kept, at, at+1)
		e.back = append(e.back, k.Exec)
		if m.rand.IntN(2) == 0 {
			m.state = append(m.state, k)
		}
	}
	if len(m.state) > 0 && len(e.back) == 0 && m.rand.IntN(6) == 0 {
		again := *m.state[0]
		again.Left, again.Status, again.LeftAt = index, types.Terminated, again.LeftAt+1000
		m.state = m.state[1:]
		e.left = append(e.left, &again)
	}
	m.kept = append(m.kept, e.left...)
	m.entries = append(m.entries, e)
}

// at returns the executions that a reader at an index should see.
func (m *model) at(index uint64) map[types.ExecID]*types.Kept {
	seen := map[types.ExecID]*types.Kept{}
	for _, e := range m.entries[:index] {
		for _, id := range e.back {
			delete(seen, id)
		}
		for _, k := range e.left {
			seen[k.Exec] = k
		}
	}
	return seen
}

func plain(k *types.Kept) *types.Kept {
	if k == nil {
		return nil
	}
	k = &types.Kept{Exec: k.Exec, Left: k.Left, Definition: k.Definition, Status: k.Status, Created: k.Created, LeftAt: k.LeftAt, Body: k.Body, Shared: k.Shared}
	return k
}

func same(a, b []*types.Kept) bool {
	return len(a) == len(b) && (len(a) == 0 || reflect.DeepEqual(a, b))
}

func all(t testing.TB, s *Store, q Scan) (found []*types.Kept) {
	t.Helper()
	for k, err := range s.Scan(q) {
		if err != nil {
			t.Fatal(err)
		}
		found = append(found, plain(k))
	}
	return found
}

// check compares the results of all read methods at an index with the model.
func (m *model) check(t testing.TB, s *Store, at uint64, expired Expired) {
	t.Helper()
	want := m.at(at)
	var order []*types.Kept
	counted := 0
	for _, k := range want {
		if !expired(k.Definition, k.Status, k.LeftAt) {
			order = append(order, plain(k))
			if k.Definition == "orders-1" && k.Status == types.Failed {
				counted++
			}
		}
	}
	slices.SortFunc(order, func(a, b *types.Kept) int { return Key{b.Created, b.Exec}.Compare(Key{a.Created, a.Exec}) })
	keep := func(some []*types.Kept) []*types.Kept {
		return slices.DeleteFunc(some, func(k *types.Kept) bool { return expired(k.Definition, k.Status, k.LeftAt) })
	}
	if got := keep(all(t, s, Scan{At: at})); !same(order, got) {
		t.Fatalf("newest first at %d (want, got):\n%s", at, cmp.Diff(order, got))
	}
	for n := 1; n <= m.made; n += 1 + m.rand.IntN(5) {
		var id types.ExecID
		for found := range want {
			if found.Lo == uint64(n) {
				id = found
			}
		}
		got, err := s.Get(id, at)
		if k := want[id]; err != nil || k != nil && !expired(k.Definition, k.Status, k.LeftAt) && !reflect.DeepEqual(plain(k), plain(got)) || k == nil && got != nil {
			t.Fatalf("execution %v at %d: got %v, %v; want %v", id, at, got, err, k)
		}
	}
	m.checkScans(t, s, at, order, keep)
	if n := s.Count(at, types.Failed, "orders-1", expired).Number; n != counted {
		t.Fatalf("%d failed of orders-1 at %d, want %d", n, at, counted)
	}
}

func (m *model) checkScans(t testing.TB, s *Store, at uint64, order []*types.Kept, keep func([]*types.Kept) []*types.Kept) {
	t.Helper()
	if len(order)%8 == 1 { // only occasionally, because it takes two more scans
		from, whole := order[len(order)/2].LeftAt.Millis(), all(t, s, Scan{At: at})
		want := keep(slices.DeleteFunc(whole, func(k *types.Kept) bool { return k.LeftAt.Millis() < from }))
		if got := keep(all(t, s, Scan{At: at, LeftFrom: from})); !same(got, want) {
			t.Fatalf("at %d, left from %d: got %d executions, want %d", at, from, len(got), len(want))
		}
	}
	if len(order) == 0 {
		return
	}
	behind := order[m.rand.IntN(len(order))]
	key := termOf(fmt.Sprint("order", behind.Exec.Lo))
	if got := all(t, s, Scan{At: at, Any: [][]uint64{{key}}, Key: key}); !slices.ContainsFunc(got, func(k *types.Kept) bool { return k.Exec == behind.Exec }) {
		t.Fatalf("at %d: %v is not found by its key", at, behind.Exec)
	}
	from, to := order[len(order)-1].Created, behind.Created
	customer := fmt.Sprint("c", m.rand.IntN(7))
	q := Scan{At: at, Any: [][]uint64{{termOf(customer), termOf("nobody")}}, From: from, To: to, Behind: Key{behind.Created, behind.Exec}, Oldest: m.rand.IntN(2) == 0}
	var want []*types.Kept
	for _, k := range order {
		place := Key{k.Created, k.Exec}.Compare(q.Behind)
		if fmt.Sprint("c", k.Exec.Lo%7) == customer && k.Created >= from && k.Created <= to && place != 0 && (place > 0) == q.Oldest {
			want = append(want, k)
		}
	}
	if q.Oldest {
		slices.Reverse(want)
	}
	got := slices.DeleteFunc(keep(all(t, s, q)), func(k *types.Kept) bool { return fmt.Sprint("c", k.Exec.Lo%7) != customer })
	if !same(want, got) { // the store may return false positives for a term
		t.Fatalf("scan %+v (want, got):\n%s", q, cmp.Diff(want, got))
	}
}

func small(dir string) Options {
	return Options{Dir: dir, blockMost: 8, fileMost: 60, groupMost: 3, Keys: newKeys(dir)}
}

func open(t testing.TB, o Options) *Store {
	t.Helper()
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestStoreShowsWhatAModelOfTheLogShows(t *testing.T) {
	first := seed.Of(t)
	for n := range seed.Runs(t, 8) {
		t.Run(fmt.Sprint(first+n), func(t *testing.T) { story(t, first+n) })
	}
}

// story compares a store that receives every entry with one that sometimes misses entries or is reopened.
func story(t *testing.T, of uint64) {
	m := &model{rand: rand.New(rand.NewPCG(of, 0))}
	o, whole := small(t.TempDir()), open(t, small(""))
	s := open(t, o)
	expiry := types.Micros(0)
	expired := func(_ string, _ types.Status, left types.Micros) bool { return left < expiry }
	trimmed := uint64(0)
	for range 40 {
		for range 1 + m.rand.IntN(40) {
			m.grow()
			e := m.entries[m.index()-1]
			e.add(t, whole, m.index())
			e.add(t, s, m.index())
		}
		switch m.rand.IntN(6) {
		case 0:
			if err := s.Sync(context.Background(), m.index()); err != nil {
				t.Fatal(err)
			}
		case 1: // replay the log from a synced index
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = open(t, o)
			for i := 1 + uint64(m.rand.IntN(int(m.index()))); i <= m.index(); i++ {
				m.entries[i-1].add(t, s, i)
			}
		case 2:
			for range 1 + m.rand.IntN(60) {
				m.grow()
				m.entries[m.index()-1].add(t, whole, m.index())
			}
			if err := s.Skip(m.index()); err != nil {
				t.Fatal(err)
			}
			fill(t, m.rand, s, whole)
		case 3:
			expiry = max(expiry, 1000+10*types.Micros(m.rand.IntN(int(m.index()))))
			for freed := 1; freed > 0; {
				var err error
				if freed, err = s.Trim(Retention{Expired: expired, At: s.Through()}); err != nil {
					t.Fatal(err)
				}
			}
			trimmed = m.index()
		}
		m.check(t, s, trimmed+uint64(m.rand.IntN(int(m.index()-trimmed+1))), expired)
		m.check(t, s, m.index(), expired)
	}
}

// fill copies the missing ranges from another store. It sometimes requests smaller or larger ranges.
func fill(t *testing.T, r *rand.Rand, s, from *Store) {
	t.Helper()
	for {
		holes := s.Holes(s.Through())
		if len(holes) == 0 {
			return
		}
		want := holes[r.IntN(len(holes))]
		if r.IntN(2) == 0 {
			want.From -= min(want.From, r.Uint64N(10))
		} else {
			want.To = want.From + 1 + r.Uint64N(want.To-want.From)
		}
		p, err := from.Export(want, r.IntN(4000))
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := s.Import(p); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestKeyIsFoundBehindTheHeadOfAnOlderProgram(t *testing.T) {
	k := kept(1, 1)
	records := []record{recordOf(k)}
	for _, keys := range [][]uint32{nil, keysOf(records)} {
		written := headOf(Range{0, 1}, records, keys, 1)
		h, ok := decodeHead(0, written.encode(), func(b []byte) string { return string(b) })
		g := groupOf([]*block{{head: h}})
		if !ok || !h.mayHaveKey(k.Key) || !g.anyKeys.has(uint64(uint32(k.Key))) {
			t.Errorf("keys %v: the key is not found", keys)
		}
		if old := keys == nil; h.mayHaveKey(7) != old || g.anyKeys.has(7) != old {
			t.Errorf("keys %v: want another key ruled out only where they are known", keys)
		}
	}
}
