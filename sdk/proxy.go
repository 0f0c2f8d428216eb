package pawl

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
)

// A proxy may support only HTTP/1.1, towards the client or towards the node. The status call, which is
// the first call to every address, detects both cases. The client then uses HTTP/1.1 where necessary,
// and replaces bidirectional streams with unary calls; see unaryStream.

// protocolHeader is set in the response to a status call that reached the node over HTTP/1.
const protocolHeader = "Pawl-Protocol"

// http2RetryInterval is how often a polling worker checks whether it can use a stream again.
const http2RetryInterval = 30 * time.Second

type http2ProbeKey struct{}

// withHTTP2Probe returns a context whose status calls try HTTP/2 even at a downgraded address. Reset connections
// can cause a downgrade, so it must not be permanent.
func withHTTP2Probe(ctx context.Context) context.Context {
	return context.WithValue(ctx, http2ProbeKey{}, true)
}

// streamsAreAvailable tries HTTP/2 again, and reports whether a new stream would avoid the polling fallback.
func (c *Client) streamsAreAvailable(ctx context.Context) bool {
	if c.locate(withHTTP2Probe(ctx)) != nil {
		return false
	}
	n := c.caller.pick()
	return c.nodes.isVerified(n) && !n.unaryOnly.Load()
}

// newHTTP1Transport returns the transport for addresses without HTTP/2. HTTP/1.1 has no pings, so
// only the timeout of a call detects an unresponsive node.
func newHTTP1Transport(o *options, config *tls.Config) *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	t := &http.Transport{
		Protocols: protocols, Proxy: o.proxy, IdleConnTimeout: idleTime,
		MaxIdleConnsPerHost: maxUnaryCalls, TLSHandshakeTimeout: mostPatience,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, mostPatience)
			defer cancel()
			conn, err := o.dial(ctx, network, addr)
			if err != nil {
				return nil, &dialError{err}
			}
			return conn, nil
		},
	}
	t.TLSClientConfig = config.Clone()
	t.TLSClientConfig.NextProtos = nil
	return t
}

// httpsProxy applies HTTPS_PROXY and NO_PROXY. HTTP_PROXY is ignored, as in gRPC clients.
func httpsProxy(req *http.Request) (*url.URL, error) {
	if req.URL.Scheme != "https" {
		return nil, nil
	}
	return http.ProxyFromEnvironment(req)
}

// send sends a request with the HTTP version that n supports.
func (r *router) send(req *http.Request, n *node) (resp *http.Response, err error) {
	credentials := r.credentials.get()
	credentials.authorize(req)
	t := credentials.transports
	http1 := n.http1.Load() && req.Context().Value(http2ProbeKey{}) == nil
	if http1 {
		resp, err = t.http1.Do(req)
	} else {
		resp, err = t.http2.Do(req)
	}
	if req.URL.Path == apistub.ClusterServiceStatusProcedure {
		if err != nil && !http1 {
			resp, err = t.tryHTTP1(req, err)
		}
		if err == nil && resp.StatusCode == http.StatusOK {
			n.http1.Store(resp.ProtoMajor == 1)
			n.unaryOnly.Store(resp.ProtoMajor == 1 || resp.Header.Get(protocolHeader) != "")
		}
	}
	if err == nil && resp.StatusCode == http.StatusRequestEntityTooLarge && !strings.Contains(resp.Header.Get("Content-Type"), "json") {
		_ = resp.Body.Close() // the proxy's error page
		return nil, &Error{Code: "too_large", Definite: true, Message: "the proxy at " + n.host +
			" rejected the request as too large (HTTP 413); raise its limit, which is client_max_body_size in nginx"}
	}
	return resp, err
}

// tryHTTP1 repeats a status call that failed over HTTP/2 with cause.
func (t *transports) tryHTTP1(req *http.Request, cause error) (*http.Response, error) {
	if req.Context().Err() != nil || errors.As(cause, new(*dialError)) || errors.As(cause, new(*silentError)) {
		return nil, cause
	}
	resp, err := resend(t.http1, req)
	if explainTLS(err) != "" { // HTTP/2 may report a refused client certificate as a closed connection.
		return nil, err
	}
	if err != nil {
		return nil, cause
	}
	// A node that has just restarted also fails once. It must not be downgraded.
	if again, err := resend(t.http2, req); err == nil {
		_ = resp.Body.Close() // superseded
		return again, nil
	}
	return resp, nil
}

func resend(client *http.Client, req *http.Request) (resp *http.Response, err error) {
	req = req.Clone(req.Context())
	if req.GetBody != nil {
		if req.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	return client.Do(req)
}
