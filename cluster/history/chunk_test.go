package history

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/fsm/types"
)

// chunked returns an execution whose chunks do not compress, and need two transactions.
func chunked(n int) *types.Kept {
	k := kept(n, 1)
	k.Chunks, k.Terms, k.MatchesAll = 3, nil, true
	k.ReadChunk = func(_ []byte, i int) ([]byte, error) {
		b := make([]byte, [...]int{types.ChunkBytes, types.ChunkBytes, 100}[i])
		_, err := rand.NewChaCha8([32]byte{byte(n), byte(i)}).Read(b)
		return b, err
	}
	return k
}

func noError(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func addChunked(t *testing.T, s *Store, list ...*types.Kept) {
	entry{left: list}.add(t, s, 1)
	noError(t, s.seal())
}

// checkChunks compares the stored chunks of an execution, and returns the id of the last one.
func checkChunks(t *testing.T, s *Store, want *types.Kept) (id ChunkID) {
	t.Helper()
	k, err := s.Get(want.Exec, 1)
	if err != nil || k == nil || k.Chunks != want.Chunks {
		t.Fatalf("got %+v and %v, want %d chunks", k, err, want.Chunks)
	}
	for n := range k.Chunks {
		id = ChunkOf(k, n)
		stored, err := s.Chunk(id)
		noError(t, err)
		got, err := id.Decode(stored)
		if chunk, _ := want.ReadChunk(nil, n); err != nil || !bytes.Equal(got, chunk) {
			t.Fatalf("chunk %d: got %.8x and %v, want %.8x", n, got, err, chunk)
		}
	}
	return id
}

func hasPlaintext(t *testing.T, dir string, k *types.Kept) (found bool) {
	chunk, _ := k.ReadChunk(nil, 0)
	for _, data := range filesIn(t, dir) {
		found = found || bytes.Contains(data, chunk[100:132])
	}
	return found
}

func TestCrashBetweenChunksLosesNothing(t *testing.T) {
	o, k := small(t.TempDir()), chunked(1)
	s := open(t, o)
	var images []string
	s.committed = func() {
		images = append(images, t.TempDir())
		if err := os.CopyFS(images[len(images)-1], os.DirFS(o.Dir)); err != nil {
			t.Error(err)
		}
	}
	if addChunked(t, s, k); len(images) != 3 {
		t.Fatalf("got %d transactions, want two for the chunks and one for the block", len(images))
	}
	for i, dir := range images {
		again := open(t, small(dir))
		if i == 1 { // A node that continues from a peer's snapshot never writes the block.
			if erase(t, again, Retention{Expired: Never}); hasPlaintext(t, dir, k) {
				t.Error("an erasure kept chunks that have no block")
			}
		}
		addChunked(t, again, k)
		checkChunks(t, again, k)
		if got := all(t, again, Scan{At: 1, Any: [][]uint64{{termOf("any word")}}}); len(got) != 1 {
			t.Errorf("image %d: a search got %d executions, want 1", i, len(got))
		}
		if again.files[0].hasDamagedRows() {
			t.Errorf("image %d: the chunks are still marked as unfinished", i)
		}
	}
}

func TestEraseKeepsOnlyLiveChunks(t *testing.T) {
	o, live, deleted := small(t.TempDir()), chunked(1), chunked(2)
	s := open(t, o)
	addChunked(t, s, live, deleted)
	id := checkChunks(t, s, deleted)
	entry{back: []types.ExecID{deleted.Exec}}.add(t, s, 2)
	erase(t, s, Retention{Expired: Never, At: 2})
	s = reopen(t, s, o)
	checkChunks(t, s, live)
	if _, err := s.Chunk(id); !errors.Is(err, ErrNoChunk) || hasPlaintext(t, o.Dir, deleted) {
		t.Errorf("got %v for the deleted execution, want no chunk and none of its bytes", err)
	}
	if got, want := hasPlaintext(t, o.Dir, live), o.Keys == nil; got != want {
		t.Errorf("plaintext on disk: got %v, want %v", got, want)
	}
	if got := s.Count(2, 0, "", Never).Bytes; got>>20 != 2 {
		t.Errorf("got %d bytes for retention, want about 2 MiB", got)
	}
}

func TestDamagedChunkBecomesAHole(t *testing.T) {
	s, k := open(t, small(t.TempDir())), chunked(1)
	addChunked(t, s, k)
	id := checkChunks(t, s, k)
	var object bytes.Buffer
	p, err := s.Export(Range{To: 1}, 1)
	noError(t, errors.Join(err, p.WriteObject(&object)))
	intact := object.Bytes()
	flipped := bytes.Clone(intact)
	flipped[len(flipped)-20]++
	for _, read := range []func(){
		func() { _, _ = s.Scrub(t.Context()) },
		func() { _, _ = s.ExportLive(p.Range, 1, 1, Never) },
	} {
		noError(t, s.readView().blocks[0].file.update(func(tx *bbolt.Tx) error {
			value := bytes.Clone(tx.Bucket(chunkRows).Get(id.key()))
			value[50]++
			return tx.Bucket(chunkRows).Put(id.key(), value)
		}))
		read()
		await(t, s, func() bool { return len(s.missing) == 1 })
		for name, bad := range map[string][]byte{"truncated": intact[:len(intact)-1], "flipped": flipped, "without chunks": p.Data} {
			if err := ReadObject(bytes.NewReader(bad), s.Import); !errors.Is(err, ErrPart) || len(s.Holes(1)) != 1 {
				t.Fatalf("%s: got %v and the holes %v, want ErrPart and one hole", name, err, s.Holes(1))
			}
		}
		noError(t, ReadObject(bytes.NewReader(intact), s.Import))
		checkChunks(t, s, k)
	}
}
