package web

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Bounds of a client.
const (
	// ConnectTimeout bounds each of the two steps to a connection: reaching the host,
	// and agreeing on its encryption. A caller that has less time ends its context.
	ConnectTimeout = 30 * time.Second
	// maxRedirects is as many as browsers and curl follow at least.
	maxRedirects = 10
	// maxHeader bounds the header of an answer: servers themselves take 8 to 64 KiB.
	maxHeader = 64 << 10
	// MaxConnections bounds the connections to one host. Calls beyond wait for one.
	MaxConnections = 256
	// maxIdle bounds the connections that are kept for later calls, to all hosts.
	maxIdle = 256
	// idleTime is short, so that a name that moves is soon resolved again.
	idleTime = 30 * time.Second
)

// Client makes a client that calls what p allows. It has no time limit of its own: the
// context of a request has to end. Its errors may hold the whole URL of a request;
// Cause gives what can be shown. The client uses the proxy variables that are set at this call.
func Client(p Policy) *http.Client {
	dialer := Dialer(p)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return p.Guard(c), nil
	}
	return &http.Client{
		CheckRedirect: redirect,
		Transport: withProxy(p, &http.Transport{
			DialContext: dial, ForceAttemptHTTP2: true, TLSHandshakeTimeout: ConnectTimeout,
			MaxResponseHeaderBytes: maxHeader, MaxConnsPerHost: MaxConnections,
			MaxIdleConns: maxIdle, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: idleTime,
		}),
	}
}

// control sees each address right before it is dialled.
func (p Policy) control(_ context.Context, _, address string, _ syscall.RawConn) error {
	a, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("not an address: %w", err)
	}
	return p.Check(a.Addr())
}

// Cause is what went wrong with a call, without its URL, which may hold secrets, and
// without the name servers of this network.
func Cause(err error) error {
	var unresolved *net.DNSError
	if errors.As(err, &unresolved) {
		if unresolved.IsNotFound {
			return fmt.Errorf("no such host: %s", unresolved.Name)
		}
		return fmt.Errorf("DNS lookup failed: %s", unresolved.Name)
	}
	var e *url.Error
	if errors.As(err, &e) {
		return e.Err
	}
	return err
}

// plainHeaders say nothing about who calls.
var plainHeaders = []string{"Accept", "Accept-Encoding", "Accept-Language", "Content-Type", "User-Agent", "Traceparent", "Tracestate"}

// redirect decides whether a redirect is followed, and what next may carry. The headers
// of the first request are in next each time.
func redirect(next *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("more than %d redirects", maxRedirects)
	}
	if s := next.URL.Scheme; s != "http" && s != "https" {
		return fmt.Errorf("redirected to the scheme %q: only http and https are followed", s)
	}
	next.Header.Del("Referer") // the query of a URL may hold a key
	if origin(next.URL) == origin(via[0].URL) && !slices.ContainsFunc(via, func(r *http.Request) bool {
		return origin(r.URL) != origin(via[0].URL)
	}) {
		return nil
	}
	if next.Body != nil && next.Body != http.NoBody {
		return errors.New("redirected to another origin; request bodies are not forwarded, so call that URL directly")
	}
	for name := range next.Header {
		if !slices.Contains(plainHeaders, name) {
			next.Header.Del(name)
		}
	}
	return nil
}

// origin is who is trusted with what a request carries.
func origin(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return u.Scheme + "://" + net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}
