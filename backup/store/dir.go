package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/platform"
)

const (
	// tempPrefix marks files that are being written. One that is older than abandonedAfter was left by
	// a process that died: no upload may take that long.
	tempPrefix     = ".new-"
	abandonedAfter = 12 * time.Hour
	// maxCalls bounds the goroutines that a hanging file system can block.
	maxCalls = 4
)

// directory is a store on a local or mounted file system. It never creates its top directory, because
// that may be the mount point of a missing volume.
type directory struct {
	path  string
	fs    disk.FS
	calls chan struct{} // semaphore
}

func newDirectory(location string, fsys disk.FS) *directory {
	if fsys == nil {
		fsys = disk.Path(location)
	}
	return &directory{path: location, fs: fsys, calls: make(chan struct{}, maxCalls)}
}

func (d *directory) String() string { return d.path }

// call runs an operation, and abandons it when ctx ends. Calls to a network file system can hang.
func (d *directory) call(ctx context.Context, operation func() error) error {
	done := make(chan error, 1)
	select {
	case d.calls <- struct{}{}:
		go func() {
			done <- d.explain(operation())
			<-d.calls
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the backup directory %s does not respond: %w", d, ctx.Err())
	}
}

// explain names the store in an error, and reports a missing top directory as the cause.
func (d *directory) explain(err error) error {
	if err == nil {
		return nil
	}
	switch _, top := d.fs.ReadDir("."); {
	case errors.Is(top, fs.ErrNotExist):
		return fmt.Errorf("the backup directory %s does not exist: create or mount it", d)
	case errors.Is(top, syscall.ENOTDIR):
		return fmt.Errorf("%s is a file, not a backup directory", d)
	}
	return fmt.Errorf("%s: %w", d, err)
}

func (d *directory) Put(ctx context.Context, name string, r io.Reader) error {
	if err := platform.NeedUnix("using a backup directory"); err != nil {
		return err
	}
	return d.call(ctx, func() error {
		dir := path.Dir(name)
		if err := d.fs.MkdirAll(dir, disk.FolderPerm); err != nil {
			return err
		}
		// Another process may have created the directory and died before this sync.
		if err := d.fs.SyncDir("."); err != nil {
			return err
		}
		return WriteFile(d.fs, name, func(w io.Writer) error {
			_, err := io.Copy(w, contextReader{ctx, r})
			return err
		})
	})
}

// WriteFile creates or replaces a file with the output of write. The file is complete and durable
// when WriteFile succeeds, and a failure or a crash never leaves a partial file under the name.
func WriteFile(fsys disk.FS, name string, write func(io.Writer) error) error {
	temp := path.Join(path.Dir(name), tempPrefix+rand.Text())
	f, err := fsys.Open(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, disk.FilePerm)
	if err != nil {
		return err
	}
	if err = write(io.NewOffsetWriter(f, 0)); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsys.Rename(temp, name)
	}
	if err != nil {
		_ = fsys.Remove(temp) // the first error matters
		return fmt.Errorf("write %s: %w", name, err)
	}
	if runtime.GOOS == "windows" { // it cannot sync a directory
		return nil
	}
	return fsys.SyncDir(path.Dir(name))
}

// contextReader fails once its context has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

func (d *directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := d.fs.Open(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, d.explain(err)
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, 0, math.MaxInt64), f}, nil
}

func (d *directory) List(ctx context.Context, prefix string) ([]Object, error) {
	var objects []Object // an abandoned call may still write to it
	err := d.call(ctx, func() error {
		entries, err := d.fs.ReadDir(".")
		for _, e := range entries {
			// Other entries, such as lost+found, may be unreadable.
			if dir := e.Name() + "/"; err == nil && timelinePrefix.MatchString(dir) && strings.HasPrefix(dir, prefix) {
				objects, err = d.appendFiles(objects, e.Name())
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return objects, nil
}

func (d *directory) appendFiles(objects []Object, dir string) ([]Object, error) {
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		switch info, err := e.Info(); {
		case err == nil:
			objects = append(objects, Object{Name: path.Join(dir, e.Name()), Size: info.Size()})
		case !errors.Is(err, fs.ErrNotExist): // otherwise it was deleted during the listing
			return nil, err
		}
	}
	return objects, nil
}

func (d *directory) Delete(ctx context.Context, name string) error {
	return d.call(ctx, func() error {
		d.deleteAbandoned(path.Dir(name))
		err := d.fs.Remove(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		return d.fs.SyncDir(path.Dir(name))
	})
}

// deleteAbandoned ignores errors, because the next Delete tries again.
func (d *directory) deleteAbandoned(dir string) {
	entries, _ := d.fs.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), tempPrefix) {
			continue
		}
		if info, err := e.Info(); err == nil && !info.ModTime().IsZero() && time.Since(info.ModTime()) > abandonedAfter {
			_ = d.fs.Remove(path.Join(dir, e.Name()))
		}
	}
}
