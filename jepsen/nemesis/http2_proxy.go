package nemesis

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
)

// ServeHTTP2Proxy forwards plain-text HTTP/2 from a loopback address to target, until stop is called. Like nginx, it
// answers the pings of both sides itself, so neither side can use pings to detect that the other is frozen.
func ServeHTTP2Proxy(target string) (address string, stop func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, fmt.Errorf("listen for the HTTP/2 proxy: %w", err)
	}
	protocols, discarded := new(http.Protocols), log.New(io.Discard, "", 0)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols, DisableCompression: true}
	server := &http.Server{Protocols: protocols, ErrorLog: discarded, Handler: &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1, ErrorLog: discarded,
		Rewrite: func(req *httputil.ProxyRequest) {
			req.Out.URL.Scheme, req.Out.URL.Host = "http", target
			// The transport closes the body to end a stream, but ReverseProxy's own body ignores that close.
			if req.Out.Body != nil {
				req.Out.Body = req.In.Body
			}
		},
	}}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		_ = server.Serve(l) // It returns an error after Close.
	}()
	return l.Addr().String(), func() {
		_ = server.Close() // The connections are no longer needed.
		<-stopped
		transport.CloseIdleConnections()
	}, nil
}
