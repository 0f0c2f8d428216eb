package history

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/zeebo/xxh3"
)

func TestDamagedBlockBecomesAHoleThatAnotherStoreFills(t *testing.T) {
	m, _, s := full(t, 200)
	whole := open(t, small(""))
	for i, e := range m.entries {
		e.add(t, whole, uint64(i+1))
	}
	b := s.readView().blocks[3]
	flip(t, b)
	var hole *HoleError
	for _, err := range s.Scan(Scan{At: m.index()}) {
		if err != nil && !errors.As(err, &hole) {
			t.Fatal(err)
		}
	}
	if hole == nil || hole.Missing != b.span {
		t.Fatalf("the scan told %v, want a hole %v", hole, b.span)
	}
	await(t, s, func() bool { return len(s.missing) == 1 })
	if u := s.Usage(); u.Damages != 1 {
		t.Errorf("%d damages, want 1", u.Damages)
	}
	heal(t, m, s, whole)
}

func TestFileThatCannotBeReadIsPutAside(t *testing.T) {
	for _, how := range []string{"overwritten", "cut", "one page", "empty", "its pages"} {
		t.Run(how, func(t *testing.T) {
			m, o, s := full(t, 200)
			whole := open(t, small(""))
			for i, e := range m.entries {
				e.add(t, whole, uint64(i+1))
			}
			path := s.files[1].path
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			ruin(t, path, how)
			s = open(t, o)
			for range s.Scan(Scan{At: m.index()}) { // finds damage that the heads do not show
			}
			await(t, s, func() bool { return len(s.missing) > 0 })
			if _, err := s.Get(m.kept[0].Exec, m.index()); err != nil {
				var hole *HoleError
				if !errors.As(err, &hole) {
					t.Fatal(err)
				}
			}
			if aside, _ := filepath.Glob(path + ".damaged-*"); len(aside) != 1 && how != "empty" {
				t.Errorf("put aside: %v", aside)
			}
			heal(t, m, s, whole)
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			m.check(t, open(t, o), m.index(), Never)
		})
	}
}

func ruin(t *testing.T, path, how string) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	page := os.Getpagesize()
	switch how {
	case "overwritten":
		copy(data, make([]byte, 2*page))
	case "cut":
		data = data[:3*page]
	case "one page":
		data = data[:page]
	case "empty":
		data = nil
	case "its pages":
		clear(data[2*page:])
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// heal fills the holes of a store, and checks that the store then returns all executions.
func heal(t *testing.T, m *model, s, whole *Store) {
	t.Helper()
	for _, hole := range s.Holes(m.index()) {
		for !hole.Empty() {
			p, err := whole.Export(hole, 1)
			if err == nil {
				err = s.Import(p)
			}
			if err != nil || p.Range.Empty() {
				t.Fatalf("part %v: %v", p.Range, err)
			}
			hole.From = p.Range.To
		}
	}
	m.check(t, s, m.index(), Never)
	m.check(t, s, m.index()/2, Never)
}

// await waits until the writer has made a condition true.
func await(t *testing.T, s *Store, so func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := s.until(ctx, so); err != nil {
		t.Fatal(err)
	}
}

func TestStoreThatIsOnlyReadStaysAsItIs(t *testing.T) {
	m, o, s := full(t, 200)
	ruined := s.files[1].path
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	ruin(t, ruined, "overwritten")
	contents := func() map[string]uint64 {
		sums := map[string]uint64{}
		paths, _ := filepath.Glob(filepath.Join(o.Dir, "*"))
		for _, path := range paths {
			data, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			sums[path] = xxh3.Hash(data)
		}
		return sums
	}
	before := contents()
	o.ReadOnly = true
	s = open(t, o)
	if u := s.Usage(); u.Damages != 1 || u.Executions == 0 {
		t.Errorf("got %+v, want one damage and the rest", u)
	}
	for range s.Scan(Scan{At: m.index()}) {
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if after := contents(); !reflect.DeepEqual(before, after) {
		t.Errorf("got %v, want %v", after, before)
	}
}
