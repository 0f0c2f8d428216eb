package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/transport"
)

func ringText(keys ...keyring.Key) string {
	var b strings.Builder
	for _, k := range keys {
		fmt.Fprintln(&b, k.Encode())
	}
	return b.String()
}

func writeRing(t *testing.T, dir, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, keyring.RingFile), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestKeyFileIsReloadedAndBadContentsAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next := keyring.NewKey(), keyring.NewKey()
		cfg := Config{KeyDirectory: t.TempDir()}
		writeRing(t, cfg.KeyDirectory, ringText(old))
		keys, err := cfg.ClusterKeys()
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		defer newKeyReloader(cfg, keys, slog.New(slog.NewTextHandler(&log, nil))).start(t.Context())()
		time.Sleep(keyFileInterval / 2)
		both := ringText(next, old)
		for _, step := range []struct {
			name, text string
			lasts      time.Duration
			warnings   int
		}{
			{"a promotion", both, 2 * keyFileInterval, 0},
			{"a write that has reached the end of the first line", ringText(next), keyFileInterval, 0},
			{"a write that has just started", "", keyFileInterval, 0},
			{"the complete file", both, time.Minute, 0},
			{"a truncated file", both[:60], time.Minute, 1},
			{"an empty file", "", time.Minute, 2},
			{"the keys of another cluster", ringText(keyring.NewKey()), time.Minute, 3},
		} {
			writeRing(t, cfg.KeyDirectory, step.text)
			time.Sleep(step.lasts)
			synctest.Wait()
			if got, want := keys.Ring().IDs(), []keyring.ID{next.ID(), old.ID()}; !slices.Equal(got, want) {
				t.Errorf("after %s: got the keys %v, want %v", step.name, got, want)
			}
			if got := strings.Count(log.String(), "level=WARN"); got != step.warnings {
				t.Errorf("after %s: got %d warnings, want %d:\n%s", step.name, got, step.warnings, &log)
			}
		}
		if want := "add key " + next.String() + " back before you restart"; !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
		if strings.Contains(log.String(), old.Encode()[:12]) || strings.Contains(log.String(), next.Encode()[:12]) {
			t.Errorf("the log contains a key:\n%s", &log)
		}
	})
}

