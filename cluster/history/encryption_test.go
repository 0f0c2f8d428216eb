package history

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// newKeys returns the data keys of a test store in a directory.
var newKeys = func(dir string) *datakey.Keys { return nil }

// useEncryption encrypts the stores of a test. Temporary stores get keys of their own, like other nodes.
func useEncryption(t *testing.T) {
	keys, plain := datakey.Ephemeral(), newKeys
	newKeys = func(dir string) *datakey.Keys {
		if dir == "" {
			return datakey.Ephemeral()
		}
		return keys
	}
	t.Cleanup(func() { newKeys = plain })
}

// TestWithEncryption repeats the model, crash, corruption and scrub tests with encrypted files.
func TestWithEncryption(t *testing.T) {
	seed.SkipIfShort(t)
	useEncryption(t)
	for name, test := range map[string]func(*testing.T){
		"model":        func(t *testing.T) { story(t, seed.Of(t)) },
		"crash images": TestCrashBehindAnyTransactionLosesAndDoublesNothing, "power loss": TestPowerLossKeepsEverythingThatWasSynced,
		"damaged block": TestDamagedBlockBecomesAHoleThatAnotherStoreFills, "scrub and export": TestDamagedBlockIsFoundByEveryReaderOfItsBytes,
		"crash between chunks": TestCrashBetweenChunksLosesNothing, "damaged chunk": TestDamagedChunkBecomesAHole, "erased chunks": TestEraseKeepsOnlyLiveChunks,
	} {
		t.Run(name, test)
	}
}

func filesIn(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	for _, path := range paths {
		var readErr error
		files[path], readErr = os.ReadFile(path)
		err = errors.Join(err, readErr)
	}
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestEraseEncryptsPlainFilesWithTheirFilters(t *testing.T) {
	m, o, s := full(t, 100)
	r, _, err := s.rowsOf(s.readView().blocks[0], s.readView().blocks[0].span, nil)
	if err = errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	found := func() (n int) {
		for _, plaintext := range [][]byte{[]byte("orders-"), []byte("customer"), r.terms[:32]} {
			for _, data := range filesIn(t, o.Dir) {
				if bytes.Contains(data, plaintext) {
					n++
					break
				}
			}
		}
		return n
	}
	o.Keys = datakey.Ephemeral()
	s = open(t, o)
	plain := s.UnencryptedBytes()
	addAndSync(t, m, s, 40)
	m.check(t, s, m.index(), Never)
	if found() != 3 || plain == 0 || s.UnencryptedBytes() != plain {
		t.Fatalf("found %d kinds of plaintext in %d bytes, want 3 in the %d bytes of the old files", found(), s.UnencryptedBytes(), plain)
	}
	if err := errors.Join(s.Erase(t.Context(), Retention{Expired: Never, At: s.Through()}), s.Close()); err != nil {
		t.Fatal(err)
	}
	s = open(t, o)
	m.check(t, s, m.index(), Never)
	if found() != 0 || s.UnencryptedBytes() != 0 {
		t.Errorf("found %d kinds of plaintext and %d unencrypted bytes, want none", found(), s.UnencryptedBytes())
	}
	if may, err := s.mayMatch(s.readView().blocks[0], [][]uint64{{termOf("absent")}, {termOf("missing")}}); may || err != nil {
		t.Errorf("got %t, %v, want the encrypted filter to exclude the block", may, err)
	}
}

func TestMissingDataKeyQuarantinesNothing(t *testing.T) {
	useEncryption(t)
	m, o, s := full(t, 60)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	before := filesIn(t, o.Dir)
	for _, keys := range []*datakey.Keys{nil, datakey.Ephemeral()} {
		if _, err := Open(Options{Dir: o.Dir, Keys: keys}); !errors.As(err, new(*guard.Missing)) {
			t.Errorf("got %v, want a missing key file", err)
		}
	}
	if !reflect.DeepEqual(filesIn(t, o.Dir), before) {
		t.Error("the files have changed")
	}
	m.check(t, open(t, o), m.index(), Never)
}

func TestDamagedEncryptedFilterHidesNoExecution(t *testing.T) {
	useEncryption(t)
	m, _, s := full(t, 60)
	b := s.readView().blocks[0]
	err := b.file.update(func(tx *bbolt.Tx) error {
		bad := bytes.Clone(tx.Bucket(termRows).Get(key(b.span.From)))
		bad[5] ^= 1 // in the nonce, so that every line decrypts to noise
		return tx.Bucket(termRows).Put(key(b.span.From), bad)
	})
	if may, readErr := s.mayMatch(b, [][]uint64{{termOf("absent")}, {termOf("missing")}}); !may || errors.Join(err, readErr) != nil {
		t.Errorf("got %t, %v, want the block to match every term", may, errors.Join(err, readErr))
	}
	m.check(t, s, m.index(), Never)
}

func TestEraseReleasesSurplusKeys(t *testing.T) {
	useEncryption(t)
	m, o, s := full(t, 60)
	oldest, err := o.Keys.Current()
	for err == nil && !o.Keys.Surplus(oldest.ID()) {
		err = o.Keys.Rotate()
	}
	err = errors.Join(err, o.Keys.Prune(func() ([]datakey.ID, error) {
		if err := s.Erase(t.Context(), Retention{Expired: Never, At: s.Through()}); err != nil {
			return nil, err
		}
		return s.KeysInUse()
	}), s.Close())
	if err != nil || o.Keys.Len() != 1 {
		t.Fatalf("got %d keys and %v, want only the current key", o.Keys.Len(), err)
	}
	m.check(t, open(t, o), m.index(), Never)
}
