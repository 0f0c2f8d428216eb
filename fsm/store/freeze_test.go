package store

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/table"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// newFreezingBank returns a bank that packs all idle accounts, and spills them after ten milliseconds.
func newFreezingBank() *bank {
	b, p := newBank(nil), Packing{Rest: 1, SpillRest: 5, Page: 200, Inline: 1}
	b.accounts.Packer.Packing, b.accounts.Packer.Cold = p, nil
	b.accounts.Packer.Local = func(a *account) any { return a.balance % 3 }
	b.accounts.SetLocal = func(a *account, note any) {
		if note != a.balance%3 {
			panic(fmt.Sprintf("account %q has the note %v", a.name, note))
		}
	}
	FreezeRecords(b.accounts, func(f *Codec, name *string) { Str(f, 1, name) })
	FreezeRows(b.numbers, p)
	return b
}

func (b *bank) deposit(name string, n uint32) {
	a, ok := GetRecord(b.accounts, name)
	if !ok {
		a = b.accounts.Insert(&account{name: name})
	}
	b.accounts.Mut(a).balance++
	b.want[name]++
	b.numbers.Put(n, name)
	b.names[n] = name
}

func (b *bank) remove(name string, n uint32) {
	if a, ok := GetRecord(b.accounts, name); ok {
		b.accounts.Remove(a)
	}
	b.numbers.Drop(n)
	delete(b.want, name)
	delete(b.names, n)
}

// ordinaryRows counts the rows of a tree that are not in a frozen leaf.
func ordinaryRows[K, V any](tree *table.Tree[K, V]) (n int) {
	var first K
	for range table.FromExcept(tree, first, func(any) bool { return true }) {
		n++
	}
	return n
}

func TestFrozenTablesBehaveLikeOrdinaryOnes(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	b, plain := newFreezingBank(), newBank(nil)
	spill := func(page []byte) Spilled { return func() []byte { return page } }
	frozenAccounts, frozenNumbers := 0, 0
	for now := range int64(300) {
		view, want, names := newBank(b), maps.Clone(b.want), maps.Clone(b.names)
		changes := r.IntN(3)
		if now%100 == 0 {
			changes = 600
		}
		for range changes {
			n := r.Uint32N(1000)
			name, change := fmt.Sprint(n), (*bank).deposit
			if r.IntN(2+int(now/100%2)*8) == 0 {
				change = (*bank).remove
			}
			for _, x := range []*bank{b, plain} {
				x.set.Begin()
				change(x, name, n)
				x.set.Settle()
			}
		}
		for range r.IntN(4) {
			b.set.Pack(Step{Now: now, Most: 1 + r.IntN(2000), Spill: spill})
		}
		frozenAccounts += CountRecords(b.accounts) - ordinaryRows(b.accounts.rows)
		frozenNumbers += table.Len(&b.numbers.Tree) - ordinaryRows(&b.numbers.Tree)
		b.check(t, b.want, b.names)
		view.check(t, want, names)
		for n := now % 7; n < 1000; n += 7 {
			name := fmt.Sprint(n)
			if a, ok := GetRecord(b.accounts, name); ok != (b.want[name] > 0) || ok && a.balance != b.want[name] {
				t.Fatalf("account %s: got %v, want the balance %d", name, a, b.want[name])
			}
			if got, ok := table.Get(&b.numbers.Tree, uint32(n)); got != b.names[uint32(n)] || ok != (got != "") {
				t.Fatalf("number %d: got %q and %t, want %q", n, got, ok, b.names[uint32(n)])
			}
		}
		if b.log.Digest() != plain.log.Digest() {
			t.Fatal("freezing has changed the digest")
		}
	}
	if frozenAccounts == 0 || frozenNumbers == 0 {
		t.Errorf("got %d frozen accounts and %d frozen numbers, want some of each", frozenAccounts, frozenNumbers)
	}
}

func TestRecordsInFrozenLeavesAreSpilledAndScrubbed(t *testing.T) {
	b, read := newFreezingBank(), [][]byte(nil)
	step := Step{Most: 30, Spill: func(page []byte) Spilled {
		return func() []byte { read = append(read, page); return page }
	}}
	packUntil := func(end int64) {
		for ; step.Now < end; step.Now++ {
			for b.set.Pack(step) {
			}
		}
	}
	b.accounts.Packer.Page, b.accounts.Packer.Small = 1<<20, 0
	b.set.Begin()
	for n := range uint32(500) {
		b.deposit(fmt.Sprintf("account%03d", n), n)
	}
	b.set.Settle()
	packUntil(4)
	if b.check(t, b.want, b.names); len(read) != 0 || ordinaryRows(b.accounts.rows) != 0 {
		t.Fatalf("got %d reads and %d ordinary rows, want all records frozen in memory", len(read), ordinaryRows(b.accounts.rows))
	}
	step.Most = 1 << 20 // One page then holds the records of all leaves.
	packUntil(20)
	if b.check(t, b.want, b.names); len(read) != 500 || ordinaryRows(b.accounts.rows) != 0 {
		t.Fatalf("got %d reads and %d ordinary rows, want all records spilled and frozen", len(read), ordinaryRows(b.accounts.rows))
	}
	b.set.Begin()
	b.remove("account250", 250)
	b.set.Settle()
	step.Most = 30
	for first := true; b.set.Scrub(step, first); first = false {
	}
	read = nil
	b.check(t, b.want, b.names)
	for _, page := range read {
		if bytes.Contains(page, []byte("account250")) {
			t.Fatal("a frozen leaf still refers to a page with the deleted record")
		}
	}
}