func TestKeyCommandSuppliesAndReloadsTheKeys(t *testing.T) {
	old, next, dir := keyring.NewKey(), keyring.NewKey(), t.TempDir()
	cfg := Config{ClusterKeyCommand: "cat " + filepath.Join(dir, keyring.RingFile)}
	writeRing(t, dir, ringText(old))
	keys, err := cfg.ClusterKeys()
	if err != nil {
		t.Fatal(err)
	}
	writeRing(t, dir, ringText(old, next))
	newKeyReloader(cfg, keys, slog.New(slog.DiscardHandler)).reload(t.Context())
	if got, want := keys.Ring().IDs(), []keyring.ID{old.ID(), next.ID()}; !slices.Equal(got, want) {
		t.Errorf("got the keys %v, want %v", got, want)
	}
	for command, want := range map[string]string{
		"echo " + old.Encode() + "; echo " + old.Encode() + " >&2; exit 3": "exit status 3",
		"echo " + old.Encode() + "x":                                       "not 32 bytes of base64",
		"true":                                                             "contains no key",
		"yes":                                                              "printed more than",
	} {
		_, err := (&Config{ClusterKeyCommand: command}).ClusterKeys()
		if bad, ok := errors.AsType[*ConfigError](err); !ok || bad.Setting != "cluster_key_command" || !strings.Contains(bad.Problem, want) || strings.Contains(bad.Problem, old.Encode()) {
			t.Errorf("got %v, want an error of cluster_key_command with %q and without a key", err, want)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := runKeyCommand(ctx, "sleep 600 | cat"); err == nil || !strings.Contains(err.Error(), "did not finish") {
		t.Errorf("a command that hangs: got %v, want a timeout", err)
	}
}

func TestKeyIsInUseWhileANodeOrASecretMayNeedIt(t *testing.T) {
	old, next := keyring.ID{1}, keyring.ID{2}
	member := func(id byte, alive bool, keys ...keyring.ID) cluster.MemberStatus {
		return cluster.MemberStatus{ID: fsm.NodeID{id}, Alive: alive, KeyIDs: keys}
	}
	promoted := member(1, true, next, old)
	for _, c := range []struct {
		other   cluster.MemberStatus
		secrets int
		want    []string
	}{
		{member(2, true, next, old), 0, nil},
		{member(2, true, next, old), 2, []string{"encrypts 2 secrets"}},
		{member(2, true, old, next), 0, []string{"primary key of node 02000000"}},
		{member(2, false), 0, []string{"may be needed by unreachable node 02000000"}},
	} {
		if got := keyUses(old.String(), []cluster.MemberStatus{promoted, c.other}, c.secrets); !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestSecretsMoveFromTheSecretKeyToEachPrimaryClusterKey(t *testing.T) {
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	secretKeys, old, next, dir := keyring.Generate(), keyring.NewKey(), keyring.NewKey(), t.TempDir()
	n := startNode(t, ctx, nil, func(c *Config) {
		c.ClusterKeyCommand, c.SecretKey = "cat "+filepath.Join(dir, keyring.RingFile), secretKeys.Encode()
		writeRing(t, dir, ringText(old))
	}).node
	if err := await(ctx, n.CaughtUp); err != nil {
		t.Fatal(err)
	}
	provider := access.Provider{Name: "sso", Issuer: "https://127.0.0.1:1", ClientID: "pawl"}
	released := builtin.NewKeys(nil, secretKeys, nil)
	card, _ := released.Seal("CARD", "s3cret")
	provider.ClientSecret, _ = released.Seal(provider.SecretName(), "s3cret")
	for _, body := range []fsm.Body{&fsm.PutSecret{Name: "CARD", Value: card}, &fsm.PutProvider{Provider: provider}} {
		if o, err := n.parts.Proposer.Propose(ctx, &fsm.Command{Body: body}); err != nil || o.Result.Rejection != nil {
			t.Fatal(err, o.Result.Rejection)
		}
	}
	awaitKeys := func(want ...transport.ClusterKey) {
		t.Helper()
		status := (*members)(n.parts).Status
		if err := await(ctx, func() bool { return cmp.Equal(status().Keys, want) }); err != nil {
			t.Fatalf("got the keys %+v, want %+v", status().Keys, want)
		}
	}
	inUse := []string{"primary key of all nodes", "encrypts 2 secrets"}
	awaitKeys(transport.ClusterKey{ID: old.String(), InUse: inUse})
	promoted, _ := keyring.New(next, old)
	n.clusterKeys.Replace(promoted)
	awaitKeys(transport.ClusterKey{ID: next.String(), InUse: inUse}, transport.ClusterKey{ID: old.String()})
	retired, _ := keyring.New(next)
	for name, encrypted := range n.View().Sealed() {
		if got, err := builtin.NewKeys(nil, retired, nil).Open(name, encrypted); err != nil || got != "s3cret" {
			t.Errorf("%s with only the new key: got %q, %v", name, got, err)
		}
	}
}

func TestKeyIsInUseWhileOnlyItDecryptsTheCA(t *testing.T) {
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	dir, next := t.TempDir(), keyring.NewKey()
	contents, err := keydir.Create(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	old := contents.Ring.Primary()
	n := startNode(t, ctx, nil, func(c *Config) { c.KeyDirectory = dir }).node
	awaitOldKey := func(inUse []string, warning bool) {
		t.Helper()
		status := (*members)(n.parts).Status
		want := []transport.ClusterKey{{ID: next.String(), InUse: []string{"primary key of all nodes"}}, {ID: old.String(), InUse: inUse}}
		if err := await(ctx, func() bool { return cmp.Equal(status().Keys, want) && (n.tls.certificates.Check() != nil) == warning }); err != nil {
			t.Fatalf("got the keys %+v and the warning %v, want %+v", status().Keys, n.tls.certificates.Check(), want)
		}
	}
	writeRing(t, dir, ringText(next, old)) // as a secret manager does, without ca.key
	awaitOldKey([]string{"needed by ca.key or datakeys of node " + n.Name()}, true)
	if _, err := keydir.Edit(dir, func(*keydir.Contents) error { return nil }); err != nil {
		t.Fatal(err)
	}
	awaitOldKey(nil, false)
}
