package web

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// cannedTransport returns one response without a connection.
type cannedTransport struct{ response *http.Response }

func (c cannedTransport) RoundTrip(*http.Request) (*http.Response, error) { return c.response, nil }

// FuzzResponseBody checks that a compressed or encoded body becomes UTF-8 within the size limit, or an error.
func FuzzResponseBody(f *testing.F) {
	const limit = 1 << 10
	for _, text := range []string{"Zo\xeb", strings.Repeat("x", 100*limit)} {
		var gzipped, deflated bytes.Buffer
		for _, w := range []io.WriteCloser{gzip.NewWriter(&gzipped), zlib.NewWriter(&deflated)} {
			_, _ = io.WriteString(w, text)
			_ = w.Close()
		}
		f.Add("gzip", "text/plain; charset=latin1", gzipped.Bytes())
		f.Add("identity, deflate", "application/json", deflated.Bytes())
		f.Add("deflate", "", deflated.Bytes()[2:])
	}
	f.Add("br", "text/html", []byte("x"))
	f.Fuzz(func(t *testing.T, encoding, contentType string, body []byte) {
		client := &http.Client{Transport: cannedTransport{&http.Response{
			StatusCode: http.StatusOK, Header: http.Header{"Content-Encoding": {encoding}, "Content-Type": {contentType}}, Body: io.NopCloser(bytes.NewReader(body)),
		}}}
		r := Request{Method: http.MethodGet, URL: "http://127.0.0.1/", Header: http.Header{}, Connect: time.Minute, Silence: time.Minute, MaxBody: limit}
		if got, err := r.Do(t.Context(), client); err == nil && (len(got.Body) > limit || !utf8.Valid(got.Body)) {
			t.Errorf("got %d bytes: %.100q", len(got.Body), got.Body)
		}
	})
}

// FuzzURLs checks that a path from a payload cannot leave the URL of an integration.
func FuzzURLs(f *testing.F) {
	for _, seed := range []string{"a/b?c=d e", "../x", "%2e%2E/x", "a/%252e%252e/..;/x", "//127.0.0.2/x", "http://127.0.0.1/a/./b/../ü#%", "%"} {
		f.Add(seed)
	}
	base := &url.URL{Scheme: "https", Host: "127.0.0.1", Path: "/v1/hooks"}
	f.Fuzz(func(t *testing.T, text string) {
		if u, err := Below(base, text); err == nil && (u.Host != base.Host || !strings.HasPrefix(u.Path+"/", "/v1/hooks/")) {
			t.Errorf("got %s, want a URL below %s", u, base)
		}
		if escaped := Address(text); strings.ContainsAny(strings.TrimPrefix(escaped, strings.Split(text, "://")[0]+"://"), " \r\n") {
			t.Errorf("got %q, want white space to be escaped", escaped)
		}
	})
}
