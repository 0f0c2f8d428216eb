package keyring

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const fixedKey = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="

func mustRing(t testing.TB, keys ...Key) *Ring {
	t.Helper()
	r, err := New(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// The expected values were computed with Python's hmac module. Stored data depends on them.
func TestIDsAndSubkeysAreStable(t *testing.T) {
	r, err := Parse(fixedKey)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := r.Primary().ID().String(), "f932954f"; got != want {
		t.Errorf("id %s, want %s", got, want)
	}
	if got, want := hex.EncodeToString(r.Primary().Derive("gossip")), "afe237eb5207b900e20c5a64c6611e15aaac3d0097991f0a4f9413868cc81ed1"; got != want {
		t.Errorf("subkey %s, want %s", got, want)
	}
}

func TestRingSurvivesEncodingAndWindowsEditors(t *testing.T) {
	r := mustRing(t, NewKey(), NewKey())
	dir := t.TempDir()
	text := "\ufeff# keys\r\n" + strings.ReplaceAll(r.Encode(), "\n", "\r\n")
	if err := os.WriteFile(filepath.Join(dir, RingFile), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadDirectory(dir); err != nil || !got.Equal(r) {
		t.Errorf("got %v, %v, want %v", got, err, r)
	}
}

func TestParseErrorsNameTheKeyWithoutShowingIt(t *testing.T) {
	_, err := Parse(fixedKey + "," + fixedKey[:20])
	if err == nil || !strings.Contains(err.Error(), "key 2") || strings.Contains(err.Error(), fixedKey[:20]) {
		t.Errorf("got %v, want an error about key 2", err)
	}
	if _, err := Parse("# nothing\n"); !errors.Is(err, ErrEmpty) {
		t.Errorf("got %v, want %v", err, ErrEmpty)
	}
	many := make([]Key, MaxKeys+1)
	for i := range many {
		many[i] = NewKey()
	}
	if _, err := New(many...); err == nil {
		t.Errorf("a ring of %d keys was accepted", len(many))
	}
}

func TestFormattingNeverPrintsAKey(t *testing.T) {
	r, _ := Parse(fixedKey)
	text := fmt.Sprintf("%v %+v %#v %v %+v", r, r, r, r.Primary(), r.Keys())
	if strings.Contains(text, "1 2 3 4") || strings.Contains(text, "0x1, 0x2") || strings.Contains(text, fixedKey) {
		t.Errorf("the key is visible in %s", text)
	}
}

func TestMissingKeyDiffersFromDamage(t *testing.T) {
	old, next := NewKey(), NewKey()
	envelope := mustRing(t, old).Encrypt("test", []byte("value"), []byte("here"))
	rotated := mustRing(t, next, old)
	if got, err := rotated.Decrypt("test", envelope, []byte("here")); err != nil || string(got) != "value" {
		t.Errorf("got %q, %v, want the value", got, err)
	}
	var missing *MissingKeyError
	if _, err := mustRing(t, next).Decrypt("test", envelope, []byte("here")); !errors.As(err, &missing) || missing.ID != old.ID() {
		t.Errorf("got %v, want key %s to be missing", err, old)
	}
	flipped := bytes.Clone(envelope)
	flipped[len(flipped)-1] ^= 1
	for name, c := range map[string]struct {
		purpose, context string
		envelope         []byte
	}{
		"another purpose": {"other", "here", envelope}, "another context": {"test", "there", envelope},
		"a flipped bit": {"test", "here", flipped}, "no nonce": {"test", "here", envelope[:6]}, "empty": {"test", "here", nil},
	} {
		if _, err := rotated.Decrypt(c.purpose, c.envelope, []byte(c.context)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %v, want %v", name, err, ErrDamaged)
		}
	}
}

func TestRootTokenNeedsAKeyOfTheRingAndExpires(t *testing.T) {
	now, old := time.Unix(1_800_000_000, 0), NewKey()
	token := mustRing(t, old).RootToken(now)
	ring := mustRing(t, NewKey(), old)
	for name, c := range map[string]struct {
		ring  *Ring
		token string
		at    time.Time
		want  error
	}{
		"valid":            {ring, token, now, nil},
		"slow node clock":  {ring, token, now.Add(-5 * time.Minute), nil},
		"expired":          {ring, token, now.Add(RootTokenLifetime), ErrRootTokenExpired},
		"issued in future": {ring, token, now.Add(-6 * time.Minute), ErrRootTokenExpired},
		"another key":      {Generate(), token, now, ErrRootTokenInvalid},
		"extended":         {ring, strings.Replace(token, "1800000600", "1800000700", 1), now, ErrRootTokenInvalid},
		"unsigned":         {ring, RootTokenPrefix + "1800000600_", now, ErrRootTokenInvalid},
	} {
		if _, err := c.ring.VerifyRootToken(c.token, c.at); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestSourceAnnouncesOnlyChanges(t *testing.T) {
	first := Generate()
	s := NewSource(first)
	_, replaced := s.Watch()
	if s.Replace(mustRing(t, first.Keys()...)) {
		t.Error("an equal ring counted as a change")
	}
	next := mustRing(t, NewKey(), first.Primary())
	if !s.Replace(next) || s.Ring() != next {
		t.Fatal("the ring was not replaced")
	}
	<-replaced
	if r := (*Source)(nil).Ring(); r != nil {
		t.Errorf("a nil source has the ring %v", r)
	}
}

func FuzzKeysAndEnvelopes(f *testing.F) {
	ring, _ := Parse(fixedKey)
	now := time.Unix(1_800_000_000, 0)
	f.Add(fixedKey + " # comment\n")
	f.Add(ring.RootToken(now))
	f.Add(string(ring.Encrypt("test", []byte("value"), nil)))
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := Parse(text); err == nil {
			if again, err := Parse(r.Encode()); err != nil || !again.Equal(r) {
				t.Errorf("the ring changed when it was encoded: %v", err)
			}
		}
		if got, err := ring.Decrypt("test", []byte(text), nil); err == nil && string(got) != "value" {
			t.Errorf("decrypted the forged value %q", got)
		}
		if _, err := ring.VerifyRootToken(text, now); err == nil && !strings.EqualFold(text, ring.RootToken(now)) {
			t.Errorf("accepted the forged token %q", text)
		}
	})
}
