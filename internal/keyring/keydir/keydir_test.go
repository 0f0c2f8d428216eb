package keydir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/ca"
)

func create(t *testing.T) (string, *Contents) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "keys")
	c, err := Create(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	return dir, c
}

func read(t *testing.T, dir, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestCreateWritesPrivateFilesAndNeverOverwrites(t *testing.T) {
	dir, _ := create(t)
	for name, want := range map[string]fs.FileMode{".": 0o700, keyring.RingFile: 0o600, keyring.CAKeyFile: 0o600, keyring.CAFile: 0o644} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != want && runtime.GOOS != "windows" {
			t.Errorf("%s: got %v, %v; want mode %v", name, info, err, want)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 3 {
		t.Errorf("got %v, want three files", entries)
	}
	if text := read(t, dir, keyring.CAKeyFile); bytes.Contains(text, []byte("PRIVATE KEY")) {
		t.Errorf("got %s, want an encrypted CA key", text)
	}
	for _, name := range []string{keyring.RingFile, keyring.CAFile, keyring.CAKeyFile} {
		used := t.TempDir()
		if err := os.WriteFile(filepath.Join(used, name), []byte("mine"), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Create(used, nil)
		if entries, _ := os.ReadDir(used); !errors.Is(err, fs.ErrExist) || len(entries) != 1 || string(read(t, used, name)) != "mine" {
			t.Errorf("with %s: got %v and the files %v, want an error and no change", name, err, entries)
		}
	}
}

// A node may have cluster.key and ca.key from different steps, because the files are copied one at a time.
func TestCAKeyIsReadableWithTheRingsOfAdjacentRotationSteps(t *testing.T) {
	dir, first := create(t)
	rings, caKeys := []*keyring.Ring{first.Ring}, [][]byte{read(t, dir, keyring.CAKeyFile)}
	for _, step := range []func(*Contents) (string, error){
		func(c *Contents) (string, error) { return c.Add(ClusterKey) },
		func(c *Contents) (string, error) { return c.Promote(ClusterKey, "") },
		func(c *Contents) (string, error) { return c.Retire(ClusterKey, "") },
	} {
		c, err := Edit(dir, func(c *Contents) error { _, err := step(c); return err })
		if err != nil {
			t.Fatal(err)
		}
		rings, caKeys = append(rings, c.Ring), append(caKeys, read(t, dir, keyring.CAKeyFile))
	}
	for i, ring := range rings {
		for j, caKey := range caKeys {
			bundle, err := ca.Decrypt(caKey, ring)
			if i-j == 3 || j-i == 3 {
				if !errors.As(err, new(*keyring.MissingKeyError)) {
					t.Errorf("ring %d, ca.key %d: got %v, want a missing key", i, j, err)
				}
			} else if err != nil || bundle[0].ID() != first.Authorities[0].ID() {
				t.Errorf("ring %d, ca.key %d: got %v, want the original CA", i, j, err)
			}
		}
	}
}

func TestRotationOfTheCAKeepsBothCertificatesUntilRetirement(t *testing.T) {
	dir, first := create(t)
	old, added := first.Authorities[0].ID(), ""
	check := func(change func(*Contents) (string, error), want func() []string) {
		t.Helper()
		_, err := Edit(dir, func(c *Contents) error { _, err := change(c); return err })
		c, readErr := Read(dir)
		if err != nil || readErr != nil {
			t.Fatal(err, readErr)
		}
		if got := c.IDs(CA); !slices.Equal(got, want()) || !bytes.Equal(read(t, dir, keyring.CAFile), c.Authorities.Certificates()) {
			t.Errorf("got the CAs %v, want %v in ca.key and ca.pem", got, want())
		}
	}
	check(func(c *Contents) (id string, err error) { added, err = c.Add(CA); return added, err }, func() []string { return []string{old, added} })
	check(func(c *Contents) (string, error) { return c.Promote(CA, added) }, func() []string { return []string{added, old} })
	check(func(c *Contents) (string, error) { return c.Retire(CA, old) }, func() []string { return []string{added} })
}

func TestInvalidRotationStepsAreRefused(t *testing.T) {
	for _, kind := range []Kind{ClusterKey, CA} {
		_, c := create(t)
		refused := func(id, want string) {
			t.Helper()
			if _, err := c.Retire(kind, id); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("retire %s %q: got %v, want %q", kind, id, err, want)
			}
		}
		refused("", "is the only one")
		refused(c.IDs(kind)[0], "is primary")
		refused("00000000", "the ids are: "+c.IDs(kind)[0])
		var err error
		for err == nil {
			_, err = c.Add(kind)
		}
		if !strings.Contains(err.Error(), "limit") {
			t.Errorf("got %v, want the limit", err)
		}
		refused("", "pass one of these ids")
	}
}

func TestConcurrentEditIsRefused(t *testing.T) {
	dir, _ := create(t)
	_, err := Edit(dir, func(*Contents) error {
		_, err := Edit(dir, func(*Contents) error { return nil })
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "another command") {
		t.Errorf("got %v, want a refusal", err)
	}
	if _, err := Edit(dir, func(*Contents) error { return nil }); err != nil {
		t.Errorf("after a failed edit: %v", err)
	}
}

func TestRootTokensAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ring := keyring.Generate()
		next := RootTokens(func() (*keyring.Ring, error) { return ring, nil })
		for minute := range 30 {
			if minute == 20 {
				ring = keyring.Generate()
			}
			token, _ := next()
			if _, err := ring.VerifyRootToken(token, time.Now().Add(keyring.RootTokenLifetime/2)); err != nil {
				t.Fatalf("minute %d: %v", minute, err)
			}
			time.Sleep(time.Minute)
		}
	})
}
