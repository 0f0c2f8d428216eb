package backup

import (
	"bytes"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// gzipSeed compresses inside the targets, so that mutated inputs reach the decoders.
func gzipSeed(plain []byte) *bytes.Buffer {
	var b bytes.Buffer
	z := newCompressor(&b)
	_, _ = z.Write(plain)
	_ = z.Close()
	return &b
}

// FuzzBackupFile checks that an unencrypted backup is rejected, or loads with the State that was saved.
func FuzzBackupFile(f *testing.F) {
	s := fsm.NewMachine(0)
	s.Apply(1, &fsm.Entry{Time: 1, Commands: []*fsm.Command{{Body: &fsm.PutTaskType{Source: []byte(`{"name":"a"}`)}}}})
	var file bytes.Buffer
	if err := write(&file, firstLine{Info: Info{Cluster: "c"}}, s.View(), nil); err != nil {
		f.Fatal(err)
	}
	f.Add(file.Bytes())
	f.Add(append(bytes.Clone(file.Bytes()), "\xff\xff\xff\xff\x7fpart"...))
	f.Add([]byte(`{"pawl_backup":2}` + "\n"))
	f.Fuzz(func(t *testing.T, plain []byte) {
		b, err := Read(gzipSeed(plain), Keys{})
		if err != nil {
			return
		}
		defer b.Close()
		b.Executions()
		if bytes.HasPrefix(plain, file.Bytes()) && b.Digest() != s.View().Digest() {
			t.Errorf("got the digest %s, want %s", b.Digest(), s.View().Digest())
		}
	})
}

// FuzzLogPart checks that a log part is rejected, or has entries that fit into it.
func FuzzLogPart(f *testing.F) {
	const info = `{"pawl_log":1,"cluster":"c","from":1,"to":2}` + "\n"
	f.Add([]byte(info + "\x01\x01\x03abc\x02\x01\x00\x00"))
	f.Add([]byte(info + "\x01\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Add([]byte(`{"pawl_log":2}`))
	f.Fuzz(func(t *testing.T, plain []byte) {
		_, entries, _ := decodeLog(gzipSeed(plain))
		size := 0
		for _, e := range entries {
			size += len(e.Data)
			_, _ = e.Decode()
		}
		if size > len(plain) {
			t.Errorf("got %d bytes of entries from %d bytes", size, len(plain))
		}
	})
}
