package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// sharingPair applies one random history with full arguments to chaos, and with deltas to shared.
type sharingPair struct {
	*chaos
	shared   *twin
	archived map[types.ExecID]*types.Kept // by shared
	messages []string
	cache    map[string]function.Arguments // it ignores the execution, so many bases are wrong
	counts   map[string]int
}

func TestSharedArgumentsChangeNoResult(t *testing.T) {
	first, runs, counts := seed.Of(t), seed.Runs(t, 10), map[string]int{}
	for i := range runs {
		t.Run(fmt.Sprint("PAWL_SEED=", first+i), func(t *testing.T) {
			p := newSharingPair(t, first+i, counts)
			for n := range 300 {
				if p.step(); n%30 == 29 {
					p.compareReads()
				}
			}
		})
	}
	t.Log(counts)
	for _, event := range []string{"delta", "fallback", "lease", "archive", "restore"} {
		if counts[event] == 0 && runs >= 10 {
			t.Errorf("got no %s with shared arguments", event)
		}
	}
}

func newSharingPair(t *testing.T, seed uint64, counts map[string]int) *sharingPair {
	c := newChaos(t, seed, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
	if c.a.Version < command.Newest {
		c.must(&command.RaiseVersion{To: command.Newest})
	}
	c.setUp()
	c.must(&command.SetStay{For: command.MinStay})
	c.functionShare, c.restoreEvery = 80, 1000
	clone := func() *state.State {
		s, err := apply.LoadState(copyTables(view.Snapshot(c.a)), c.a.Digest(), store.Loading{})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	shared := &twin{t: t, index: c.index, restoreEvery: 50}
	shared.begin(clone(), clone())
	return &sharingPair{chaos: c, shared: shared, archived: map[types.ExecID]*types.Kept{}, cache: map[string]function.Arguments{}, counts: counts}
}

// randomMessage returns a JSON string of about size bytes, with escapes that are not canonical.
func randomMessage(r *rand.Rand, size int) string {
	b := []byte{'"'}
	for len(b) < size {
		b = fmt.Appendf(b, "w%d%s", r.IntN(5000), []string{" ", " ", " ", ", ", `\n`, `\u00e9`, `\\`, `\"`}[r.IntN(8)])
	}
	return string(b) + `"`
}

func (p *sharingPair) nextInput() []byte {
	for range 1 + max(0, 9-len(p.messages)) {
		p.messages = slices.Insert(p.messages, p.r.IntN(len(p.messages)+1), randomMessage(p.r, 550))
	}
	input := fmt.Appendf(nil, `{"x":%d,"messages":[%s],"s":"%c"}`, p.r.IntN(3), strings.Join(p.messages, ","), 'a'+p.r.IntN(2))
	at := p.r.IntN(3) // the later messages change more slowly
	p.messages = slices.Delete(p.messages, at, at+1)
	return input
}

func (p *sharingPair) step() {
	p.now += types.Millis(p.r.IntN(300))
	if id := p.exec(); p.past.kept[id] != nil && p.r.IntN(4) == 0 {
		full, _ := view.Snapshot(p.a).Recall(p.past.kept[id])
		shared, _ := view.Snapshot(p.shared.a).Recall(p.archived[id])
		p.applyBoth(full, shared)
		p.count("restore", stream.ArgumentBytes(p.shared.a, id) > 0)
	}
	body := p.body()
	full := []*command.Command{{Body: body}}
	if report, ok := body.(*command.AdvanceFunction); ok && command.Validate(full[0]) == nil {
		for i := range report.Calls {
			if c := &report.Calls[i]; c.MayShare() {
				c.Input = p.nextInput()
				if again := *c; c.Kind != def.CallCompensation {
					again.Ref, again.Input = c.Ref+"0", [][]byte{c.Input, p.nextInput()}[p.r.IntN(2)]
					report.Calls = append(report.Calls, again)
				}
			}
		}
		if p.r.IntN(4) > 0 {
			clear(p.cache)
		}
		encoded, last := view.Snapshot(p.shared.a).EncodeDeltas(report, func(name string) function.Arguments { return p.cache[name] })
		for _, a := range last {
			p.cache[a.Name] = a
		}
		rej := p.applyBoth(full, []*command.Command{{Body: encoded}})
		p.count("delta", rej == nil && encoded.AnyCall((*command.Call).HasDelta))
		if p.count("fallback", function.RejectsDelta(rej)); !function.RejectsDelta(rej) {
			return
		}
	}
	p.applyBoth(full, full)
}

func (p *sharingPair) count(event string, occurred bool) {
	if occurred {
		p.counts[event]++
	}
}

// applyBoth applies one entry to each side, and compares the results and leases, which include the idempotency keys.
func (p *sharingPair) applyBoth(full, shared []*command.Command) *command.Rejection {
	e := &command.Entry{Time: p.now, Work: command.MaxWork, Commands: shared}
	for _, q := range []command.Queue{"fn.v1", "fn.v2", "s1", "hot"}[:2+p.r.IntN(3)] {
		p.slot++
		e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, Boot: 1 + p.boot, N: p.slot}, Queue: q, Worker: "w"})
	}
	p.shared.lax = p.lax
	got := p.shared.apply(e)
	rej := got.Results[0].Rejection
	if e.Commands = full; function.RejectsDelta(rej) {
		e.Commands = nil
	}
	want := p.apply(e)
	p.note(e, want)
	if len(e.Commands) == 1 && !reflect.DeepEqual(got.Results, want.Results) || !reflect.DeepEqual(got.Grants, want.Grants) {
		p.t.Fatalf("index %d: got %+v and %+v, want %+v and %+v", p.index, got.Results, got.Grants, want.Results, want.Grants)
	}
	for _, l := range got.Grants {
		t, _ := p.shared.a.Tasks.Get(l.Task)
		p.count("lease", t.Input.Kind == state.DataShared)
	}
	for i, l := range got.Left {
		k, other := new(view.Keeper).Keep(l), new(view.Keeper).Keep(want.Left[i])
		a, b := laidOut(p.t, k), laidOut(p.t, other)
		if described(a, k.Exec) != described(b, k.Exec) || !slices.Equal(setOf(k.Terms), setOf(other.Terms)) {
			p.t.Fatalf("index %d: the archived copies of %s differ in their content or search terms", p.index, k.Exec)
		}
		p.archived[k.Exec] = k
		p.count("archive", stream.ArgumentBytes(view.StateOf(a), k.Exec) > 0)
	}
	return rej
}

