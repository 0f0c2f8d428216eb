package history

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/fsm/types"
)

// manifest is that of the model as of an index, with a segment for every 50 entries.
func (m *model) manifest(at uint64) types.Manifest {
	all := types.Manifest{Index: at}
	for from := uint64(0); from < at; from += 50 {
		g := types.Group{Tombstones: 1}
		for _, k := range m.at(at) {
			if (Range{from, from + 50}).has(k.Left) {
				g.Live, g.Checksum = g.Live+1, g.Checksum+types.CopyChecksum(k.Exec, k.Left)
			}
		}
		all.Segments = append(all.Segments, types.Segment{From: from, To: min(from+50, at), Groups: []types.Group{g}})
	}
	return all
}

// storeOf returns a store on disk that was given the first n entries of a model.
func storeOf(t *testing.T, m *model, n int) (Options, *Store) {
	o := small(t.TempDir())
	s := open(t, o)
	for i, e := range m.entries[:n] {
		e.add(t, s, uint64(i+1))
	}
	if err := s.seal(); err != nil {
		t.Fatal(err)
	}
	return o, s
}

func grown(n int) *model {
	m := &model{rand: rand.New(rand.NewPCG(1, 0))}
	for range n {
		m.grow()
	}
	return m
}

func erase(t *testing.T, s *Store, keep Retention) {
	t.Helper()
	if err := s.Erase(t.Context(), keep); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Trim(keep); err != nil {
		t.Fatal(err)
	}
}

func reopen(t *testing.T, s *Store, o Options) *Store {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return open(t, o)
}

func TestTombstonesOutliveTheirCopiesAndReachANodeThatWasAway(t *testing.T) {
	m := grown(200)
	_, away := storeOf(t, m, 100)
	o, s := storeOf(t, m, 200)
	erase(t, s, Retention{Expired: Never, At: 200})
	s = reopen(t, s, o)
	erase(t, s, Retention{Expired: Never, At: 200})
	if got, want := s.Usage().Executions, len(m.at(200)); got != want || len(s.tombstones) != 0 {
		t.Fatalf("got %d executions and %d active tombstones after erasing, want %d and 0", got, len(s.tombstones), want)
	}
	if err := away.Skip(200); err != nil {
		t.Fatal(err)
	}
	fill(t, m.rand, away, s)
	m.check(t, away, 200, Never)
	if gaps := append(away.Check(m.manifest(200)), s.Check(m.manifest(200))...); len(gaps) != 0 {
		t.Errorf("got gaps %v, want none", gaps)
	}
}

func TestCopyThatArrivesAfterItsTombstoneStaysDeleted(t *testing.T) {
	m := grown(200)
	_, old := storeOf(t, m, 100)
	_, s := storeOf(t, m, 200)
	erase(t, s, Retention{Expired: Never, At: 200})
	if err := s.Discard(Range{3, 97}); err != nil {
		t.Fatal(err)
	}
	if got := s.Holes(200); !slices.Equal(got, []Range{{3, 97}}) {
		t.Fatalf("got holes %v, want exactly the discarded range", got)
	}
	fill(t, m.rand, s, old)
	m.check(t, s, 200, Never)
}

func TestTombstonesExpireWithTheManifest(t *testing.T) {
	m := grown(200)
	o, s := storeOf(t, m, 200)
	later := m.manifest(200)
	later.Segments = later.Segments[2:]
	keep := Retention{At: 200, Manifest: &later, Expired: func(_ string, _ types.Status, left types.Micros) bool { return left < 3000 }}
	erase(t, s, keep)
	if s = reopen(t, s, o); len(s.tombstonesWithin(Range{100, 200})) == 0 || slices.ContainsFunc(s.tombstonesWithin(Range{0, 200}), func(b tombstone) bool { return b.at <= 100 }) {
		t.Errorf("got tombstones %v, want only those after index 100", s.tombstonesWithin(Range{0, 200}))
	}
}

func TestPinnedTombstoneSurvivesTheLossOfItsFile(t *testing.T) {
	m := grown(200)
	victim := m.kept[0]
	m.entries = append(m.entries, entry{back: []types.ExecID{victim.Exec}})
	o, s := storeOf(t, m, 201)
	c, _ := s.cullOf(Retention{Expired: Never, At: 201})
	last := s.current.path
	if err := errors.Join(s.pin(c), s.Close(), os.Remove(last)); err != nil {
		t.Fatal(err)
	}
	if k, _ := open(t, o).Get(victim.Exec, 201); k != nil {
		t.Error("the deleted execution is back")
	}
}

func TestCheckFindsWhatDiffersFromTheManifest(t *testing.T) {
	m := grown(200)
	_, s := storeOf(t, m, 200)
	differs := []Gap{{Range: Range{50, 100}, Differs: true}}
	for name, x := range map[string]struct {
		change func(*types.Segment)
		want   []Gap
	}{
		"the same":          {func(*types.Segment) {}, nil},
		"one more":          {func(x *types.Segment) { x.Groups[0].Live++ }, differs},
		"another":           {func(x *types.Segment) { x.Groups[0].Checksum++ }, differs},
		"another kind":      {func(x *types.Segment) { x.Groups[0].Status = types.TimedOut }, differs},
		"one more, expired": {func(x *types.Segment) { x.Groups[0].Live, x.Groups[0].Expiring = x.Groups[0].Live+1, true }, nil},
		"one less, expired": {func(x *types.Segment) { x.Groups[0].Live, x.Groups[0].Expiring = x.Groups[0].Live-1, true }, differs},
		"unverified":        {func(x *types.Segment) { x.Groups[0].Live, x.Unverified = 0, true }, nil},
		"not listed":        {func(x *types.Segment) { x.From, x.Unverified = 90, true }, []Gap{{Range{50, 90}, true, true}}},
		"accepted as lost":  {func(x *types.Segment) { x.Lost, x.Unverified = true, true }, []Gap{{Range{50, 100}, true, true}}},
	} {
		manifest := m.manifest(200)
		x.change(&manifest.Segments[1])
		if got := s.Check(manifest); !slices.Equal(got, x.want) {
			t.Errorf("%s: got %v, want %v", name, got, x.want)
		}
	}
	_, behind := storeOf(t, m, 180)
	if got := behind.Check(m.manifest(200)); !slices.Contains(got, Gap{Range: Range{180, 200}}) {
		t.Errorf("got %v, want the end missing", got)
	}
}

