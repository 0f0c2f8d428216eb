package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

// Object is an entry in the listing of a store.
type Object struct {
	Name string // the prefix of a timeline, followed by a file name
	Size int64
}

// Store holds backup objects. Its errors name the store and the object.
type Store interface {
	// Put stores the contents of r durably. If r or the store fails, no partial object appears.
	Put(ctx context.Context, name string, r io.Reader) error
	// Get opens an object. The caller closes r. If the object does not exist, the error wraps
	// fs.ErrNotExist.
	Get(ctx context.Context, name string) (r io.ReadCloser, err error)
	// List returns the objects of one timeline, or of all if prefix is empty, sorted by name. The
	// result may include foreign objects.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Delete deletes an object. A missing object is not an error.
	Delete(ctx context.Context, name string) error
	// String returns the location of the store.
	String() string
}

// Options adjust a store. The zero value is right for a server.
type Options struct {
	// Timeout limits how long a connection to a bucket may be silent. The default is one minute.
	Timeout time.Duration
	// FS replaces the file system of a directory store, for fault injection.
	FS disk.FS
}

// IsStore reports whether a location names a store and not a backup file.
func IsStore(location string) bool {
	if strings.Contains(location, "://") || strings.HasSuffix(location, "/") {
		return true
	}
	info, err := os.Stat(location)
	return err == nil && info.IsDir()
}

// Open returns the store at a location: a directory, or s3://BUCKET/PREFIX. It does not access the store.
func Open(location string, o Options) (Store, error) {
	scheme, rest, isURL := strings.Cut(location, "://")
	switch {
	case location == "":
		return nil, errors.New("no backup store is named")
	case !isURL:
		return newDirectory(location, o.FS), nil
	case scheme == "s3":
		return openBucket(rest, cmp.Or(o.Timeout, time.Minute))
	}
	return nil, fmt.Errorf("%s is not a backup store: want a directory or s3://BUCKET/PREFIX", location)
}
