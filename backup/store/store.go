package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// Object is what a place has under a name.
type Object struct {
	Name string // of letters, digits, dots and dashes, with slashes between folders
	Size int64
}

// Store keeps objects. What it cannot do is an error that names the object and the place.
type Store interface {
	// Put stores all that r gives. If r or the place fails, nothing new is there under the name.
	Put(ctx context.Context, name string, r io.Reader) error
	// Get reads an object; an error of r is one of the place. The caller closes it. If it is not there,
	// the error wraps fs.ErrNotExist.
	Get(ctx context.Context, name string) (r io.ReadCloser, err error)
	// List gives all objects whose names begin with prefix, in the order of their names.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Delete takes an object away. One that is not there is no error.
	Delete(ctx context.Context, name string) error
	// String is the place as a person wrote it.
	String() string
}

// IsStore reports whether a text can only be a place, and no file.
func IsStore(text string) bool {
	if strings.Contains(text, "://") || strings.HasSuffix(text, "/") {
		return true
	}
	info, err := os.Stat(text)
	return err == nil && info.IsDir()
}

// Open gives the place that a person names: a folder, or s3://BUCKET/PREFIX. It does not look
// whether the place is there.
func Open(text string) (Store, error) {
	scheme, rest, ok := strings.Cut(text, "://")
	switch {
	case text == "":
		return nil, errors.New("no place for backups is named")
	case !ok:
		return newFolder(text), nil
	case scheme == "s3":
		return openBucket(rest, os.Getenv)
	}
	return nil, fmt.Errorf("%s is no place for backups: a folder is, or s3://BUCKET/PREFIX", text)
}
