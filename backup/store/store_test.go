package store

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// Prefixes of two timelines.
var (
	one = "000-" + strings.Repeat("a", 32) + "/"
	two = "001-" + strings.Repeat("b", 32) + "/"
)

func open(t *testing.T, location string, o Options) Store {
	t.Helper()
	s, err := Open(location, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func get(t *testing.T, s Store, name string) ([]byte, error) {
	r, err := s.Get(t.Context(), name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

// checkContract tests the promises of the Store interface on an empty store.
func checkContract(t *testing.T, s Store) {
	t.Helper()
	large := bytes.Repeat([]byte("0123456789abcdef"), (uploadPartBytes+1000)/16)
	all := map[string][]byte{one + "a.gz": []byte("first"), one + "b.gz": large, two + "a.gz": {}}
	for name, content := range all {
		for _, version := range [][]byte{[]byte("replaced"), content} {
			if err := s.Put(t.Context(), name, bytes.NewReader(version)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, n := range []int{3, uploadPartBytes + 3} {
		failing := io.MultiReader(bytes.NewReader(large[:n]), iotest.ErrReader(errors.New("the source failed")))
		wantError(t, s.Put(t.Context(), one+"c.gz", failing), "the source failed")
	}
	want := []Object{{one + "a.gz", 5}, {one + "b.gz", int64(len(large))}, {two + "a.gz", 0}}
	if got, err := s.List(t.Context(), ""); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if got, err := s.List(t.Context(), one); err != nil || !slices.Equal(got, want[:2]) {
		t.Errorf("one timeline: got %v, %v, want %v", got, err, want[:2])
	}
	for name, content := range all {
		if got, err := get(t, s, name); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: got %d bytes, %v, want %d", name, len(got), err, len(content))
		}
		for range 2 {
			if err := s.Delete(t.Context(), name); err != nil {
				t.Error(err)
			}
		}
		if _, err := s.Get(t.Context(), name); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), name) {
			t.Errorf("a deleted object: got %v", err)
		}
	}
	if got, err := s.List(t.Context(), ""); err != nil || len(got) > 0 {
		t.Errorf("got %v, %v, want nothing", got, err)
	}
}

func TestLocationsAreChecked(t *testing.T) {
	for location, want := range map[string]string{
		"": "no backup store is named", "gs://a": "want a directory or s3://BUCKET/PREFIX",
		"s3:///a": "names no bucket", "s3://bucket/../a": "leads out of the bucket",
	} {
		_, err := Open(location, Options{})
		wantError(t, err, want)
	}
	file := filepath.Join(t.TempDir(), "today.pawl")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for location, want := range map[string]bool{file: false, filepath.Dir(file): true, "new/": true, "new": false, "s3://a": true} {
		if IsStore(location) != want {
			t.Errorf("%s: want %t", location, want)
		}
	}
}
