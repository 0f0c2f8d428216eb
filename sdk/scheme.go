package pawl

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// security describes the settings that decide whether an address without a scheme uses TLS.
type security struct {
	token    bool // the client sends a token
	tlsFiles bool // it has a CA file or a client certificate
}

// givenScheme returns the scheme for an address that the user wrote without one.
func (s security) givenScheme(host string) string {
	if s.tlsFiles || s.token && !isLoopback(host) {
		return "https"
	}
	return "http"
}

// discoveredScheme returns the scheme for an address that a node advertises. It follows the first given
// address. Plain text to loopback, such as through a tunnel, does not allow plain text to other hosts.
func (ns *nodes) discoveredScheme(host string) string {
	first := ns.all[0]
	if (ns.security.token || ns.security.tlsFiles) && isLoopback(first.host) && !isLoopback(host) {
		return "https"
	}
	return first.scheme
}

func isLoopback(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && ip.IsLoopback() || strings.EqualFold(host, "localhost")
}

// NewHTTPClient returns an HTTP client for the REST API and the other HTTP endpoints of a cluster. It
// takes the same options and environment variables as Dial, but neither retries nor follows the leader.
//
// The client adds the token and the namespace to every request, so use it only for the nodes of the cluster.
// It upgrades an http:// URL to https:// if Dial would use TLS for that address.
func NewHTTPClient(opts ...Option) (*http.Client, error) {
	c, err := newClient(opts)
	if err != nil {
		return nil, fmt.Errorf("create an HTTP client: %w", err)
	}
	var transport http.RoundTripper = authenticating{c}
	if c.namespace != "" {
		transport = &namespaced{authenticating: authenticating{c}}
	}
	return &http.Client{Transport: transport, CheckRedirect: refuseRedirect}, nil
}

// authenticating is the transport of NewHTTPClient.
type authenticating struct{ client *Client }

// RoundTrip sends a request with the client's credentials.
func (a authenticating) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	if req.URL.Scheme == "http" {
		req.URL.Scheme = a.client.nodes.schemeOf(req.URL.Host)
	}
	credentials := a.client.credentials.get()
	credentials.authorize(req)
	resp, err := credentials.transports.http1.Transport.RoundTrip(req)
	if advice := explainTLS(err); advice != "" {
		err = &Error{Code: codeTLS, Message: advice, Definite: true, cause: err}
	}
	return resp, err
}

// CloseIdleConnections closes the connections that no request uses.
func (a authenticating) CloseIdleConnections() { a.client.Close() }

func (ns *nodes) schemeOf(host string) string {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if n := ns.byHost[host]; n != nil {
		return n.scheme
	}
	return ns.discoveredScheme(host)
}
