package pawl

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
)

// WithTLS sets the TLS configuration for https:// addresses. WithCAFile and WithClientCertificate
// override the corresponding fields. The environment variables apply only to fields that are not set.
func WithTLS(c *tls.Config) Option { return func(o *options) { o.tls = c } }

// WithCAFile makes the client trust only the CAs in a PEM file, such as the ca.pem of "pawl init".
// Addresses without a scheme then use TLS. The client reloads the file when it changes. The default is
// PAWL_CA_FILE; an empty path selects the system's CAs.
func WithCAFile(path string) Option { return func(o *options) { o.caFile, o.caSet = path, true } }

// WithClientCertificate authenticates the client with a certificate and its key, both in PEM files.
// Addresses without a scheme then use TLS. The client reloads the files when they change. The defaults
// are PAWL_CLIENT_CERT_FILE and PAWL_CLIENT_KEY_FILE; empty paths send no certificate.
func WithClientCertificate(certFile, keyFile string) Option {
	return func(o *options) { o.certFile, o.keyFile, o.certSet = certFile, keyFile, true }
}

// tlsFromEnvironment fills the TLS options that the program has not set.
func (o *options) tlsFromEnvironment() {
	own := o.tls
	if own == nil {
		own = &tls.Config{}
	}
	if !o.caSet && own.RootCAs == nil {
		o.caFile = os.Getenv("PAWL_CA_FILE")
	}
	if !o.certSet && len(own.Certificates) == 0 && own.GetClientCertificate == nil {
		o.certFile, o.keyFile = os.Getenv("PAWL_CLIENT_CERT_FILE"), os.Getenv("PAWL_CLIENT_KEY_FILE")
	}
}

// tlsFiles holds the contents of the TLS files.
type tlsFiles struct{ ca, cert, key string }

func readTLSFiles(o *options) (tlsFiles, error) {
	if (o.certFile == "") != (o.keyFile == "") {
		return tlsFiles{}, errors.New("client certificate: set both the certificate file and the key file")
	}
	var errs []error
	read := func(name, path string) string {
		if path == "" {
			return ""
		}
		text, err := os.ReadFile(path)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
		return string(text)
	}
	files := tlsFiles{ca: read("CA file", o.caFile), cert: read("client certificate", o.certFile), key: read("client key", o.keyFile)}
	return files, errors.Join(errs...)
}

func (f tlsFiles) config(o *options) (*tls.Config, error) {
	config := &tls.Config{}
	if o.tls != nil {
		config = o.tls.Clone()
	}
	if o.caFile != "" {
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM([]byte(f.ca)) {
			return nil, fmt.Errorf("CA file: %s contains no PEM certificate", o.caFile)
		}
	}
	if o.certFile != "" {
		pair, err := tls.X509KeyPair([]byte(f.cert), []byte(f.key))
		if err != nil {
			return nil, fmt.Errorf("client certificate %s: %w", o.certFile, err)
		}
		// With Certificates, a certificate from the wrong CA would be left out without an error.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config, nil
}

// transports holds the connections that were opened with one version of the TLS files.
type transports struct {
	files tlsFiles
	http2 *http.Client
	http1 *http.Client // for addresses without HTTP/2
}

func newTransports(ns *nodes, o *options, files tlsFiles) (*transports, error) {
	config, err := files.config(o)
	if err != nil {
		return nil, err
	}
	t := &transports{files: files, http1: &http.Client{Transport: newHTTP1Transport(o, config)}, http2: &http.Client{Transport: newTransport(ns, o, config)}}
	if o.token != nil {
		t.http1.CheckRedirect, t.http2.CheckRedirect = refuseRedirect, refuseRedirect
	}
	return t, nil
}

// refuseRedirect keeps a token at its address. net/http would forward it to another port or to plain text.
func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func (t *transports) closeIdle() {
	t.http2.CloseIdleConnections()
	t.http1.CloseIdleConnections()
}

// explainTLS returns advice for a failed TLS handshake, or "" for any other error.
func explainTLS(err error) string {
	var (
		unverified *tls.CertificateVerificationError
		name       x509.HostnameError
		invalid    x509.CertificateInvalidError
		remote     *net.OpError
	)
	switch {
	case errors.As(err, &name):
		return "the server's certificate is not valid for " + name.Host + "; connect by a name in the certificate, or add this name to the node's allow_hosts or tls_cert_file"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "the server's certificate has expired or is not valid yet (" + invalid.Detail + "); check this machine's clock, and renew the certificate"
	case errors.As(err, &unverified):
		return "the server's certificate is not signed by a trusted CA; set PAWL_CA_FILE to the cluster's current ca.pem"
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		return "the server does not use TLS; start it with --keys, or write the address with http:// to connect without encryption"
	case errors.As(err, &remote) && remote.Op == "remote error" && strings.Contains(remote.Err.Error(), "certificate"):
		return "the server refused the client certificate (" + remote.Err.Error() + "); check PAWL_CLIENT_CERT_FILE and the node's tls_client_ca_file"
	}
	return ""
}

// noteTLSFailure records a failed handshake with a node. The error is final if no node has ever
// responded and every address has failed, because the configuration must then be wrong. Later failures
// are retried, because a certificate may be replaced at any time.
func (ns *nodes) noteTLSFailure(n *node, advice string, cause error) *Error {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.failedLocked(n)
	e := &Error{Code: codeTLS, Message: n.host + ": " + advice, Definite: true, cause: cause}
	for _, other := range ns.all {
		if other.verified || other.failed.IsZero() {
			e.Code = codeUnreachable
		}
	}
	return e
}
