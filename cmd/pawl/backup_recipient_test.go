package main

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// The recipient is added to a node that already has backups. No command that reads a backup gets the cluster key.
func TestBackupRecipientRestoresWithoutTheClusterKey(t *testing.T) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	f, err := fleet.New(testlog.Dir(t), 1, "fast")
	if err == nil {
		err = errors.Join(f.Secure(), f.EnableBackup())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	awaitRestorable := func(flag, key string) {
		t.Helper()
		testwait.NoError(t, "a backup that "+flag+" decrypts", func() error {
			if r := runPawl(t, nil, "", "backup", "restore", f.BackupDir(), "--check", flag, key); r.code != 0 {
				return errors.New(r.errs)
			}
			return nil
		})
	}
	up(t, ctx, f)
	awaitRestorable("--keys", f.Keys)
	f.Nodes[0].Stop()
	f.Set("--backup-recipient", identity.Recipient().String())
	up(t, ctx, f)

	private, file := write(t, "identity", identity.String()), filepath.Join(t.TempDir(), "today.pawl")
	shell{t, []string{"PAWL_ADDR=" + f.Nodes[0].Client, "PAWL_KEYS=" + f.Keys}}.want(0, "backup", "create", file)
	shell{t, nil}.want(0, "backup", "restore", file, "--identity", private, "--data", t.TempDir())
	awaitRestorable("--identity", private)

	f.Nodes[0].Stop()
	f.Set("--backup-recipient", "nonsense")
	if err := f.Start(ctx); err == nil || !strings.Contains(f.Nodes[0].LastLog(), "not an X25519 public key") {
		t.Errorf("got %v and the log %q, want a refusal of the recipient", err, f.Nodes[0].LastLog())
	}
}
