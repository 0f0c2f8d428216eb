package pawl

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// reloadInterval is how long a client uses a token or a certificate before it reads the source again.
	reloadInterval = time.Second
	// maxToken is the largest token that fits into the headers that a node accepts.
	maxToken = 32 << 10
)

// WithToken sets the token that authenticates every call: a token from "pawl account create" or
// "pawl token create", or a JWT. An empty token sends none.
//
// The default is PAWL_TOKEN, or else the file in PAWL_TOKEN_FILE. A value of PAWL_TOKEN counts only if
// it starts with "pawl_" or contains a dot, because servers read their join token from the same variable.
func WithToken(token string) Option {
	return func(o *options) { o.token, o.renewable = fixedToken(token), false }
}

// WithTokenFile reads the token from a file. The client notices a new token within a second, so the
// token can be rotated without a restart.
func WithTokenFile(path string) Option { return WithTokenFunc(tokenFile(path)) }

// WithTokenFunc gets the token from f, which must return quickly. The client calls f in Dial, at most
// once a second while it sends requests, and after the cluster has refused a token. An error fails
// Dial. After Dial, the client logs the error and keeps the previous token.
func WithTokenFunc(f func() (string, error)) Option {
	return func(o *options) { o.token, o.renewable = f, true }
}

// tokenFromEnvironment returns the option that the environment selects.
func tokenFromEnvironment() Option {
	if token := strings.TrimSpace(os.Getenv("PAWL_TOKEN")); strings.HasPrefix(token, "pawl_") || strings.Contains(token, ".") {
		return WithToken(token)
	}
	if path := os.Getenv("PAWL_TOKEN_FILE"); path != "" {
		return WithTokenFile(path)
	}
	return WithToken("")
}

func fixedToken(token string) func() (string, error) {
	if token == "" {
		return nil
	}
	return func() (string, error) { return token, nil }
}

func tokenFile(path string) func() (string, error) {
	return func() (string, error) {
		text, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		token := string(bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\uFEFF"))))
		if err := checkToken(token); err != nil {
			return "", fmt.Errorf("%s: %w", path, err)
		}
		return token, nil
	}
}

// checkToken rejects a token that cannot be a header value. The error does not contain the token.
func checkToken(token string) error {
	switch {
	case token == "":
		return errors.New("the token is empty")
	case len(token) > maxToken:
		return fmt.Errorf("the token has %d bytes; at most %d are allowed", len(token), maxToken)
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return errors.New("the token must be one word of ASCII characters")
	}
	return nil
}

// credentials holds a client's current token and transports, and reloads them from their sources.
type credentials struct {
	options *options
	nodes   *nodes
	log     *slog.Logger

	current   atomic.Pointer[loaded]
	reloading sync.Mutex
}

// loaded is the immutable result of one reload.
type loaded struct {
	at            time.Time
	authorization string // the header value; empty without a token
	transports    *transports
	failure       error
}

func newCredentials(ns *nodes, o *options) (*credentials, error) {
	c := &credentials{options: o, nodes: ns, log: o.log}
	first := c.load(loaded{})
	c.current.Store(first)
	return c, first.failure
}

// renewable reports whether the client's identity can change while it runs.
func (c *credentials) renewable() bool { return c.options.renewable || c.options.certFile != "" }

// get returns the current credentials. Only one caller at a time waits for a reload.
func (c *credentials) get() *loaded {
	l := c.current.Load()
	if time.Since(l.at) < reloadInterval || !c.reloading.TryLock() {
		return l
	}
	defer c.reloading.Unlock()
	return c.reloadLocked()
}

// renewed reloads the credentials now, and reports whether they differ from those that the cluster refused.
func (c *credentials) renewed(refused *loaded) bool {
	c.reloading.Lock()
	defer c.reloading.Unlock()
	l := c.reloadLocked()
	return l.authorization != refused.authorization || l.transports != refused.transports
}

func (c *credentials) reloadLocked() *loaded {
	old := c.current.Load()
	l := c.load(*old)
	c.current.Store(l)
	if l.transports != old.transports {
		old.transports.closeIdle() // Open streams keep their connections.
	}
	if l.failure != nil && old.failure == nil {
		c.log.Warn("failed to reload credentials; keeping the previous ones", "err", l.failure)
	}
	return l
}

// load returns the successor of l. A part that fails to load keeps its value.
func (c *credentials) load(l loaded) *loaded {
	l.at, l.failure = time.Now(), nil
	if source := c.options.token; source != nil {
		token, err := source()
		if err == nil {
			err = checkToken(token)
		}
		if err != nil {
			l.failure = fmt.Errorf("token: %w", err)
		} else {
			l.authorization = "Bearer " + token
		}
	}
	files, err := readTLSFiles(c.options)
	if err == nil && (l.transports == nil || files != l.transports.files) {
		var next *transports
		if next, err = newTransports(c.nodes, c.options, files); err == nil {
			l.transports = next
		}
	}
	l.failure = errors.Join(l.failure, err)
	return &l
}

func (l *loaded) authorize(req *http.Request) {
	if l.authorization != "" {
		req.Header.Set("Authorization", l.authorization)
	}
}

// isDenial reports whether the cluster refused the caller's credential or its permissions.
func isDenial(err error) bool {
	return errors.Is(err, ErrUnauthenticated) || errors.Is(err, ErrPermissionDenied)
}
