package oidc

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const (
	// requestTimeout limits one request to an issuer, including its redirects and its body.
	requestTimeout = 10 * time.Second
	// maxResponseBytes is enough for a userinfo response with thousands of groups.
	maxResponseBytes = 1 << 20
	maxHeaderBytes   = 64 << 10
	maxRedirects     = 3
	// idleTimeout also closes the connections of a provider that was replaced or deleted.
	idleTimeout = 30 * time.Second

	// The limits of text from an issuer or a caller that an error repeats.
	maxQuoteBytes = 64
	maxErrorBytes = 300
)

// newHTTPClient returns the client for all requests to one issuer. It trusts the PEM certificates in ca, or
// those of the system if ca is empty. allowPlaintext permits http:// on loopback.
func newHTTPClient(ca string, allowPlaintext bool) *http.Client {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(ca)) // ParseDocument has validated it
	}
	return &http.Client{
		Timeout: requestTimeout,
		Transport: &limitedTransport{allowPlaintext: allowPlaintext, next: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, ForceAttemptHTTP2: true, TLSHandshakeTimeout: requestTimeout,
			MaxResponseHeaderBytes: maxHeaderBytes, IdleConnTimeout: idleTimeout,
		}},
		CheckRedirect: func(_ *http.Request, via []*http.Request) error {
			// A redirected POST would send the client secret to another address.
			if via[0].Method != http.MethodGet || len(via) > maxRedirects {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
}

// limitedTransport refuses unencrypted requests and limits the size of responses. The check is here because
// discovery documents and redirects can name any URL.
type limitedTransport struct {
	next           http.RoundTripper
	allowPlaintext bool
}

func (t *limitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !isSecure(r.URL) || r.URL.Scheme != "https" && !t.allowPlaintext {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, errors.New("the URL does not use https")
	}
	res, err := t.next.RoundTrip(r)
	if err == nil {
		res.Body = http.MaxBytesReader(nil, res.Body, maxResponseBytes)
	}
	return res, err
}

// summary returns the start of an error's text. Errors of the OIDC library can contain a whole response.
func summary(err error) string {
	text := strings.ReplaceAll(err.Error(), "http: request body too large", fmt.Sprintf("the response exceeds %d bytes", maxResponseBytes))
	return clip(strings.Join(strings.Fields(strings.TrimPrefix(text, "oidc: ")), " "), maxErrorBytes)
}

// clip returns valid UTF-8 of at most limit bytes.
func clip(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
