package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/charset"
)

// maxReading bounds the time for a body that comes in drops, each before its time is up.
// One of which a single drop may take longer has that time.
const maxReading = 5 * time.Minute

// SmallBody is as much of a response as all calls may have in memory at once.
const SmallBody = 896 << 10

// Request is a call with its bounds.
type Request struct {
	Method, URL string
	Header      http.Header
	Body        []byte
	// Connect bounds the time until there is a connection, up to the address and the
	// encryption of each redirect. ConnectTimeout holds too.
	Connect time.Duration
	// Silence bounds the time without a byte, in either direction.
	Silence time.Duration
	// Accepts reports which status codes are an answer. A redirect among them is not
	// followed; without Accepts each is.
	Accepts func(status int) bool
	// MaxBody bounds the body of the response.
	MaxBody int
	// Large, if set, waits for room before more than SmallBody is read. That is no silence.
	Large func(context.Context) error
	// Read takes what is wanted of the body, which need not be its end; all when nil.
	Read func(h http.Header, body io.Reader) ([]byte, error)
}

// Response is the answer to a call.
type Response struct {
	Status int
	Reason string // the words behind the status code
	Header http.Header
	Body   []byte // unpacked, and text in UTF-8
}

// TimeoutError says which bound of a request was reached.
type TimeoutError struct {
	Missing string // what did not come, after the name that definitions have for the bound
	Limit   time.Duration
}

// Error names the bound.
func (e *TimeoutError) Error() string {
	return fmt.Sprintf("%s within %d ms", e.Missing, e.Limit.Milliseconds())
}

// TooLargeError says that a body was cut off.
type TooLargeError struct{ Limit int }

// Error tells the limit.
func (e *TooLargeError) Error() string {
	return fmt.Sprintf("the response body is larger than the limit of %d bytes", e.Limit)
}

// Do sends r with c and reads the response. Errors hold no URL. With a *TooLargeError
// or an *EncodingError there is a response without its body.
func (r *Request) Do(ctx context.Context, c *http.Client) (*Response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := func(missing string, d time.Duration) *time.Timer {
		return time.AfterFunc(d, func() { cancel(&TimeoutError{Missing: missing, Limit: d}) })
	}
	connect := late("connectionTimeOut: no connection", r.Connect)
	defer connect.Stop()
	silence := late("readTimeOut: no response", r.Silence)
	defer silence.Stop()
	reading := max(maxReading, r.Silence)
	end := late("the response did not finish", reading)
	defer end.Stop()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { silence.Stop(); connect.Reset(r.Connect) },
		GotConn: func(httptrace.GotConnInfo) { connect.Stop(); silence.Reset(r.Silence); end.Stop() },

		GotFirstResponseByte: func() { end.Reset(reading) },
	})
	out, err := r.exchange(ctx, c, silence)
	if late, ok := context.Cause(ctx).(*TimeoutError); ok && err != nil {
		err = late
	}
	return out, err
}

// exchange resets silence for each part of a body that came through.
func (r *Request) exchange(ctx context.Context, c *http.Client, silence *time.Timer) (*Response, error) {
	alive := func() { silence.Reset(r.Silence) }
	q, err := r.build(ctx, alive)
	if err != nil {
		return nil, err
	}
	answer, err := r.sparing(c).Do(q)
	if err != nil {
		return nil, Cause(err)
	}
	defer answer.Body.Close()
	out := &Response{Status: answer.StatusCode, Header: answer.Header,
		Reason: strings.TrimSpace(strings.TrimPrefix(answer.Status, fmt.Sprint(answer.StatusCode)))}
	if answer.ContentLength > int64(r.MaxBody) {
		return out, &TooLargeError{Limit: r.MaxBody}
	}
	read := r.Read
	if read == nil {
		read = func(_ http.Header, body io.Reader) ([]byte, error) { return io.ReadAll(body) }
	}
	plain, err := unpacked(answer.Header, &lively{answer.Body, alive})
	if packed := (*EncodingError)(nil); errors.As(err, &packed) {
		return out, packed
	} else if err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	if r.Large != nil {
		plain = &growing{Reader: plain, room: func() error {
			silence.Stop()
			defer alive()
			return r.Large(ctx)
		}}
	}
	limited := &io.LimitedReader{R: plain, N: int64(r.MaxBody) + 1}
	body, err := read(answer.Header, limited)
	switch {
	case limited.N <= 0:
		return out, &TooLargeError{Limit: r.MaxBody}
	case err != nil:
		return nil, fmt.Errorf("read the response: %w", err)
	}
	if out.Body = body; len(body) > 0 {
		out.Body = charset.Guess(answer.Header.Get("Content-Type"), body)
	}
	if len(out.Body) > r.MaxBody { // in UTF-8 it takes more room
		out.Body = nil
		return out, &TooLargeError{Limit: r.MaxBody}
	}
	return out, nil
}

