package broker

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm/def"
)

// maxAnswer bounds what is read of an answer so that its connection can be used again.
const maxAnswer = 64 << 10

// webhook is a link to an HTTP server. It signs as Standard Webhooks says, for which
// receivers find libraries.
type webhook struct {
	of     def.Integration
	url    *url.URL
	client *http.Client
}

func newWebhook(i def.Integration, client *http.Client) (*webhook, error) {
	u, err := url.Parse(web.Address(i.Configuration.Text("url")))
	if err != nil || u.Host == "" {
		return nil, errors.New("url is not a valid address: a secret may be missing") // the cause would repeat it
	}
	if i.Type == "webhook" {
		client = unled(client)
	}
	return &webhook{of: i, url: u, client: client}, nil
}

// unled gives a client that takes a redirect as the answer. Most redirects turn a POST
// into a GET without a body, whose good answer would say nothing of the message.
func unled(c *http.Client) *http.Client {
	one := *c
	one.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &one
}

func (w *webhook) publish(ctx context.Context, path string, m Message) error {
	u, err := web.Below(w.url, path)
	if err != nil {
		return err
	}
	r, err := w.request(ctx, http.MethodPost, u, m.Body)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	for name, value := range m.Headers {
		r.Header.Set(name, value)
	}
	if m.Index > 0 {
		r.Header.Set(headerIndex, strconv.FormatUint(m.Index, 10))
	}
	if r.Header.Get("Idempotency-Key") == "" {
		r.Header["Idempotency-Key"] = []string{} // not sent: it has net/http repeat what a closed connection has lost
	}
	sign(r.Header, w.of.Configuration.Text("secret"), m, time.Now())
	status, err := w.call(r)
	switch {
	case err != nil:
		return err
	case status == http.StatusRequestEntityTooLarge:
		return fmt.Errorf("%w: answered %d", ErrTooLarge, status)
	}
	return refusal(status)
}

// refusal says why a status means that a message was not taken; nil for 2xx.
func refusal(status int) error {
	switch {
	case status >= 200 && status <= 299:
		return nil
	case status >= 300 && status <= 399:
		return fmt.Errorf("answered %d %s: redirects are not followed, because the message would be lost; "+
			"set the integration's url to the redirect target", status, http.StatusText(status))
	}
	return fmt.Errorf("answered %d %s", status, http.StatusText(status))
}

// sign adds the headers of Standard Webhooks; without a secret all but the signature.
func sign(h http.Header, secret string, m Message, now time.Time) {
	at := strconv.FormatInt(now.Unix(), 10)
	h.Set("Webhook-Id", m.ID)
	h.Set("Webhook-Timestamp", at)
	if secret == "" {
		return
	}
	var signatures []string
	for _, key := range signingKeys(secret) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(m.ID + "." + at + "."))
		mac.Write(m.Body)
		signatures = append(signatures, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	h.Set("Webhook-Signature", strings.Join(signatures, " "))
}

// signingKeys gives the keys that a secret may mean. The libraries of receivers decode it
// with and without its prefix. Without one it may also be meant as it is; a delivery with
// several signatures is good when one of them is.
func signingKeys(secret string) [][]byte {
	coded, prefixed := strings.CutPrefix(secret, "whsec_")
	coded = strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(strings.TrimSpace(coded), "="))
	key, err := base64.RawStdEncoding.DecodeString(coded)
	switch {
	case err != nil || len(key) == 0:
		return [][]byte{[]byte(secret)}
	case prefixed:
		return [][]byte{key}
	}
	return [][]byte{key, []byte(secret)}
}

func (w *webhook) request(ctx context.Context, method string, u *url.URL, body []byte) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, web.Cause(err)
	}
	for name, value := range w.of.Configuration.Headers() {
		r.Header.Set(name, strings.TrimSpace(value))
	}
	if key := strings.TrimSpace(w.of.Configuration.Text("apiKey")); key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	return r, nil
}

func (w *webhook) call(r *http.Request) (status int, err error) {
	answer, err := w.client.Do(r)
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			return 0, errors.New("timed out waiting for a response")
		}
		return 0, fmt.Errorf("not reachable: %w", web.Cause(err))
	}
	_, _ = io.CopyN(io.Discard, answer.Body, maxAnswer) // only the status counts
	return answer.StatusCode, answer.Body.Close()
}

// check asks for nothing that changes anything: an answer shows that somebody is there,
// and whether we are welcome. Models are listed, which needs a valid key.
func (w *webhook) check(ctx context.Context) error {
	method, u := http.MethodHead, w.url
	if w.of.Type == "llm" {
		method, u = http.MethodGet, u.JoinPath("models")
	}
	r, err := w.request(ctx, method, u, nil)
	if err != nil {
		return err
	}
	status, err := w.call(r)
	switch {
	case err != nil:
		return err
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return fmt.Errorf("answered %d %s: the receiver rejected the integration's headers or key", status, http.StatusText(status))
	case status >= 300 && status <= 399:
		return refusal(status)
	}
	return nil
}

func (w *webhook) close() {}
