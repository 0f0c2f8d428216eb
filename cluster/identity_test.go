package cluster

import (
	"errors"
	"os"
	"reflect"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

// loadIdentity does what a start does with an identity.
func loadIdentity(fsys disk.FS) (*identities, error) {
	s, err := readIdentity(fsys)
	if err != nil {
		return nil, err
	}
	w, err := readWitness(fsys, nil)
	if err != nil {
		return nil, err
	}
	return s, s.raise(w, wal.Found{})
}

func TestIdentitySurvivesRestartsAndRaisesItsBoot(t *testing.T) {
	fsys := disk.Mem()
	first, err := loadIdentity(fsys)
	if err != nil || first.id.Boot != 1 || first.id.Node.IsZero() || first.id.Admitted {
		t.Fatalf("got %+v, %v", first, err)
	}
	first.id.Promised = fsm.NodeID{7}
	first.id.Cluster, first.id.Genesis, first.id.Admitted, first.id.Incarnation = [16]byte{1}, [16]byte{2}, true, 3
	members := []Member{{ID: first.id.Node, PeerAddr: "a:1", ClientAddr: "a:2"}}
	if err := errors.Join(first.save(), first.saveMembers(members)); err != nil {
		t.Fatal(err)
	}
	want := first.id
	want.Boot = 2
	second, err := loadIdentity(fsys)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(want, second.id); d != "" {
		t.Fatal(d)
	}
	got, err := second.loadMembers()
	if d := cmp.Diff(members, got); err != nil || d != "" {
		t.Fatal(err, d)
	}
}

func TestIdentityThatIsNotWholeEndsTheNode(t *testing.T) {
	write := func(t *testing.T, fsys disk.FS, at int64, b byte) {
		f, err := fsys.Open(identityFile, os.O_RDWR, disk.FilePerm)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte{b}, at); err != nil {
			t.Fatal(err)
		}
	}
	cases := []struct {
		name  string
		spoil func(t *testing.T, fsys disk.FS)
		code  int
	}{
		{"flipped", func(t *testing.T, f disk.FS) { write(t, f, 30, 0xff) }, guard.ExitDamaged},
		{"other file", func(t *testing.T, f disk.FS) { write(t, f, 0, 'X') }, guard.ExitDamaged},
		{"newer", func(t *testing.T, f disk.FS) { write(t, f, 8, 9) }, guard.ExitVersion},
		{"missing beside data", func(t *testing.T, f disk.FS) {
			if err := f.Remove(identityFile); err != nil {
				t.Fatal(err)
			}
			if err := f.MkdirAll("raft/wal/x", disk.FolderPerm); err != nil {
				t.Fatal(err)
			}
		}, guard.ExitDamaged},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			fsys := disk.Mem()
			if _, err := loadIdentity(fsys); err != nil {
				t.Fatal(err)
			}
			tc.spoil(t, fsys)
			_, err := loadIdentity(fsys)
			var coded interface{ ExitCode() int }
			if !errors.As(err, &coded) || coded.ExitCode() != tc.code {
				t.Fatalf("got %v, want an error of code %d", err, tc.code)
			}
		})
	}
}

func TestConfigNamesTheFieldThatIsWrong(t *testing.T) {
	cases := map[string]Config{
		"data":                 {},
		"profile":              {Dir: "d", Profile: "moon"},
		"expect":               {Dir: "d", Expect: 2},
		"batch.commands":       {Dir: "d", BatchCommands: 1},
		"lease (ms)":           {Dir: "d", Timing: Timing{Lease: 10_000_000_000}},
		"join (addresses)":     {Dir: "d", Join: make([]string, maxSeeds+1)},
		"propose_timeout (ms)": {Dir: "d", ProposeTimeout: 1},
	}
	for field, cfg := range cases {
		var wrong *FieldError
		if _, err := cfg.check(); !errors.As(err, &wrong) || wrong.Field != field {
			t.Errorf("%s: got %v", field, err)
		}
	}
}

func TestEnvelopeRoundTripAndRefusals(t *testing.T) {
	n := Nonce{fsm.NodeID{1}, 2, 3}
	origins := []origin{{fsm.NodeID{1}, 2, 9}, {fsm.NodeID{4}, 5, 1 << 40}, {fsm.NodeID{1}, 2, 10}}
	b := append(appendHead(nil, n, 7, origins), "entry"...)
	e, err := readEnvelope(b)
	if err != nil || e.nonce != n || e.term != 7 || string(e.entry) != "entry" || !cmp.Equal(e.origins, origins, cmp.AllowUnexported(origin{})) {
		t.Fatalf("got %+v, %v", e, err)
	}
	for i := range len(b) - len("entry") {
		if _, err := readEnvelope(b[:i]); !errors.Is(err, fsm.ErrCorrupt) {
			t.Fatalf("cut at %d: got %v", i, err)
		}
	}
}

