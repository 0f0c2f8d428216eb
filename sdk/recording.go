package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// maxRefusalText limits the bytes that are read from the body of an HTTP error.
const maxRefusalText = 1 << 10

var (
	errNoRecordings = unsupportedError("the address serves no such recording; upgrade the servers, and check that any proxy forwards /recordings/")
	errDownloadIdle = fmt.Errorf("the node sent nothing for %v", longTry)
)

// codesByStatus classifies the errors of a download, which are plain text.
var codesByStatus = map[int]string{
	http.StatusBadRequest: codeMalformed, http.StatusUnauthorized: codeUnauthenticated, http.StatusForbidden: codePermissionDenied,
	http.StatusTooManyRequests: "overloaded",
	http.StatusBadGateway:      "unavailable", http.StatusServiceUnavailable: "unavailable", http.StatusGatewayTimeout: "unavailable",
}

// RecordOption configures Execution.Record.
type RecordOption func(query url.Values)

// WithChildren adds the descendants of all levels to a recording; see ReplayChild.
func WithChildren() RecordOption { return func(query url.Values) { query.Set("children", "true") } }

// Record writes the recording of an open or finished execution to w, as the JSON that Replay reads. Masked fields and
// secrets stay masked, but the recording contains all other payloads.
//
// Record retries until the download begins. After a later error, w holds an incomplete recording. It returns
// ErrNotFound if the execution does not exist, and errors.ErrUnsupported if the cluster is too old.
func (e *Execution[Out]) Record(ctx context.Context, w io.Writer, opts ...RecordOption) error {
	query := url.Values{}
	for _, opt := range opts {
		opt(query)
	}
	address := "http://pawl/recordings/" + url.PathEscape(e.ID) + "?" + query.Encode() // The router sets the node.
	pause := backoff{first: reconnectFirst, most: pauseMost}
	for began := time.Now(); ; {
		if _, err := e.Info(ctx); err != nil { // It waits for a leader, renews the credential, and returns exact error codes.
			return fmt.Errorf("record: %w", err)
		}
		written, err := e.client.download(ctx, address, w)
		refusal, _ := errors.AsType[*Error](err)
		if written > 0 || refusal == nil || !refusal.passes() || time.Since(began) > maxCallTime {
			return e.did("record", err)
		}
		if sleep(ctx, pause.next(0)) != nil {
			return e.did("record", gaveUp(ctx, refusal, false))
		}
	}
}

// download copies a JSON document from one node to w.
func (c *Client) download(ctx context.Context, address string, w io.Writer) (written int64, err error) {
	n, refusal := c.caller.pickVerified(ctx)
	if refusal != nil {
		return 0, refusal
	}
	once, cancel := context.WithCancelCause(context.WithValue(ctx, targetKey{}, n))
	defer cancel(nil)
	idle := time.AfterFunc(longTry, func() { cancel(errDownloadIdle) })
	defer idle.Stop()
	req, err := http.NewRequestWithContext(once, http.MethodGet, address, nil)
	if err != nil {
		return 0, err
	}
	resp, err := c.router.Do(req)
	if err != nil {
		failure := c.caller.note(n, err, ctx.Err() != nil)
		failure.Definite = true
		return 0, failure
	}
	defer resp.Body.Close()
	switch status := resp.StatusCode; {
	case status == http.StatusOK && strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json"):
		return io.Copy(progressWriter{w, idle}, resp.Body)
	case status == http.StatusOK, status == http.StatusNotFound:
		return 0, errNoRecordings
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxRefusalText)) // The status suffices if this fails.
	return 0, &Error{Code: cmp.Or(codesByStatus[resp.StatusCode], "internal"), Message: resp.Status + ": " + strings.TrimSpace(string(text)), Definite: true}
}

// progressWriter restarts the idle timer of a download after each write.
type progressWriter struct {
	to   io.Writer
	idle *time.Timer
}

// Write implements io.Writer.
func (w progressWriter) Write(p []byte) (int, error) {
	w.idle.Stop()
	defer w.idle.Reset(longTry)
	return w.to.Write(p)
}
