package fsm_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// checkChunked encodes an execution of any size in chunks, and compares the result with its unchunked form.
func checkChunked(t *testing.T, v view.View, l *state.Left, whole *types.Kept) {
	t.Helper()
	l = view.CopyRow(l)
	l.ChunkAbove = 0
	chunked := new(view.Keeper).Keep(l)
	var shown [2]string
	var rows [2][]byte
	for i, k := range []*types.Kept{whole, chunked} {
		shelf := v.Shelf()
		r, err := archive.DecodeKept(k)
		if err = errors.Join(err, shelf.Lay(k)); err != nil {
			t.Fatal(err)
		}
		shown[i] = described(shelf.View(), l.Exec)
		r.Execution.Plan, r.Queues = 0, nil // the ids of plans and queues depend on the State
		for _, x := range r.Tasks {
			x.Queue = 0
		}
		rows[i], _ = archive.EncodeRemains(r)
	}
	if diff := gocmp.Diff(shown[0], shown[1]); diff != "" || !bytes.Equal(rows[0], rows[1]) {
		t.Fatalf("%s: got %d bytes of rows from chunks, want the same %d (-whole +chunked):\n%s", l.Exec, len(rows[1]), len(rows[0]), diff)
	}
	if slices.ContainsFunc(whole.Terms, func(term uint64) bool { return !slices.Contains(chunked.Terms, term) }) {
		t.Fatalf("%s: the chunked form lacks a search term of %s", l.Exec, shown[0])
	}
	if archive.MayHaveRestarted(chunked) != archive.MayHaveRestarted(whole) || !archive.HasKey(chunked, whole.Definition, l.Execution.IdempotencyKey) {
		t.Fatalf("%s: the index has the wrong key or first serial", l.Exec)
	}
}
