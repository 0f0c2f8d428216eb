package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/internal/keyring"
)

func ringOf(t testing.TB, keys ...keyring.Key) *keyring.Ring {
	t.Helper()
	r, err := keyring.New(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// newRecipient returns an age public key, and Keys with only its private key.
func newRecipient(t *testing.T) (recipients []string, keys Keys) {
	t.Helper()
	identity, err := age.GenerateX25519Identity()
	if err == nil {
		err = keys.AddIdentities(strings.NewReader(identity.String()))
	}
	if err != nil {
		t.Fatal(err)
	}
	return []string{identity.Recipient().String()}, keys
}

// awaitKey waits until the newest full backup and its log need only one cluster key.
func (h *harness) awaitKey(key keyring.Key) {
	h.t.Helper()
	h.startUploaders()
	h.until(testDay/2, "full backup with key "+key.String(), func() bool {
		timeline := h.timeline()
		full, ok := timeline.NewestFull()
		if !ok {
			return false
		}
		ids, unencrypted := timeline.Keys(full)
		return slices.Equal(ids, []string{key.String()}) && !unencrypted
	})
}

func TestStoreFollowsTheClusterKeyAndOldObjectsAgeOut(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive(deletedWord, 3)
		plain := h.saved()
		h.stopUploaders()
		n, old, promoted := h.nodes[0], keyring.NewKey(), keyring.NewKey()
		n.stop()
		n.cfg.Keys = keyring.NewSource(ringOf(t, old))
		n.start()
		h.keys.Cluster = n.cfg.Keys
		h.awaitKey(old)
		h.checkRestore(plain, ids)
		h.write("under the old key")
		underOld := h.saved()
		time.Sleep(testDay) // the cluster is idle, and has a full backup of its last entry
		n.cfg.Keys.Replace(ringOf(t, promoted, old))
		h.awaitKey(promoted)
		h.checkVerify("")

		n.cfg.Keys.Replace(ringOf(t, promoted))
		h.checkRestore(h.saved(), ids)
		if _, problems, err := h.load(store.Target{Index: underOld.Index()}); !IsMissingKey(err) || !strings.Contains(err.Error(), old.String()) || len(problems) > 0 {
			t.Errorf("without the old key: got %v and %q, want an error that names %s", err, problems, old)
		}
		if problems, ended := h.verify(); !strings.Contains(problems, old.String()) || strings.Contains(problems, "damaged") || ended != len(ids) {
			t.Errorf("verify: got %q and %d executions, want the missing key and the newest backup", problems, ended)
		}
		h.until(2*testKeepDays*testDay, "store with one key", func() bool {
			time.Sleep(uploadInterval)
			return len(h.names(promoted.String())) == len(h.names(""))
		})
		for _, name := range h.names("") {
			if data := h.object(name); !bytes.HasPrefix(data, []byte(ageIntro)) || contains(data, deletedWord) {
				t.Errorf("%s is not encrypted", name)
			}
		}
	})
}

func TestHistoryWithARetiredKeyDoesNotPreventARestore(t *testing.T) {
	old, promoted := keyring.NewKey(), keyring.NewKey()
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.archive("a", 3)
		h.saved()
		h.stopUploaders()
		h.write("later")
		h.nextFull()
		h.keys.Cluster.Replace(ringOf(t, promoted, old))
		h.awaitKey(promoted)
		h.stopUploaders()
		h.keys.Cluster.Replace(ringOf(t, promoted))
		for _, name := range h.names("history-") {
			if strings.Contains(name, promoted.String()) {
				h.replace(name, []byte("damaged"))
			}
		}
		b, problems, err := h.load(store.Target{})
		if err != nil || len(b.Missing) == 0 || !strings.Contains(fmt.Sprint(problems), "cluster key "+old.String()) {
			t.Errorf("got %v and the problems %q, want a backup with an incomplete history, and the id of the old key", err, problems)
		}
	}, func(cfg *cluster.Config) { cfg.Keys = keyring.NewSource(ringOf(t, old)) })
}

func TestRecipientThatIsAddedLaterRestoresTheNewestBackup(t *testing.T) {
	key := keyring.NewKey()
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 3)
		h.saved()
		h.stopUploaders()
		h.recipients, h.keys = newRecipient(t)
		h.write("later")
		h.nextFull()
		h.checkRestore(h.saved(), ids)

		h.keys = Keys{Cluster: h.nodes[0].cfg.Keys}
		for _, kind := range []string{"full-", "history-"} {
			name := h.names(kind)[0]
			data := h.object(name)
			plaintext, err := decrypted(h.keys, data)
			if err != nil {
				t.Fatal(err)
			}
			for _, bad := range [][]byte{data[:len(data)-1], data[:100], []byte(plaintext)} {
				undo := h.replace(name, bad)
				h.checkVerify(name + " is damaged")
				undo()
			}
		}
	}, func(cfg *cluster.Config) { cfg.Keys = keyring.NewSource(ringOf(t, key)) })
}

