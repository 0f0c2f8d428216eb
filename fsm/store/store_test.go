package store

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/table"
	"github.com/pawlhq/pawl/jepsen/seed"
)

type account struct {
	Meta
	name    string
	balance int64
}

func (a *account) Key() string { return a.name }
func (a *account) Fields(f *Codec) {
	Str(f, 1, &a.name)
	Signed(f, 2, &a.balance)
}

func numberFields(f *Codec, k *uint32, v *string) {
	Num(f, 1, k)
	Str(f, 2, v)
}

// bank is two tables, and what should be in them.
type bank struct {
	log      Log
	set      *Set
	accounts *Records[string, account, *account]
	numbers  *Rows[uint32, string]
	want     map[string]int64
	names    map[uint32]string
}

func newBank(of *bank) *bank {
	b := &bank{want: map[string]int64{}, names: map[uint32]string{}}
	b.set = NewSet(&b.log)
	if of != nil {
		b.set = of.set.View()
	}
	AddRecords(b.set, 1, &b.accounts, cmp.Compare)
	b.accounts.Packer = &Packer[*account]{
		Packing: Packing{Page: 40}, Largest: func(*account) int { return 0 }, Cold: func(a *account) bool { return a.balance%2 == 0 },
	}
	AddRows(b.set, 3, &b.numbers, cmp.Compare, numberFields)
	return b
}

func (b *bank) change(r *rand.Rand) {
	name, n := string(rune('a'+r.IntN(26))), uint32(r.IntN(40)) //nolint:gosec // small
	a, ok := GetRecord(b.accounts, name)
	switch r.IntN(5) {
	case 0:
		if ok {
			b.accounts.Remove(a)
			delete(b.want, name)
		}
	case 1:
		b.numbers.Put(n, name)
		b.names[n] = name
	case 2:
		b.numbers.Drop(n)
		delete(b.names, n)
	default:
		if !ok {
			a = b.accounts.Insert(&account{name: name})
		}
		a = b.accounts.Mut(a)
		a.balance++
		b.want[name]++
	}
}

func (b *bank) check(t *testing.T, want map[string]int64, names map[uint32]string) {
	t.Helper()
	got := map[string]int64{}
	for name, a := range func(yield func(string, *account) bool) { ScanRecords(b.accounts, table.RangeAll, "", yield) } {
		got[name] = a.balance
	}
	if !maps.Equal(got, want) || !maps.Equal(maps.Collect(table.All(&b.numbers.Tree)), names) {
		t.Fatalf("got %v and %v, want %v and %v", got, maps.Collect(table.All(&b.numbers.Tree)), want, names)
	}
}

func copyOf(s *Set) iter.Seq2[TableID, iter.Seq[[]byte]] {
	return func(yield func(TableID, iter.Seq[[]byte]) bool) {
		for id, rows := range s.Rows(Stored) {
			var all [][]byte
			for row := range rows {
				all = append(all, slices.Clone(row))
			}
			if !yield(id, slices.Values(all)) {
				return
			}
		}
	}
}

func TestTablesKeepWhatWasPutAndForgetWhatWasTakenBack(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	b := newBank(nil)
	packed, read := 0, 0
	spill := func(page []byte) Spilled { return func() []byte { read++; return page } }
	for i := range 300 {
		b.set.Begin()
		view := newBank(b)
		want, names := maps.Clone(b.want), maps.Clone(b.names)
		for range r.IntN(20) {
			if r.IntN(4) > 0 {
				b.change(r)
				continue
			}
			before, named, to := maps.Clone(b.want), maps.Clone(b.names), b.log.Save()
			for range r.IntN(10) {
				b.change(r)
			}
			if r.IntN(2) == 0 {
				b.log.Rollback(to)
				b.want, b.names = before, named
			}
			if r.IntN(2) == 0 {
				b.set.Commit()
			}
		}
		b.set.Settle()
		b.set.Pack(Step{Now: int64(i), Most: 10, Spill: spill})
		for _, c := range table.All(b.accounts.rows) {
			if c.live == nil {
				packed++
			}
		}
		b.check(t, b.want, b.names)
		view.check(t, want, names)

		again := newBank(nil)
		for id, rows := range copyOf(b.set) {
			if err := again.set.Load(id, rows, Loading{Spill: spill, Each: backward}); err != nil {
				t.Fatal(err)
			}
		}
		again.check(t, b.want, b.names)
		if again.log.Digest() != b.log.Digest() {
			t.Fatal("equal rows have another digest")
		}
	}
	if packed == 0 || read == 0 {
		t.Error("no record was ever packed, or none was read from a page")
	}
}

func TestLoadRefusesRowsThatAreNotOfTheTable(t *testing.T) {
	row := func(fields func(f *Codec)) []byte {
		f := Write([]byte{3})
		fields(&f)
		return f.Written()
	}
	n, text := uint32(7), "x"
	good := row(func(f *Codec) { numberFields(f, &n, &text) })
	for name, test := range map[string]struct {
		id   TableID
		rows [][]byte
		want error
	}{
		"good":              {3, [][]byte{good}, nil},
		"unknown table":     {9, [][]byte{good}, ErrVersion},
		"of another table":  {1, [][]byte{good}, ErrCorrupt},
		"empty":             {3, [][]byte{{}}, ErrCorrupt},
		"cut":               {3, [][]byte{good[:len(good)-1]}, ErrCorrupt},
		"of a newer writer": {3, [][]byte{row(func(f *Codec) { numberFields(f, &n, &text); Num(f, 9, &n) })}, ErrVersion},
		"a second value":    {3, [][]byte{row(func(f *Codec) { Num(f, 1, &n); Num(f, 1, &n) })}, ErrCorrupt},
		"text for a number": {3, [][]byte{row(func(f *Codec) { Str(f, 1, &text) })}, ErrCorrupt},
	} {
		if err := newBank(nil).set.Load(test.id, slices.Values(test.rows), Loading{}); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

func backward(n int, do func(int)) {
	for i := range n {
		do(n - 1 - i)
	}
}

func TestTableOfSeveralBatchesIsLoadedWhole(t *testing.T) {
	b, again := newBank(nil), newBank(nil)
	for n := range uint32(2*batchRows + 3) {
		b.names[n] = "xyz"[n%4:]
		b.numbers.Put(n, b.names[n])
	}
	for id, rows := range b.set.Rows(Stored) {
		if err := again.set.Load(id, rows, Loading{Each: backward}); err != nil {
			t.Fatal(err)
		}
	}
	if again.check(t, b.want, b.names); again.log.Digest() != b.log.Digest() {
		t.Error("equal rows have another digest")
	}
}

func TestTableThatGrowsFastIsPackedBeforeItsRecordsHaveRested(t *testing.T) {
	b := newBank(nil)
	b.accounts.Packer.Packing, b.accounts.Packer.Cold = Packing{Rest: 1000, Rows: 10}, nil
	for i := range rune(100) {
		b.set.Begin()
		b.accounts.Insert(&account{name: string('a' + i)})
		b.set.Settle()
		b.set.Pack(Step{Most: 1000})
	}
	live := 0
	for _, c := range table.All(b.accounts.rows) {
		if c.live != nil {
			live++
		}
	}
	if live < 10 || live > 22 {
		t.Errorf("got %d records that are not packed, want those of the last two laps", live)
	}
}
