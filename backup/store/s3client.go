package store

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// defaultRegion is accepted by services that have no regions.
const defaultRegion = "us-east-1"

var addressingStyles = map[string]minio.BucketLookupType{
	"auto": minio.BucketLookupAuto, "path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS,
}

// connect configures the client from the environment. It sends no request.
func (b *bucket) connect(timeout time.Duration) error {
	endpoint, region, err := endpointFromEnv()
	if err != nil {
		return err
	}
	style := cmp.Or(os.Getenv("PAWL_S3_ADDRESSING_STYLE"), "auto")
	lookup, ok := addressingStyles[style]
	if !ok {
		return fmt.Errorf("PAWL_S3_ADDRESSING_STYLE is %q: want auto, path or virtual", style)
	}
	transport, err := newTransport(timeout)
	if err != nil {
		return err
	}
	creds, err := credentialsFromEnv(transport)
	if err != nil {
		return err
	}
	o := &minio.Options{
		Creds: creds, Secure: endpoint.Scheme == "https", Region: region, BucketLookup: lookup, Transport: transport, MaxRetries: maxAttempts,
	}
	if base := strings.TrimRight(endpoint.Path, "/"); base != "" {
		o.Transport, b.unsignedPayload = &basePath{base: base, region: region, creds: creds, next: transport}, true
	}
	b.client, err = minio.New(endpoint.Host, o)
	return err
}

// endpointFromEnv returns an empty region if the client should ask Amazon S3 for that of the bucket.
func endpointFromEnv() (endpoint *url.URL, region string, err error) {
	region = cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	for _, name := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		value := os.Getenv(name)
		if value == "" {
			continue
		}
		u, err := url.Parse(value)
		if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
			return nil, "", fmt.Errorf("%s is %q: want https://HOST:PORT, optionally with a path", name, value)
		}
		return u, cmp.Or(region, defaultRegion), nil
	}
	if region == "" {
		return &url.URL{Scheme: "https", Host: "s3.amazonaws.com"}, "", nil
	}
	return &url.URL{Scheme: "https", Host: "s3." + region + ".amazonaws.com"}, region, nil
}

// newTransport returns a transport whose connections fail when they are silent for timeout.
func newTransport(timeout time.Duration) (*http.Transport, error) {
	t, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		c, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return idleTimeoutConn{c, timeout}, nil
	}
	t.ResponseHeaderTimeout, t.IdleConnTimeout = timeout, timeout/2
	bundle := os.Getenv("AWS_CA_BUNDLE")
	if bundle == "" {
		return t, nil
	}
	pem, err := os.ReadFile(bundle)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	t.TLSClientConfig.RootCAs = x509.NewCertPool()
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s contains no certificate: want a PEM file", bundle)
	}
	return t, nil
}

// idleTimeoutConn extends the deadline of both directions with every read and write.
type idleTimeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (c idleTimeoutConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // Read reports a closed connection
	return c.Conn.Read(p)
}

func (c idleTimeoutConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // Write reports a closed connection
	return c.Conn.Write(p)
}

// basePath supports endpoints with a path, which minio-go rejects. It prepends the path to each
// request, and signs the request again because the signature covers the path.
type basePath struct {
	base, region string
	creds        *credentials.Credentials
	next         http.RoundTripper
}

func (p *basePath) RoundTrip(req *http.Request) (*http.Response, error) {
	c, err := p.creds.GetWithContext(&credentials.CredContext{Context: req.Context()})
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close() // required of a RoundTripper
		}
		return nil, err
	}
	req = req.Clone(req.Context())
	if req.URL.RawPath != "" {
		req.URL.RawPath = (&url.URL{Path: p.base}).EscapedPath() + req.URL.RawPath
	}
	req.URL.Path = p.base + req.URL.Path
	return p.next.RoundTrip(signer.SignV4(*req, c.AccessKeyID, c.SecretAccessKey, c.SessionToken, p.region))
}
