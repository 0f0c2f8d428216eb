package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/pawlhq/pawl/backup/store"
)

// damagedError reports an object that was downloaded but cannot be used.
type damagedError struct {
	name  string
	cause error
}

func (e *damagedError) Error() string { return fmt.Sprintf("%s is damaged: %v", e.name, e.cause) }
func (e *damagedError) Unwrap() error { return e.cause }

// localError is a failure of this machine, such as a full temporary directory. It says nothing about
// the backup.
type localError struct{ cause error }

func (e *localError) Error() string { return "write temporary files: " + e.cause.Error() }
func (e *localError) Unwrap() error { return e.cause }

func local(err error) error {
	if err == nil {
		return nil
	}
	return &localError{err}
}

// recordingReader remembers a failure of the store, to tell it from damage.
type recordingReader struct {
	r   io.Reader
	err error
}

func (r *recordingReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}

// fetch passes the plaintext of an object to read. An error of read becomes a *damagedError, unless the
// store, this machine or a missing key caused it.
func (l *loader) fetch(ctx context.Context, name string, read func(io.Reader) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	body, err := l.src.Get(ctx, name)
	if err != nil {
		return err
	}
	defer body.Close()
	r := &recordingReader{r: body}
	plaintext, encrypted, err := l.keys.decrypt(r)
	if err == nil && !encrypted && (store.Object{Name: name}).Encryption() != "" {
		err = errors.New("it has no encryption header")
	}
	if err == nil {
		err = read(plaintext)
	}
	switch {
	case err == nil, errors.As(err, new(*localError)):
		return err
	case IsMissingKey(err):
		return fmt.Errorf("%s: %w", name, err)
	case r.err != nil:
		return fmt.Errorf("read %s: %w", name, r.err)
	}
	return &damagedError{name, err}
}