// flip damages a block in its file.
func flip(t *testing.T, b *block) {
	t.Helper()
	err := b.file.update(func(tx *bbolt.Tx) error {
		rows := tx.Bucket(blockRows)
		bad := slices.Clone(rows.Get(key(b.span.From)))
		bad[len(bad)/2] ^= 4
		return rows.Put(key(b.span.From), bad)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDamagedBlockIsFoundByEveryReaderOfItsBytes(t *testing.T) {
	for name, read := range map[string]func(*testing.T, *Store, Range){
		"scrub": func(t *testing.T, s *Store, _ Range) { _, _ = s.Scrub(t.Context()) },
		"export": func(t *testing.T, s *Store, bad Range) {
			if p, err := s.Export(Range{0, 200}, 1<<20); err != nil || p.Range.To != bad.From {
				t.Fatalf("got %v and %v, want a part that ends before %v", p.Range, err, bad)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, s := storeOf(t, &model{entries: slices.DeleteFunc(grown(200).entries, func(e entry) bool { return len(e.back) > 0 })}, 100)
			b := s.readView().blocks[3]
			flip(t, b)
			read(t, s, b.span)
			await(t, s, func() bool { return slices.Equal(s.missing, []Range{b.span}) })
		})
	}
}

// Release 0.2.0 exported damaged blocks inside parts whose own checksum was right.
func TestDamagedBlockInAPartIsNotImported(t *testing.T) {
	_, from := storeOf(t, grown(200), 200)
	p, err := from.Export(Range{0, 200}, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	_, rows, _, _ := readPart(p.Data)
	rows[3].block[5] ^= 4 // it shares the bytes of the part
	p, err = ReadPart(appendChecksum(p.Data[:len(p.Data)-sumBytes], 0))
	s := open(t, small(""))
	if imported := errors.Join(s.Skip(200), s.Import(p)); !errors.Is(err, ErrPart) || !errors.Is(imported, ErrPart) {
		t.Fatalf("got %v from reading and %v from importing, want both to report damage", err, imported)
	}
	if got := s.Holes(200); !slices.Equal(got, []Range{{rows[3].from, rows[4].from}}) {
		t.Errorf("got holes %v, want only the damaged block", got)
	}
}

func TestLiveExportLeavesOutDeletedAndExpiredExecutions(t *testing.T) {
	m := grown(200)
	_, from := storeOf(t, m, 200)
	expired := func(definition string, _ types.Status, _ types.Micros) bool { return definition == "orders-2" }
	p, err := from.ExportLive(Range{0, 200}, 1<<20, 200, expired)
	s := open(t, small(""))
	if err := errors.Join(err, s.Skip(200), s.Import(p)); err != nil {
		t.Fatal(err)
	}
	m.check(t, s, 200, expired)
	if got, want := s.Usage().Executions, from.Count(200, 0, "", expired).Number; got != want {
		t.Errorf("got %d executions in the part, want %d", got, want)
	}
}

func TestEraseLeavesNoByteOfADeletedExecution(t *testing.T) {
	m := grown(200)
	marker := fmt.Appendf(nil, "%x%x", rand.Uint64(), rand.Uint64())
	if !bytes.Contains(s2.Encode(nil, marker), marker) {
		t.Fatal("the marker would be compressed")
	}
	k := kept(9999, 201)
	k.Left, k.Body = 201, marker
	m.entries = append(m.entries, entry{left: []*types.Kept{k}})
	o, s := storeOf(t, m, 201)
	onDisk := func() bool {
		paths, _ := filepath.Glob(filepath.Join(o.Dir, "*"))
		return slices.ContainsFunc(paths, func(path string) bool {
			data, _ := os.ReadFile(path)
			return bytes.Contains(data, marker[8:24])
		})
	}
	entry{back: []types.ExecID{k.Exec}}.add(t, s, 202)
	if erase(t, s, Retention{Expired: Never, At: 201}); !onDisk() {
		t.Fatal("the execution was erased although a reader may still be before its tombstone")
	}
	if erase(t, s, Retention{Expired: Never, At: 202}); onDisk() {
		t.Error("the deleted execution is still on disk")
	}
}

func TestFilesDeletedUnderAnOpenStoreAreWrittenAgain(t *testing.T) {
	m := grown(200)
	o, s := storeOf(t, m, 200)
	if err := os.RemoveAll(o.Dir); err != nil {
		t.Fatal(err)
	}
	if n, err := s.RestoreDeleted(Retention{Expired: Never}); err != nil || n == 0 {
		t.Fatalf("got %d files and %v", n, err)
	}
	m.check(t, reopen(t, s, o), 200, Never)
}
