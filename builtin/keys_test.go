package builtin

import (
	"errors"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/keyring"
)

func keys(t *testing.T, text string) *Keys {
	t.Helper()
	ring, err := keyring.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return NewKeys(nil, ring, nil)
}

func TestKeysOpenWhatTheySealedUnderItsNameAlone(t *testing.T) {
	k := keys(t, RandomKey())
	for _, value := range []string{"", "s3cret", strings.Repeat("ä", 1<<15)} {
		one, err := k.Seal("CARD", value)
		if err != nil {
			t.Fatal(err)
		}
		two, _ := k.Seal("CARD", value)
		if other, _ := k.Seal("CARD", value+" "); one != two || one == other || value != "" && strings.Contains(one, value) {
			t.Errorf("sealed %.10q gives %.40s, then %.40s, and with a blank %.40s", value, one, two, other)
		}
		if got, err := k.Open("CARD", one); err != nil || got != value {
			t.Errorf("opened: got %.10q, %v, want %.10q", got, err, value)
		}
		if got, err := k.Open("OTHER", one); err == nil || !strings.Contains(err.Error(), "OTHER is damaged") {
			t.Errorf("under another name: got %q, %v, want an error", got, err)
		}
		changed := []byte(one)
		if at := len(one) - 3; changed[at] == 'A' {
			changed[at] = 'B'
		} else {
			changed[at] = 'A'
		}
		if got, err := k.Open("CARD", string(changed)); err == nil {
			t.Errorf("with another letter near its end: got %q, want an error", got)
		}
	}
}

func TestKeysAreReplacedOneAfterAnother(t *testing.T) {
	old, next := RandomKey(), RandomKey()
	sealed, err := keys(t, old).Seal("CARD", "s3cret")
	if err != nil {
		t.Fatal(err)
	}
	both := keys(t, "# the newest first\n"+next+" # since May\n"+old+"\n")
	if got, err := both.Open("CARD", sealed); err != nil || got != "s3cret" {
		t.Errorf("with both keys: got %q, %v", got, err)
	}
	again, _ := both.Seal("CARD", "s3cret")
	if got, err := keys(t, next).Open("CARD", again); err != nil || got != "s3cret" {
		t.Errorf("sealed anew, with the new key alone: got %q, %v", got, err)
	}
	if err := keys(t, next).Check("CARD", sealed); err == nil || !strings.Contains(err.Error(), "does not have") {
		t.Errorf("with the new key alone: got %v, want an error that says so", err)
	}
}

func TestNodeWithoutKeysSaysSo(t *testing.T) {
	none := NewKeys(nil, nil, nil)
	if _, err := none.Seal("CARD", "s3cret"); !errors.Is(err, ErrNoKeys) {
		t.Errorf("seal: got %v, want %v", err, ErrNoKeys)
	}
	if _, err := none.Open("CARD", "1.2"); !errors.Is(err, ErrNoKeys) {
		t.Errorf("open: got %v, want %v", err, ErrNoKeys)
	}
}

// The ciphertext was computed independently from the format of releases 0.1.0 and 0.2.0.
func TestSecretsKeepTheirStoredFormat(t *testing.T) {
	const stored = "a7a1b6de.0Es/EbbqY/zY4Rt+zf9bsfSWW1/p2vpw/9/NSWbHGe3zmA"
	k := keys(t, strings.Repeat("A", 43)+"=")
	if got, err := k.Seal("CARD", "s3cret"); err != nil || got != stored {
		t.Errorf("got %q, %v, want %q", got, err, stored)
	}
}

func TestClusterKeyEncryptsOnceItIsRequired(t *testing.T) {
	cluster, secretKeys, required := keyring.NewSource(keyring.Generate()), keyring.Generate(), false
	isRequired := func() bool { return required }
	k := NewKeys(cluster, secretKeys, isRequired)
	before, _ := k.Seal("CARD", "s3cret")
	if got, want := SecretKeyID(before), secretKeys.Primary().String(); got != want {
		t.Errorf("before the key is required: got key %s, want the secret key %s, which all nodes have", got, want)
	}
	if _, err := NewKeys(cluster, nil, isRequired).Seal("CARD", "s3cret"); !errors.Is(err, errKeyNotRequired) {
		t.Errorf("without a secret key: got %v, want %v", err, errKeyNotRequired)
	}
	required = true
	first, _ := k.Seal("CARD", "s3cret")
	if got, want := SecretKeyID(first), cluster.Ring().Primary().String(); got != want {
		t.Errorf("got key %s, want the cluster key %s", got, want)
	}
	cluster.Replace(keyring.Generate())
	second, _ := k.Seal("CARD", "s3cret")
	if got, want := SecretKeyID(second), cluster.Ring().Primary().String(); got != want {
		t.Errorf("after a rotation: got key %s, want %s", got, want)
	}
	for _, encrypted := range []string{before, first, second} {
		if got, err := k.Open("CARD", encrypted); err != nil || got != "s3cret" {
			t.Errorf("with key %s: got %q, %v", SecretKeyID(encrypted), got, err)
		}
	}
	if err := NewKeys(cluster, secretKeys, isRequired).Check("CARD", first); err == nil {
		t.Error("a restarted node still has the retired key")
	}
}
