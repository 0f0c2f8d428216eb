package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pawlhq/pawl/platform"
)

// folder is a place on a disk, or on one that is mounted.
type folder struct {
	path  string
	calls chan struct{} // as many as may be under way
}

const (
	// unfinished begins the names of files that are being written, and abandoned is the age at
	// which one is taken to be of a process that died.
	unfinished = ".new-"
	abandoned  = 48 * time.Hour
	// maxCalls bounds those that a disk leaves hanging.
	maxCalls = 4
)

func newFolder(path string) *folder { return &folder{path: path, calls: make(chan struct{}, maxCalls)} }

func (f *folder) String() string { return f.path }

// call does something that hangs when a disk of another machine does, and leaves it alone when ctx ends.
func (f *folder) call(ctx context.Context, do func() error) error {
	select {
	case f.calls <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("the folder for backups %s does not answer: %w", f, ctx.Err())
	}
	done := make(chan error, 1)
	go func() {
		done <- do()
		<-f.calls
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the folder for backups %s does not answer: %w", f, ctx.Err())
	}
}

// there says what is wrong when the folder is missing. It is not made: it may be a disk that is not
// mounted.
func (f *folder) there() error {
	info, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the folder for backups %s does not exist: make or mount it", f)
	case err == nil && !info.IsDir():
		return fmt.Errorf("%s is a file, and no folder for backups", f)
	}
	return err
}

func (f *folder) Put(ctx context.Context, name string, r io.Reader) error {
	if err := platform.NeedUnix("keeping backups in a folder"); err != nil {
		return err
	}
	return f.call(ctx, func() error { return f.put(ctx, name, r) })
}

func (f *folder) put(ctx context.Context, name string, r io.Reader) error {
	if err := f.there(); err != nil {
		return err
	}
	path := filepath.Join(f.path, filepath.FromSlash(name))
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	tidy(dir)
	file, err := os.CreateTemp(dir, unfinished)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // it has another name by then, or is of no use
	if _, err = io.Copy(file, canceled{ctx, r}); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	return syncFolder(dir)
}

// canceled reads until a context ends.
type canceled struct {
	ctx context.Context
	r   io.Reader
}

func (c canceled) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

// tidy removes what processes that died have left. Whatever it cannot do is done another time.
func tidy(dir string) {
	names, _ := filepath.Glob(filepath.Join(dir, unfinished+"*"))
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && time.Since(info.ModTime()) > abandoned {
			_ = os.Remove(name)
		}
	}
}

func syncFolder(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (f *folder) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(f.path, filepath.FromSlash(name)))
}

func (f *folder) List(ctx context.Context, prefix string) ([]Object, error) {
	found := make(chan []Object, 1)
	err := f.call(ctx, func() error {
		list, err := f.list(ctx, prefix)
		found <- list
		return err
	})
	if err != nil {
		return nil, err
	}
	return <-found, nil
}

func (f *folder) list(ctx context.Context, prefix string) (out []Object, err error) {
	if err := f.there(); err != nil {
		return nil, err
	}
	err = filepath.WalkDir(f.path, func(path string, d fs.DirEntry, err error) error {
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		name, err := filepath.Rel(f.path, path)
		if name = filepath.ToSlash(name); err != nil || d.IsDir() || strings.HasPrefix(d.Name(), ".") || !strings.HasPrefix(name, prefix) {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) { // deleted meanwhile
			return nil
		}
		if err == nil {
			out = append(out, Object{Name: name, Size: info.Size()})
		}
		return err
	})
	return out, err
}

func (f *folder) Delete(ctx context.Context, name string) error {
	return f.call(ctx, func() error {
		err := os.Remove(filepath.Join(f.path, filepath.FromSlash(name)))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}