func laidOut(t testing.TB, k *types.Kept) view.View {
	t.Helper()
	shelf := view.Snapshot(apply.NewState(1)).Shelf()
	if err := shelf.Lay(k); err != nil {
		t.Fatal(err)
	}
	return shelf.View()
}

func (p *sharingPair) compareReads() {
	got, want := view.Snapshot(p.shared.b), view.Snapshot(p.a)
	for id, e := range p.a.Executions.All() {
		if e.Function == nil {
			continue
		}
		if a, b := slices.Collect(got.Tasks(id, 0)), slices.Collect(want.Tasks(id, 0)); !reflect.DeepEqual(a, b) {
			p.t.Fatalf("index %d: the tasks of %s differ:\n%s", p.index, id, gocmp.Diff(described(got, id), described(want, id)))
		}
		if a, b := got.ExecutionSize(id, true), want.ExecutionSize(id, true); a != b || got.LastCursor(id) != want.LastCursor(id) {
			p.t.Fatalf("index %d: %s has another cursor, or the size %d instead of %d", p.index, id, a, b)
		}
	}
	q := view.Query{Text: fmt.Sprint("w", p.r.IntN(500), "*")}
	a, err := got.SearchTasks(q)
	if b, _ := want.SearchTasks(q); err != nil || !reflect.DeepEqual(a.Items, b.Items) {
		p.t.Fatalf("index %d: search for %s: got %+v and %v, want %+v", p.index, q.Text, a, err, b)
	}
}

func FuzzDiff(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 1))
	a, b, c := randomMessage(r, 700), randomMessage(r, 700), strings.Repeat("x", 700)
	for _, x := range [][2]string{{"", a}, {a, ""}, {a, a}, {a + b, b + a}, {c, c + c}, {c + c, c}, {a + b + c, "1" + b + "2"}, {a + b, strings.Repeat(b, 2*command.MaxEdits)}} {
		f.Add([]byte(x[0]), []byte(x[1]))
	}
	f.Fuzz(func(t *testing.T, base, target []byte) {
		d, rest := command.Delta{Edits: function.Diff(base, target)}, target
		for _, x := range d.Edits {
			d.Literals, rest = append(d.Literals, rest[:x.Insert]...), rest[x.Insert+x.Copy:]
		}
		if got := d.Patch(base); !bytes.Equal(got, target) || len(d.Edits) > command.MaxEdits {
			t.Errorf("got %q from %d edits, want %q", got, len(d.Edits), target)
		}
	})
}