func TestEncryptedFileRestoresIntoAnEncryptedDirectory(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		source := h.keys.Cluster
		ids, n := h.archive(deletedWord, 3), h.leader()
		h.write(deletedWord)
		recipients, identity := newRecipient(t)
		e := NewEncryptor(source, recipients)
		var stream, file, recovered bytes.Buffer
		err := Write(&stream, Info{Cluster: n.p.Cluster}, e, h.view(), n.p.Archive.Store())
		b, saveErr := SaveVerified(&file, &stream)
		if err = errors.Join(err, saveErr, b.Close()); err != nil {
			t.Fatal(err)
		}
		n.stop()
		if _, err := Recover(n.cfg.Dir, "test", 0, nil, quiet); !IsMissingKey(err) {
			t.Errorf("recovery without the key: got %v", err)
		}
		r, err := Recover(n.cfg.Dir, "test", 0, source, quiet)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(r.Save(&recovered, e), r.Close(), CheckStopped(n.cfg.Dir, source)); err != nil {
			t.Fatal(err)
		}
		for keys, data := range map[*Keys][]byte{{Cluster: source}: file.Bytes(), &identity: recovered.Bytes()} {
			if _, err := Read(bytes.NewReader(data), Keys{}); !IsMissingKey(err) {
				t.Errorf("without a key: got %v", err)
			}
			b, err := Read(bytes.NewReader(data), *keys)
			if err != nil {
				t.Fatal(err)
			}
			n.cfg.Dir = t.TempDir()
			if err := errors.Join(b.Restore(n.cfg.Dir, source), b.Close()); err != nil {
				t.Fatal(err)
			}
			_ = filepath.WalkDir(n.cfg.Dir, func(path string, _ fs.DirEntry, _ error) error {
				if data, _ := os.ReadFile(path); contains(data, deletedWord) {
					t.Errorf("%s holds plaintext", path)
				}
				return nil
			})
			for range 2 { // the second start has no seed
				if n.start(); t.Failed() {
					return
				}
				if got := archived(t, n.p.Archive.Store(), h.view()); !slices.Equal(sorted(got), sorted(ids)) {
					t.Errorf("got the executions %v, want %v", got, ids)
				}
				n.stop()
			}
		}
	}, func(cfg *cluster.Config) { cfg.Keys = keyring.NewSource(keyring.Generate()) })
}

func encrypted(t testing.TB, keys Keys, plaintext string) []byte {
	t.Helper()
	var file bytes.Buffer
	err := NewEncryptor(keys.Cluster, nil).encryptTo(&file, func(w io.Writer) error { _, err := io.WriteString(w, plaintext); return err })
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func decrypted(keys Keys, file []byte) (string, error) {
	r, isEncrypted, err := keys.decrypt(bytes.NewReader(file))
	if err != nil || !isEncrypted {
		return "", errors.Join(err, errors.New("no plaintext"))
	}
	plaintext, err := io.ReadAll(r)
	return string(plaintext), err
}

func TestDamagedBackupIsNotReportedAsAMissingKey(t *testing.T) {
	keys := Keys{Cluster: keyring.NewSource(keyring.Generate())}
	file := encrypted(t, keys, "contents")
	for at := range file {
		flipped := bytes.Clone(file)
		flipped[at] ^= 1
		for _, bad := range [][]byte{flipped, file[:at]} {
			if _, err := decrypted(keys, bad); err == nil || IsMissingKey(err) {
				t.Fatalf("byte %d, %d of %d bytes: got %v, want damage", at, len(bad), len(file), err)
			}
		}
	}
}

func TestInvalidRecipientIsNotRepeated(t *testing.T) {
	if _, err := ParseRecipients("AGE-SECRET-KEY-1QQQ"); err == nil || strings.Contains(err.Error(), "QQQ") {
		t.Errorf("got %v, want an error without the input", err)
	}
}

func FuzzEncryptedBackup(f *testing.F) {
	ring, err := keyring.Parse(strings.Repeat("A", 43) + "=")
	if err != nil {
		f.Fatal(err)
	}
	keys := Keys{Cluster: keyring.NewSource(ring)}
	f.Add(encrypted(f, keys, "contents"))
	f.Add([]byte(ageIntro + "v1\n-> " + stanzaType + " 0 AAAA\n\n--- " + strings.Repeat("A", 43) + "\n"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if got, err := decrypted(keys, file); err == nil && got != "contents" {
			t.Fatalf("got %q", got)
		}
	})
}
