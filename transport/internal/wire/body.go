package wire

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/document"
)

// BodyOptions describes the body that an operation accepts.
type BodyOptions struct {
	MaxBytes     int  // of each message, if the body is framed
	Stream       bool // the body has many messages, with any time between them
	KeepEncoding bool // a body with gzip is not decompressed
}

// Serve passes a request with a body to next. It limits the time for the body, and charges its bytes to the budget.
func (b *BodyBudget) Serve(next http.Handler, w http.ResponseWriter, r *http.Request, o BodyOptions) {
	control := http.NewResponseController(w)
	from := &timedBody{ReadCloser: r.Body, control: control}
	from.share = b.begin(func() { _ = control.SetReadDeadline(time.Unix(1, 0)) })
	defer from.share.end()
	bounded := r.WithContext(context.WithValue(r.Context(), shareKey{}, from.share))
	if !o.Stream {
		from.start()
	}
	if o.Stream || inFrames(r) {
		framed := &framedBody{from: from, stream: o.Stream, most: o.MaxBytes}
		if bounded.Body = framed; o.Stream {
			bounded = bounded.WithContext(context.WithValue(bounded.Context(), StreamActivityKey{}, &framed.activity))
		}
		next.ServeHTTP(w, bounded)
		return
	}
	bounded.Body = from
	if packing := strings.ToLower(r.Header.Get("Content-Encoding")); (packing == "gzip" || packing == "x-gzip") && !o.KeepEncoding {
		bounded.Header = r.Header.Clone()
		bounded.Header.Del("Content-Encoding")
		bounded.ContentLength = -1
		bounded.Body = &unpackedBody{from: from}
	}
	next.ServeHTTP(&answer{ResponseWriter: w, from: from, waits: r.Header.Get("Expect") != ""}, bounded)
}

// IsFramed reports whether BodyBudget.Serve has found a request's body to consist of length-prefixed messages.
func IsFramed(r *http.Request) bool {
	_, framed := r.Body.(*framedBody)
	return framed
}

// shareKey is where the context of a request has the share of its body.
type shareKey struct{}

// ReleaseBody gives back the room of a request's body, for calls that wait for long: what they began
// is in State, and they need no more of it.
func ReleaseBody(ctx context.Context) {
	if s, ok := ctx.Value(shareKey{}).(*share); ok {
		s.release()
	}
}

// inFrames reports whether a body is in messages that each have their length before them.
func inFrames(r *http.Request) bool {
	kind := r.Header.Get("Content-Type")
	return strings.HasPrefix(kind, "application/grpc") || strings.HasPrefix(kind, "application/connect+")
}

// timedBody ends the bound on its connection when it ends: a client that then waits for
// long would be taken for gone.
type timedBody struct {
	io.ReadCloser
	control *http.ResponseController
	share   *share
	packed  bool // what is held is counted by who unpacks it
	begun   bool
}

// start bounds how long the client may take from now on.
func (b *timedBody) start() {
	_ = b.control.SetReadDeadline(time.Now().Add(BodyTime)) // a connection without deadlines is one of a test
}

func (b *timedBody) Read(p []byte) (int, error) {
	b.begun = true
	n, err := b.ReadCloser.Read(p)
	if !b.packed {
		n, err = b.count(n, err)
	}
	if errors.Is(err, io.EOF) {
		b.rest()
	}
	return n, err
}

// rest says that all is there that is to come for now.
func (b *timedBody) rest() {
	b.share.whole()
	_ = b.control.SetReadDeadline(time.Time{})
}

// count takes room for what was read, and says why there is no more.
func (b *timedBody) count(n int, err error) (int, error) {
	if full := b.share.take(n); full != nil {
		return 0, full
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = errLateBody
	}
	return n, err
}

// errLateBody refuses what has not come in time.
var errLateBody = &fsm.Rejection{Code: CodeLateBody, Message: "the request body did not arrive within " + BodyTime.String()}

// unpackedBody is a body that was sent with gzip.
type unpackedBody struct {
	from *timedBody
	gzip *gzip.Reader
}

func (b *unpackedBody) Read(p []byte) (n int, err error) {
	if b.gzip == nil {
		b.from.packed = true
		if b.gzip, err = gzip.NewReader(b.from); err != nil {
			b.gzip = nil
			return 0, UnpackFault(err)
		}
	}
	n, err = b.gzip.Read(p)
	return b.from.count(n, UnpackFault(err))
}

func (b *unpackedBody) Close() error { return b.from.Close() }

// UnpackFault converts an error of a gzip reader to a rejection. It returns nil, io.EOF, timeouts and size errors
// unchanged.
func UnpackFault(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, new(*document.TooLargeError)) {
		return err
	}
	return &fsm.Rejection{Code: fsm.Malformed, Message: "the body does not match its Content-Encoding: " + err.Error()}
}

// maxUnread bounds what is read of a body that is refused. Many clients read no answer before
// they have sent everything.
const maxUnread = 256 << 20

// answer is that to a request with a body. A refusal is written when the client can hear it.
type answer struct {
	http.ResponseWriter
	from  *timedBody
	waits bool // the client asks before it sends its body
}

// WriteHeader reads the rest of a body that is refused.
func (a *answer) WriteHeader(status int) {
	if status >= http.StatusBadRequest && (a.from.begun || !a.waits) {
		a.from.share.end()
		_, _ = io.Copy(io.Discard, io.LimitReader(a.from.ReadCloser, maxUnread)) // what cannot be read is not there
	}
	a.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// BodyError says why a body could not be read.
func BodyError(err error) error {
	var large *document.TooLargeError
	var refused *fsm.Rejection
	var full *fsm.OverloadedError
	switch {
	case errors.As(err, &large):
		return &fsm.Rejection{Code: fsm.TooLarge, Message: "the request " + large.Error()}
	case errors.As(err, &refused), errors.As(err, &full):
		return err
	}
	return &fsm.Rejection{Code: fsm.Malformed, Message: "the body ended early: " + err.Error()}
}
