package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func encryptedOptions() Options {
	o := testOptions
	o.Keys = datakey.Ephemeral()
	return o
}

// TestWithEncryption repeats the crash and corruption tests with an encrypted log.
func TestWithEncryption(t *testing.T) {
	seed.SkipIfShort(t)
	plain := testOptions
	testOptions = encryptedOptions()
	defer func() { testOptions = plain }()
	for name, test := range map[string]func(*testing.T){
		"reopen": TestStoreReadReopen, "large entry": TestEntryLargerThanASegment, "crash images": TestEveryPrefixOfTheTrace,
		"failing calls": TestEveryFailingCall, "damaged middle": TestDamagedMiddle, "damage under a snapshot": TestDamageUnderASnapshot,
		"flipped byte": TestFlippedByte, "flipped byte at a read": TestFlippedByteIsNotRead,
	} {
		t.Run(name, test)
	}
	testOptions.SegmentBytes = 64 << 10 // the last write must not span segments
	t.Run("torn tail", TestTornTail)
}

func TestPlaintextLeavesTheLogWithItsSegments(t *testing.T) {
	fsys := disk.Mem()
	l, _ := open(t, fsys, testOptions)
	appendMarked := func(from, to uint64) {
		for i := from; i <= to; i++ {
			must(t, l.StoreLog(&raft.Log{Index: i, Term: 1, Data: marker, Extensions: marker}))
		}
	}
	appendMarked(1, 60)
	must(t, l.DeleteRange(1, 30)) // the spares now hold plaintext
	closeLog(t, l)
	o := encryptedOptions()
	l, _ = open(t, fsys, o)
	old := currentKey(t, o)
	appendMarked(61, 61)
	must(t, o.Keys.Rotate())
	appendMarked(62, 62)
	closeLog(t, l)
	l, _ = open(t, fsys, o)
	for _, e := range all(t, l) {
		if !bytes.Equal(e.Data, marker) || !bytes.Equal(e.Extensions, marker) {
			t.Fatalf("got %+v", e)
		}
	}
	if got, want := l.KeysInUse(), []datakey.ID{old.ID(), currentKey(t, o).ID()}; !reflect.DeepEqual(got, want) || l.Stats().Unencrypted == 0 {
		t.Errorf("got the keys %v and %+v, want %v and unencrypted bytes", got, l.Stats(), want)
	}
	must(t, l.DeleteRange(1, 60))
	if got := filesWithMarker(t, fsys); len(got) > 0 || l.Stats().Unencrypted != 0 {
		t.Errorf("got plaintext in %v, and %+v", got, l.Stats())
	}
}

func currentKey(t *testing.T, o Options) *datakey.Key {
	t.Helper()
	key, err := o.Keys.Current()
	must(t, err)
	return key
}

// The last write looks like a torn tail to a reader that cannot decrypt it.
func TestMissingDataKeyIsNotATornTail(t *testing.T) {
	fsys := disk.Mem()
	l, _ := open(t, fsys, encryptedOptions())
	store(t, l, 1, 3, 1)
	before := readFiles(t, fsys)
	for _, o := range []Options{testOptions, encryptedOptions()} {
		var missing *guard.Missing
		if _, _, err := Open(fsys, o, quiet()); !errors.As(err, &missing) || missing.File != datakey.File {
			t.Errorf("got %v, want a missing key file", err)
		}
	}
	if !reflect.DeepEqual(readFiles(t, fsys), before) {
		t.Error("the files have changed")
	}
	if version := binary.LittleEndian.Uint16(before[l.segments[0].name][8:]); version <= plainVersion {
		t.Errorf("the segment has version %d, which older binaries accept", version)
	}
}

// FuzzEncryptedRecord changes one byte of the last record and repairs its checksums. The log must not
// return a changed entry.
func FuzzEncryptedRecord(f *testing.F) {
	fsys, o := disk.Mem(), encryptedOptions()
	l, _ := open(f, fsys, o)
	store(f, l, 1, 5, 1)
	name, at := spot(l, 5)
	stored, salt, size := readFiles(f, fsys), l.w.segment.salt, recordHeader+int(l.index.locs[4].length)
	for _, offset := range []uint8{8, 12, 24, 40, 60, recordHeader, recordHeader + 4, recordHeader + 20} {
		f.Add(offset, byte(1))
	}
	f.Fuzz(func(t *testing.T, offset uint8, change byte) {
		image := stored.with(name, func(data []byte) {
			r, le := data[at:at+size], binary.LittleEndian
			r[int(offset)%size] ^= change
			le.PutUint32(r[52:], crc32.Checksum(r[recordHeader:], castagnoli))
			le.PutUint32(r[4:], headerCRC(salt, r))
		}).image(t)
		if l, _, err := Open(image, o, quiet()); err == nil {
			checkNothingWrong(t, l, "changed")
		}
	})
}

// BenchmarkEncodeRecord measures the CPU time of one entry on the append path, without the disk.
func BenchmarkEncodeRecord(b *testing.B) {
	for _, size := range []int{256, 4 << 10, 64 << 10} {
		for _, keys := range []*datakey.Keys{nil, datakey.Ephemeral()} {
			b.Run(fmt.Sprintf("bytes=%d/encrypted=%t", size, keys != nil), func(b *testing.B) {
				r := record{index: 1, term: 1, data: make([]byte, size)}
				var buf []byte
				b.ReportAllocs()
				b.SetBytes(int64(size))
				for b.Loop() {
					r.key, _ = keys.Current()
					buf, _ = r.append(buf[:0], 1, place{})
				}
			})
		}
	}
}
