package pawl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
	"github.com/pawlhq/pawl/sdk/internal/schema"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
)

// localCallbackURL is the URL of all callbacks under WithLocalAttempt. Its host is reserved, and never resolves.
const localCallbackURL = "http://pawl.invalid/callbacks/local"

// Callback is a Future that an external system or a person completes with a POST to a URL, without a Pawl token.
type Callback[T any] struct {
	*Future[T]
	// Handle identifies the callback. Pass it to the step that sends the URL.
	Handle CallbackHandle
}

// NewCallback opens a callback, whose result is the body of the first POST that fits T. Any other body gets the status
// 400, and the URL stays valid. With T = struct{}, the body is ignored. In a strict function, the body must have every
// field of T that is not a pointer and has neither omitempty nor omitzero.
//
// Get returns ErrTimedOut after a Timeout or Deadline, and ErrCanceled if the execution is canceled. By default, there
// is no timeout. The URL expires with the timeout, with Cancel, and at the end of the function.
func NewCallback[T any](c *Context, opts ...WaitOption) *Callback[T] {
	call := &apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_CALLBACK, Name: "callback", Key: recordedUUID(c, replay.CallbackID)}
	switch any((*T)(nil)).(type) {
	case *any, *struct{}, *json.RawMessage:
	default:
		call.Validated = true
	}
	delivery := &replay.Options{Validate: validateValue[T], Renamed: renamedPayload[T]}
	if c.strict {
		delivery.Validate = validateRequired[T]
	}
	callback := &Callback[T]{Future: waitForMessage[T](c, call, delivery, opts)}
	if callback.inner != nil {
		callback.Handle = CallbackHandle{Ref: callback.inner.Result().Ref, ID: call.Key}
	}
	return callback
}

// validateRequired also rejects missing fields. Otherwise any object, such as a handshake, would decode as a zero T.
func validateRequired[T any](text string) error {
	if err := validateValue[T](text); err != nil {
		return err
	}
	t := reflect.TypeFor[T]()
	if path := schema.MissingField(t, []byte(unwrap(text, t))); path != "" {
		return fmt.Errorf("%s: is required", path)
	}
	return nil
}

// CallbackHandle identifies a Callback in the input of a step. Unlike the URL, it is not a secret.
type CallbackHandle struct {
	Ref string `json:"ref"`
	ID  string `json:"id"`
}

// URL returns a URL that completes the callback. Call it in a step of the execution that created the callback. Every
// attempt gets the same URL. It is safe for concurrent use.
//
// Anyone who has the URL can complete the callback, so the step must send it instead of returning it. The worker
// masks its token in the step's result and error. URL returns ErrNoTask outside a step, and ErrConflict if the server
// has no --public-url. Under WithLocalAttempt, it returns a placeholder.
func (h CallbackHandle) URL(ctx context.Context) (string, error) {
	s := scopeOf(ctx)
	if s == nil {
		return "", fmt.Errorf("get the callback URL: %w; pass the handle to the step that sends the URL", ErrNoTask)
	}
	j := s.job
	if j == nil {
		return localCallbackURL, nil
	}
	if url := j.callbacks.get(h); url != "" {
		return url, nil
	}
	resp, err := j.handler.client.tasks.IssueCallback(ctx, &apiv1.IssueCallbackRequest{TaskId: j.task.TaskId, Lease: j.task.Lease, Ref: h.Ref, Id: h.ID})
	if err == nil {
		return j.callbacks.add(h, resp.Url), nil
	}
	if errors.Is(err, ErrNotFound) || fault(err).Code == codeMalformed { // A retry would use the same handle.
		err = stepbug.Mark(stepbug.Retry, Terminal(err))
	}
	return "", fmt.Errorf("get the callback URL: %w", err)
}

// callbackURLs holds the URLs that one attempt has obtained.
type callbackURLs struct {
	mu   sync.Mutex
	urls map[CallbackHandle]string
}

func (u *callbackURLs) get(h CallbackHandle) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.urls[h]
}

// add stores a URL unless a concurrent call has stored one, and returns the stored URL.
func (u *callbackURLs) add(h CallbackHandle, url string) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.urls == nil {
		u.urls = make(map[CallbackHandle]string)
	}
	if u.urls[h] == "" {
		u.urls[h] = url
	}
	return u.urls[h]
}

// mask replaces the tokens of the URLs in text.
func (u *callbackURLs) mask(text string) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, url := range u.urls {
		text = strings.ReplaceAll(text, url[strings.LastIndexByte(url, '.')+1:], "***")
	}
	return text
}

// maskResult masks a step's result, so that the first run of the function sees the same value as a replay. It fails
// if the result is only a URL, because the function could not use it.
func (u *callbackURLs) maskResult(output string) (string, error) {
	masked := u.mask(output)
	if masked == output {
		return output, nil
	}
	var text string
	if decodeValue(output, &text) != nil {
		return masked, nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, url := range u.urls {
		if text == url {
			return "", stepbug.Mark(stepbug.Park, Terminal(errors.New("the step returns a callback URL, but its token is never stored; pass the handle to the step that sends the URL")))
		}
	}
	return masked, nil
}
