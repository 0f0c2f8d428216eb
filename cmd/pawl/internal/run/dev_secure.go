package run

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/security"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// DevAccount is the administrator's account of "pawl dev --secure".
	DevAccount = "dev-admin"
	// devTokenFile, in the data directory, keeps the account's token the same across restarts.
	devTokenFile = "admin.token"
	// devSecureTimeout limits the wait until the nodes of an existing data directory require their new key.
	devSecureTimeout = time.Minute
)

// devKeyDirectory returns the absolute path of the key directory, or "" without --secure. It creates the
// directory in the data directory, or else in a temporary directory, which remove deletes.
func devKeyDirectory(f devFlags) (dir string, remove func(), err error) {
	remove = func() {}
	if f.data == "" {
		if !f.secure {
			return "", remove, nil
		}
		if dir, err = os.MkdirTemp("", "pawl-dev-keys-"); err != nil {
			return "", remove, err
		}
		remove = func() { _ = os.RemoveAll(dir) } // The keys protect nothing after the exit.
	} else {
		if dir, err = filepath.Abs(filepath.Join(f.data, "keys")); err != nil {
			return "", remove, err
		}
		switch exists := errors.Is(keydir.CheckUnused(dir), fs.ErrExist); {
		case exists && !f.secure:
			return "", remove, cli.Usagef("data: %s belongs to a secure cluster; pass --secure", f.data)
		case exists:
			return dir, remove, nil
		case !f.secure:
			return "", remove, nil
		}
	}
	_, err = keydir.Create(dir, nil)
	return dir, remove, err
}

// devCredentials enforces access control on a secure development cluster, and returns the credentials of
// its administrator. The result is zero for an open cluster.
func devCredentials(ctx context.Context, f devFlags, addresses string) (cli.Credentials, error) {
	if f.keys == "" {
		return cli.Credentials{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, devSecureTimeout)
	defer cancel()
	admin := cli.Credentials{CAFile: filepath.Join(f.keys, keyring.CAFile)}
	root, err := cli.Credentials{Keys: f.keys, CAFile: admin.CAFile, Root: true}.Dial(ctx, addresses)
	if err != nil {
		return admin, err
	}
	defer root.Close()
	if err := enforceAccess(ctx, root); err != nil {
		return admin, fmt.Errorf("enforce access control: %w", err)
	}
	saved := filepath.Join(f.data, devTokenFile)
	if text, err := os.ReadFile(saved); err == nil && f.data != "" {
		admin.Token = strings.TrimSpace(string(text))
		if c, err := admin.Dial(ctx, addresses); err == nil {
			c.Close()
			return admin, nil
		}
	}
	issued, err := security.Administrator{Name: DevAccount, Label: "pawl dev --secure"}.IssueToken(ctx, root)
	if admin.Token = issued.GetSecret(); err != nil || f.data == "" {
		return admin, err
	}
	return admin, os.WriteFile(saved, []byte(admin.Token+"\n"), 0o600)
}

// enforceAccess waits until the cluster requires its key. A cluster that ran without a key before is
// then still open, so enforceAccess also changes its mode.
func enforceAccess(ctx context.Context, root *pawl.Client) error {
	mode, err := security.AwaitRequiredKey(ctx, root)
	if err == nil && mode != apiv1.AccessMode_ACCESS_MODE_ENFORCED {
		_, err = root.Access().SetMode(ctx, &apiv1.SetModeRequest{Mode: apiv1.AccessMode_ACCESS_MODE_ENFORCED, Force: true})
	}
	return err
}
