package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/cmd/pawl/ports"
)

// broken fails behind what it gives.
type broken struct{ io.Reader }

func (b broken) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if errors.Is(err, io.EOF) {
		err = errors.New("it breaks off")
	}
	return n, err
}

func open(t *testing.T, text string) Store {
	t.Helper()
	p, err := Open(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestAFolderKeepsObjects(t *testing.T) {
	dir := t.TempDir()
	keepsObjects(t, open(t, dir))
	if _, err := open(t, filepath.Join(dir, "no")).List(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "does not exist: make or mount it") {
		t.Errorf("a folder that is missing: got %v", err)
	}
}

func TestABucketKeepsObjects(t *testing.T) {
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	stop := servertest.S3(t, t.TempDir(), addrs[0], "backups")
	keepsObjects(t, open(t, "s3://backups"))
	p := open(t, "s3://backups/of/pawl/")
	keepsObjects(t, p)
	if _, err := open(t, "s3://other/x").List(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "s3://other/x: ") {
		t.Errorf("a bucket that is missing: got %v", err)
	}
	stop()
	if err := p.Put(t.Context(), "a", strings.NewReader("a")); err == nil || !strings.Contains(err.Error(), "s3://backups/of/pawl/a: ") {
		t.Errorf("a store that is gone: got %v", err)
	}
}

// keepsObjects tries what any place promises.
func keepsObjects(t *testing.T, p Store) {
	t.Helper()
	large := bytes.Repeat([]byte("0123456789abcdef"), (2*partBytes+1000)/16)
	all := map[string][]byte{"one/a.gz": []byte("first"), "one/b.gz": large, "two/a.gz": {}}
	for name, content := range all {
		for range 2 { // the second takes the place of the first
			if err := p.Put(t.Context(), name, bytes.NewReader(content)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, n := range []int{3, partBytes + 3} {
		if err := p.Put(t.Context(), "one/c.gz", broken{bytes.NewReader(large[:n])}); err == nil || !strings.Contains(err.Error(), "it breaks off") {
			t.Errorf("an object that breaks off after %d bytes: got %v", n, err)
		}
	}
	want := []Object{{"one/a.gz", 5}, {"one/b.gz", int64(len(large))}, {"two/a.gz", 0}}
	if got, err := p.List(t.Context(), ""); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if got, err := p.List(t.Context(), "one/"); err != nil || !slices.Equal(got, want[:2]) {
		t.Errorf("below one/ got %v, %v, want %v", got, err, want[:2])
	}
	for name, content := range all {
		r, err := p.Get(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: got %d bytes, %v, want %d", name, len(got), err, len(content))
		}
		r.Close()
		for range 2 {
			if err := p.Delete(t.Context(), name); err != nil {
				t.Error(err)
			}
		}
		if _, err := p.Get(t.Context(), name); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), name) {
			t.Errorf("deleted: got %v", err)
		}
	}
	if got, err := p.List(t.Context(), ""); err != nil || len(got) > 0 {
		t.Errorf("got %v, %v, want nothing", got, err)
	}
}

func TestNamesOfPlacesAreChecked(t *testing.T) {
	none := func(string) string { return "" }
	some := func(name string) string {
		return map[string]string{"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_ENDPOINT_URL": "127.0.0.1:1"}[name]
	}
	for text, open := range map[string]func() (Store, error){
		"no place for backups is named":             func() (Store, error) { return Open("") },
		"a folder is, or s3://BUCKET/PREFIX":        func() (Store, error) { return Open("gs://a") },
		"want s3://BUCKET/PREFIX":                   func() (Store, error) { return openBucket("/a", some) },
		"s3://a/b needs credentials: set AWS_ACCES": func() (Store, error) { return openBucket("a/b", none) },
		"want https://HOST:PORT":                    func() (Store, error) { return openBucket("a", some) },
	} {
		if _, err := open(); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %s", err, text)
		}
	}
	file := filepath.Join(t.TempDir(), "today.pawl")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{file: false, filepath.Dir(file): true, "new/": true, "new": false, "s3://a": true} {
		if IsStore(text) != want {
			t.Errorf("%s: want %t", text, want)
		}
	}
}

// TestAFolderThatHangsIsLeftAlone writes to a place whose calls do not return, as those to a disk of a
// machine that is gone.
func TestAFolderThatHangsIsLeftAlone(t *testing.T) {
	r, w := io.Pipe() // nobody writes
	defer w.Close()
	p := open(t, t.TempDir())
	for range maxCalls + 2 {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Millisecond, cancel)
		if err := p.Put(ctx, "a", r); err == nil || !strings.Contains(err.Error(), "does not answer") {
			t.Errorf("got %v", err)
		}
	}
}