// growing is a body that asks for room once it is not small.
type growing struct {
	io.Reader
	read int
	room func() error // nil once it has it
}

func (g *growing) Read(p []byte) (int, error) {
	if g.read > SmallBody && g.room != nil {
		if err := g.room(); err != nil {
			return 0, err
		}
		g.room = nil
	}
	n, err := g.Reader.Read(p)
	g.read += n
	return n, err
}

func (r *Request) build(ctx context.Context, alive func()) (*http.Request, error) {
	q, err := http.NewRequestWithContext(ctx, r.Method, r.URL, nil)
	if err != nil {
		return nil, Cause(err)
	}
	q.Header = r.Header.Clone()
	acceptable(q.Header)
	q.Host = r.Header.Get("Host")
	if len(r.Body) > 0 {
		q.ContentLength = int64(len(r.Body))
		q.GetBody = func() (io.ReadCloser, error) {
			return io.NopCloser(&lively{bytes.NewReader(r.Body), alive}), nil
		}
		q.Body, _ = q.GetBody()
	}
	return q, nil
}

// sparing gives a client that takes a redirect as the answer where it is accepted, and
// that loses no request.
func (r *Request) sparing(c *http.Client) *http.Client {
	one := *c
	one.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		if r.Accepts != nil && r.Accepts(next.Response.StatusCode) {
			return http.ErrUseLastResponse
		}
		return c.CheckRedirect(next, via)
	}
	if !slices.Contains(repeatable, r.Method) {
		one.Transport = withoutKeepAlives(c.Transport)
	}
	return &one
}

// repeatable are the methods of requests that are sent again when a server has closed a
// connection that was kept. All others get one of their own: nobody can tell whether the
// server has seen them, and many servers close theirs after a few seconds.
var repeatable = []string{http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace}

// lively tells of each part that was read.
type lively struct {
	io.Reader
	alive func()
}

// Read tells of what it reads.
func (l *lively) Read(b []byte) (int, error) {
	n, err := l.Reader.Read(b)
	if n > 0 {
		l.alive()
	}
	return n, err
}

// hedgeAfter is when a call without an answer is sent once more: most have one by then.
const hedgeAfter = 500 * time.Millisecond

// Hedge sends r up to n times side by side and gives the first response that r accepts.
// Another is sent when the last has failed, or has no answer for half a second. When all
// fail it gives the outcome of the last.
func (r *Request) Hedge(ctx context.Context, c *http.Client, n int) (*Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		response *Response
		err      error
	}
	outcomes := make(chan outcome, n) // nobody has to wait for the others
	next := time.NewTimer(0)
	defer next.Stop()
	for sent, open := 0, 0; ; {
		select {
		case <-next.C:
			if sent == n {
				continue
			}
			sent, open = sent+1, open+1
			go func() {
				response, err := r.Do(ctx, c)
				outcomes <- outcome{response, err}
			}()
			next.Reset(hedgeAfter)
		case o := <-outcomes:
			open--
			if o.err == nil && r.Accepts(o.response.Status) || open == 0 && sent == n || ctx.Err() != nil {
				return o.response, o.err
			}
			next.Reset(0)
		}
	}
}
