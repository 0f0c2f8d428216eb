package backup

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/keyring"
)

// wantProblem expects an error that contains want, or no error if want is empty.
func wantProblem(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func emptyStore(t *testing.T) *faultyStore {
	s, err := store.Open("local", store.Options{FS: disk.Mem()})
	if err != nil {
		t.Fatal(err)
	}
	return &faultyStore{Store: s}
}

// putEarlierBackup adds a full backup of another cluster, and returns its name.
func putEarlierBackup(t *testing.T, s store.Store, keys *keyring.Source) string {
	l := store.Timeline{Cluster: strings.Repeat("a", 32)}
	name := store.EncryptedName(l.NewPart(0, 9, time.Now().Add(-time.Hour)).Name, NewEncryptor(keys, nil).label())
	wantProblem(t, s.Put(t.Context(), name, strings.NewReader("data")), "")
	return name
}

func TestOnlyDecryptableBackupsPreventABootstrap(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, keys := emptyStore(t), keyring.NewSource(keyring.Generate())
		check := NewBootstrapCheck(s, keys, quiet)
		want := func(text string) {
			t.Helper()
			time.Sleep(bootstrapListInterval)
			wantProblem(t, check(t.Context()), text)
		}
		putEarlierBackup(t, s, keyring.NewSource(keyring.Generate()))
		want("")
		own := putEarlierBackup(t, s, keys)
		want("pawl backup restore")
		s.fail("list")
		want("pawl backup restore")
		wantProblem(t, NewBootstrapCheck(s, keys, quiet)(t.Context()), "")
		s.setHook(nil)
		wantProblem(t, s.Delete(t.Context(), own), "")
		want("")
		putEarlierBackup(t, s, nil)
		want("pawl backup restore")
	})
}

func TestMonitorReportsAnUnsharedStoreAndAnEarlierCluster(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		earlier := putEarlierBackup(t, h.store, nil)
		h.saved()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		shared, unshared := NewStoreMonitor(h.leader().p, h.store, nil, quiet), NewStoreMonitor(h.leader().p, emptyStore(t), nil, quiet)
		go shared.Run(ctx)
		go unshared.Run(ctx)
		time.Sleep(monitorInterval + time.Second)
		wantProblem(t, unshared.Check(), "not shared")
		wantProblem(t, shared.Check(), "this cluster started empty")
		h.replace(earlier, nil)
		time.Sleep(monitorInterval)
		wantProblem(t, shared.Check(), "")
	})
}
