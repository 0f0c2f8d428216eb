package web

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/net/http/httpproxy"
	"golang.org/x/net/idna"
)

// lookupTimeout bounds the DNS lookup before a proxied request. It is short, because in many networks
// only the proxy can resolve public names.
const lookupTimeout = time.Second

// proxyTransport sends a request through the operator's proxy unless NO_PROXY excludes its host. It has
// two transports, so that the exemption of the proxy's address cannot apply to a direct request.
type proxyTransport struct {
	policy  Policy
	direct  *http.Transport
	proxied *http.Transport
}

// withProxy adds the proxies of the environment to a transport.
func withProxy(p Policy, direct *http.Transport) http.RoundTripper {
	environment := httpproxy.FromEnvironment()
	if environment.HTTPProxy == "" && environment.HTTPSProxy == "" {
		return direct
	}
	proxyFor := environment.ProxyFunc()
	proxied := direct.Clone()
	proxied.Proxy = func(r *http.Request) (*url.URL, error) { return proxyFor(r.URL) }
	proxied.DialContext = (&net.Dialer{Timeout: ConnectTimeout, Resolver: p.resolver}).DialContext
	proxied.OnProxyConnectResponse = func(_ context.Context, _ *url.URL, r *http.Request, response *http.Response) error {
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("the proxy refused to connect to %s: %s", r.Host, response.Status)
		}
		return nil
	}
	return &proxyTransport{policy: p, direct: direct, proxied: proxied}
}

// RoundTrip checks the target of a proxied request before the proxy sees it.
func (t *proxyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if proxy, err := t.proxied.Proxy(r); proxy == nil || err != nil {
		return t.direct.RoundTrip(r)
	}
	if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.GetConn != nil {
		trace.GetConn(r.URL.Host) // The lookup counts towards the connection timeout, not the read timeout.
	}
	err := t.policy.checkHost(r.Context(), r.URL.Hostname())
	if err == nil && r.URL.Scheme == "http" && r.Host != "" && r.Host != r.URL.Host {
		// net/http puts the Host header into the request line, so the proxy connects to that host.
		err = t.policy.checkHost(r.Context(), (&url.URL{Host: r.Host}).Hostname())
	}
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // A RoundTripper must close it, and the refusal is the error to report.
		}
		return nil, err
	}
	return t.proxied.RoundTrip(r)
}

// CloseIdleConnections is called by http.Client.
func (t *proxyTransport) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	t.proxied.CloseIdleConnections()
}

// withoutKeepAlives returns a copy of a transport that uses each connection for one request.
func withoutKeepAlives(transport http.RoundTripper) http.RoundTripper {
	clone := func(t *http.Transport) *http.Transport {
		t = t.Clone()
		t.DisableKeepAlives = true
		return t
	}
	switch t := transport.(type) {
	case *http.Transport:
		return clone(t)
	case *proxyTransport:
		return &proxyTransport{policy: t.policy, direct: clone(t.direct), proxied: clone(t.proxied)}
	}
	return transport
}

var (
	hostName = regexp.MustCompile(`^[a-z0-9_.-]+$`)
	// numericHost matches 127.1, 2130706433 and 0x7f000001, which the C library of a proxy reads as addresses.
	numericHost = regexp.MustCompile(`(^|\.)(\d+|0x[0-9a-f]*)$`)
)

// checkHost refuses a host that is a forbidden address or resolves to one. It accepts a name that this node
// cannot resolve, and leaves that name to the proxy.
func (p Policy) checkHost(ctx context.Context, host string) error {
	name := host
	if utf8.RuneCountInString(host) != len(host) {
		if ascii, err := idna.Lookup.ToASCII(host); err == nil { // as net/http does before it sends the name
			name = ascii
		}
	}
	if a, err := netip.ParseAddr(name); err == nil {
		return p.Check(a)
	}
	bare := strings.TrimRight(strings.ToLower(name), ".")
	if !hostName.MatchString(bare) || numericHost.MatchString(bare) {
		return fmt.Errorf("the host %q is neither a DNS name nor an IP address in standard notation", host)
	}
	if bare == "localhost" || strings.HasSuffix(bare, ".localhost") {
		return p.Check(netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	}
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	addresses, _ := p.resolver.LookupNetIP(lookup, "ip", name) // A failed lookup returns no addresses.
	for _, a := range addresses {
		if err := p.Check(a.Unmap()); err != nil {
			return err
		}
	}
	return ctx.Err()
}
