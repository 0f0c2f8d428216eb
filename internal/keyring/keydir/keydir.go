// Package keydir creates and edits a key directory, which holds the cluster keys and the built-in CA.
// "pawl init", "pawl keys" and test clusters use it.
//
// Each file is replaced atomically. The directory is also valid between the replacements of two files,
// so neither a crash nor a node that reads at the same time sees an unusable state.
package keydir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/ca"
)

// lockFile exists while a process changes the directory.
const lockFile = ".lock"

// Contents holds the keys of a directory.
type Contents struct {
	Ring        *keyring.Ring
	Authorities ca.Bundle

	retired []keyring.Key // removed by Retire since the directory was read
}

// RetiredFile returns the path at which Edit saves a retired cluster key. Nodes ignore the file.
func RetiredFile(dir, id string) string { return filepath.Join(dir, "retired-"+id+".key") }

// Create creates a key directory with a new CA. It generates a cluster key if ring is nil. The error
// matches fs.ErrExist if the directory already has one of the files.
func Create(dir string, ring *keyring.Ring) (*Contents, error) {
	if ring == nil {
		ring = keyring.Generate()
	}
	authority, err := ca.New(time.Now())
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	unlock, err := lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := CheckUnused(dir); err != nil {
		return nil, err
	}
	if entries, _ := os.ReadDir(dir); len(entries) == 1 { // A directory with other files keeps its mode.
		_ = os.Chmod(dir, 0o700) // Only the owner can change a mount point; the files are private anyway.
	}
	c := &Contents{Ring: ring, Authorities: ca.Bundle{authority}}
	return c, c.write(dir)
}

// CheckUnused returns an error that matches fs.ErrExist if Create would overwrite a file.
func CheckUnused(dir string) error {
	for _, name := range []string{keyring.RingFile, keyring.CAFile, keyring.CAKeyFile} {
		path := filepath.Join(dir, name)
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%s: %w", path, fs.ErrExist)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Read reads a key directory.
func Read(dir string) (*Contents, error) {
	ring, err := keyring.ReadDirectory(dir)
	if err != nil {
		return nil, err
	}
	authorities, err := ca.Read(dir, ring)
	if err != nil {
		return nil, err
	}
	return &Contents{Ring: ring, Authorities: authorities}, nil
}

// Edit applies a change to a key directory and returns the new contents. It writes nothing if the
// change fails, or if another process is editing the directory.
func Edit(dir string, change func(*Contents) error) (*Contents, error) {
	unlock, err := lock(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	c, err := Read(dir)
	if err != nil {
		return nil, err
	}
	if err := change(c); err != nil {
		return nil, err
	}
	return c, c.write(dir)
}

func lock(dir string) (unlock func(), err error) {
	path := filepath.Join(dir, lockFile)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("another command is changing %s; if none is running, delete %s", dir, path)
	}
	if err != nil {
		return nil, err
	}
	_ = f.Close()                              // The file is empty.
	return func() { _ = os.Remove(path) }, nil // The next command reports a leftover file.
}

// write replaces ca.pem before ca.key, so that ca.pem always lists the CA that signs.
func (c *Contents) write(dir string) error {
	for _, k := range c.retired { // The directory may have the only copy, and backups may need it.
		if err := replace(RetiredFile(dir, k.String()), []byte(k.Encode()+"\n"), 0o600); err != nil {
			return err
		}
	}
	caKey, err := c.Authorities.Encrypt(c.Ring)
	if err != nil {
		return err
	}
	if err := replace(filepath.Join(dir, keyring.CAFile), c.Authorities.Certificates(), 0o644); err != nil {
		return err
	}
	if err := replace(filepath.Join(dir, keyring.CAKeyFile), caKey, 0o600); err != nil {
		return err
	}
	return replace(filepath.Join(dir, keyring.RingFile), []byte(c.Ring.Encode()), 0o600)
}

// replace writes a file atomically and durably. An existing file keeps its mode, and a symbolic link
// keeps its target.
func replace(path string, content []byte, mode fs.FileMode) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	old, statErr := os.Stat(path)
	if statErr == nil {
		mode = old.Mode().Perm()
	}
	next, err := os.CreateTemp(filepath.Dir(path), ".next-")
	if err != nil {
		return err
	}
	defer os.Remove(next.Name()) // After the rename, there is nothing to remove.
	if statErr == nil {
		copyOwner(next, old)
	}
	_, err = next.Write(content)
	if err = errors.Join(err, next.Chmod(mode), next.Sync(), next.Close()); err != nil {
		return err
	}
	if err := os.Rename(next.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	_ = dir.Sync() // Windows cannot sync a directory.
	return dir.Close()
}
