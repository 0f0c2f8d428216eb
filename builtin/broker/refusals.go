package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

// refusals tells who waits for a NATS server what it does not permit. The server says so
// after the fact and beside the answers, and the library hands it to nobody who waits.
type refusals struct {
	mu      sync.Mutex
	asking  map[*asking]struct{}
	heard   error         // the newest that was dealt out
	changed chan struct{} // closed when there is a newer one
	deaf    error         // why no answers of the server can arrive
}

// asking is somebody who waits.
type asking struct {
	of      *refusals
	subject string // "" for who hears of all
	refuse  context.CancelCauseFunc
}

func newRefusals() *refusals {
	return &refusals{asking: map[*asking]struct{}{}, changed: make(chan struct{})}
}

// ask begins to wait for what concerns a subject. The context ends when the server does
// not permit it. end has to be called.
func (r *refusals) ask(ctx context.Context, subject string) (_ context.Context, end func()) {
	ctx, refuse := context.WithCancelCause(ctx)
	a := &asking{of: r, subject: subject, refuse: refuse}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asking[a] = struct{}{}
	return ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.asking, a)
		refuse(nil)
	}
}

// notPermitted is the refusal within what ended ctx, or nil.
func notPermitted(ctx context.Context) error {
	if err := context.Cause(ctx); refuses(err) {
		return err
	}
	return nil
}

func refuses(err error) bool {
	return errors.Is(err, nats.ErrPermissionViolation) || errors.Is(err, nats.ErrMaxSubscriptionsExceeded)
}

// hear deals out what the library calls an asynchronous error; it does so in order.
func (r *refusals) hear(_ *nats.Conn, _ *nats.Subscription, said error) {
	if !refuses(said) {
		return
	}
	err := said
	publish, subject := violated(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !publish && (subject == "" || strings.HasPrefix(subject, nats.InboxPrefix)) {
		r.deaf = fmt.Errorf("the server may have stored the message, but permissions block its acknowledgement: %w", err)
		err = r.deaf
	}
	for a := range r.asking {
		if a.subject == "" || err == r.deaf || publish && a.subject == subject { //nolint:errorlint // this very error
			a.refuse(err)
		}
	}
	r.heard = said
	close(r.changed)
	r.changed = make(chan struct{})
}

// violated reads from an error of the library which subject is not permitted, and whether
// for publishing.
func violated(err error) (publish bool, subject string) {
	_, quoted, publish := strings.Cut(err.Error(), "Publish to ")
	if !publish {
		_, quoted, _ = strings.Cut(err.Error(), "Subscription to ")
	}
	if quoted, err = strconv.QuotedPrefix(quoted); err == nil {
		subject, _ = strconv.Unquote(quoted)
	}
	return publish, subject
}

// settle returns when everything is dealt out that c has received.
func (r *refusals) settle(ctx context.Context, c *nats.Conn) {
	for {
		r.mu.Lock()
		heard, changed := r.heard, r.changed
		r.mu.Unlock()
		if last := c.LastError(); last == heard || !refuses(last) { //nolint:errorlint // this very error
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// because gives instead of an error why answers cannot arrive, if that is known.
func (r *refusals) because(err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.deaf != nil {
		return r.deaf
	}
	return err
}
