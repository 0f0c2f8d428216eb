package snap

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestWithEncryption repeats the crash and corruption tests with encrypted snapshots.
func TestWithEncryption(t *testing.T) {
	seed.SkipIfShort(t)
	testOptions.Keys = datakey.Ephemeral()
	defer func() { testOptions.Keys = nil }()
	for name, test := range map[string]func(*testing.T){
		"round trip": TestRoundTrip, "flipped byte": TestFlippedByte, "damage while serving": TestDamageWhileServing,
		"bad write": TestWriteThatWentWrongIsNotPublished, "crash images": TestCrashBetweenAnyTwoCalls,
	} {
		t.Run(name, test)
	}
}

func TestEncryptedSnapshotsReplacePlainOnes(t *testing.T) {
	fsys, o, data := disk.Mem(), testOptions, stream(1, 100)
	must(t, take(open(t, fsys, o), 1, 1, data))
	o.Keys = datakey.Ephemeral()
	must(t, take(open(t, fsys, o), 2, 1, data))
	s := open(t, fsys, o)
	if got, err := content(s, "1-1"); err != nil || !bytes.Equal(got, data) || s.UnencryptedBytes() < 100 {
		t.Errorf("the plain snapshot: got %v, and %d unencrypted bytes", err, s.UnencryptedBytes())
	}
	file, err := disk.ReadFile(fsys, "snap/1-2.snap")
	if err != nil || bytes.Contains(file, data[:16]) || binary.LittleEndian.Uint16(file[8:]) < encryptedBit {
		t.Errorf("got %v, want a file without plaintext whose version older binaries refuse", err)
	}

	must(t, o.Keys.Rotate())
	k := create(t, s, 3, 1)
	if !slices.Contains(s.KeysInUse(), k.key.ID()) {
		t.Error("the key of an unfinished snapshot is not in use")
	}
	must(t, k.Close())
	if used := open(t, fsys, o).KeysInUse(); len(used) != 2 || used[0] != k.key.ID() || used[1] == 0 || s.UnencryptedBytes() != 0 {
		t.Errorf("got the keys %v and %d unencrypted bytes, want two keys and none", used, s.UnencryptedBytes())
	}
	for _, o.Keys = range []*datakey.Keys{nil, datakey.Ephemeral()} {
		if _, err := Open(fsys, o, quiet()); !errors.As(err, new(*guard.Missing)) {
			t.Errorf("without the data key: got %v, want a missing key file", err)
		}
	}
}