func TestOutcomeAndLeaseRoundTrip(t *testing.T) {
	outcomes := []struct {
		o   fsm.Outcome
		err error
	}{
		{o: fsm.Outcome{Position: fsm.Position{Incarnation: 1, Group: 2, Index: 3}, Result: fsm.Result{
			Exec: fsm.ExecID{Hi: 1, Lo: 2}, Task: fsm.TaskID{Exec: fsm.ExecID{Hi: 3, Lo: 4}, Serial: 5}, Version: -1, Index: 3, Repeated: true, Ignored: true,
			Rejection: &fsm.Rejection{Code: fsm.StaleLease, Message: "m", Problems: []fsm.Problem{{Path: "p", Message: "q"}}, Got: 1, Want: 2}}}},
		{err: &fsm.NotLeaderError{Leader: fsm.NodeID{9}, Addr: "x"}},
		{err: &fsm.OverloadedError{Reason: "r", RetryAfter: 7}},
		{err: fsm.ErrNoLeader},
		{err: fsm.ErrUnknown},
	}
	for _, tc := range outcomes {
		w := &wire.Writer{}
		writeOutcome(w, tc.o, tc.err)
		r := &wire.Reader{Rest: w.Buf}
		o, err := readOutcome(r)
		if r.Err != nil || len(r.Rest) != 0 || !cmp.Equal(o, tc.o, cmp.AllowUnexported(fsm.Rejection{})) || (err == nil) != (tc.err == nil) || err != nil && err.Error() != tc.err.Error() {
			t.Errorf("got %+v, %v; want %+v, %v (%v)", o, err, tc.o, tc.err, r.Err)
		}
	}
}

// fill gives every field of a value another one than zero, n counting them.
func fill(v reflect.Value, n *int) {
	*n++
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), n)
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), n)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range v.Len() {
			fill(v.Index(i), n)
		}
	case reflect.String:
		v.SetString(strconv.Itoa(*n))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int32, reflect.Int64:
		v.SetInt(int64(*n))
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(*n % 256))
	default:
		panic("fill: " + v.Type().String())
	}
}

func TestLeaseReachesTheNodeOfItsWorkerWhole(t *testing.T) {
	var l fsm.Leased
	fill(reflect.ValueOf(&l).Elem(), new(int))
	l.Told, l.Secrets, l.SecretNames = nil, nil, nil // filled in where the worker is, and nowhere else
	l.Stalled = false                                // only the leader reads it
	l.Schema.Source = nil
	l.Key.First.Exec = l.Task.Exec
	w := &wire.Writer{}
	writeWithRules(w, &l)
	r := &wire.Reader{Rest: w.Buf}
	if got := readWithRules(r); r.Err != nil || len(r.Rest) != 0 || !cmp.Equal(got, l) {
		t.Errorf("%s (%v)", cmp.Diff(l, got), r.Err)
	}
	l.Checkpoint, l.RequestContext, l.EntityState, l.Inline, l.Rules, l.FieldOrigins = nil, "", nil, false, 0, ""
	w = &wire.Writer{}
	writeIdentified(w, &l)
	r = &wire.Reader{Rest: w.Buf}
	if got := readIdentified(r); r.Err != nil || len(r.Rest) != 0 || !cmp.Equal(got, l) {
		t.Errorf("%s (%v)", cmp.Diff(l, got), r.Err)
	}
	l.Key.Work, l.ValueSeed, l.CompensatedKey = fsm.WorkID{}, fsm.WorkID{}, ""
	w = &wire.Writer{}
	writeTraced(w, &l)
	r = &wire.Reader{Rest: w.Buf}
	if got := readTraced(r); r.Err != nil || len(r.Rest) != 0 || !cmp.Equal(got, l) {
		t.Errorf("%s (%v)", cmp.Diff(l, got), r.Err)
	}
	l.Context = fsm.SpanContext{}
	w = &wire.Writer{}
	writeKeyed(w, &l)
	r = &wire.Reader{Rest: w.Buf}
	if got := readKeyed(r); r.Err != nil || len(r.Rest) != 0 || !cmp.Equal(got, l) {
		t.Errorf("to a node before version 12: %s (%v)", cmp.Diff(l, got), r.Err)
	}
	l.Key, l.Replay, l.Step = fsm.TaskKey{}, false, false
	w = &wire.Writer{}
	writeWhole(w, &l)
	r = &wire.Reader{Rest: w.Buf}
	if got := readWhole(r); r.Err != nil || len(r.Rest) != 0 || !cmp.Equal(got, l) {
		t.Errorf("to a node before version 10: %s (%v)", cmp.Diff(l, got), r.Err)
	}
	l.Schema = nil
	w = &wire.Writer{}
	writeLeased(w, &l)
	r = &wire.Reader{Rest: w.Buf}
	if got := readLeased(r); r.Err != nil || len(r.Rest) != 0 || !cmp.Equal(got, l) {
		t.Errorf("to a node of the first version: %s (%v)", cmp.Diff(l, got), r.Err)
	}
}

func TestOlderNodesReadSlotsWithALeaseRequest(t *testing.T) {
	type olderGroup struct {
		Stream fsm.StreamID
		Worker string
		Queues []fsm.Queue
		Slots  []uint64
		Once   bool
		Number uint64
	}
	b, err := wire.Marshal([]fsm.SlotGroup{{Stream: 1, Number: 7, Lease: fsm.LeaseRequest{Millis: 15_000, Overrides: true}}, {Stream: 2}})
	if err != nil {
		t.Fatal(err)
	}
	var got []olderGroup
	if err := wire.Unmarshal(b, &got); err != nil || !cmp.Equal(got, []olderGroup{{Stream: 1, Number: 7}, {Stream: 2}}) {
		t.Errorf("got %+v, %v, want both groups", got, err)
	}
}
