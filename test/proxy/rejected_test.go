package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/test/nginxtest"
)

// newHTTPClient returns a client that trusts the certificate of nginx, and sends no token.
func newHTTPClient(t *testing.T, proxy *nginxtest.Proxy) *http.Client {
	certificate, err := os.ReadFile(proxy.CAFile)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	t.Cleanup(client.CloseIdleConnections)
	return client
}

// A node resets the stream of a request that it rejects before the body has arrived. If the manual's configuration
// lets nginx reuse that connection, the next request can get a 502.
func TestRejectedRequestDoesNotFailTheNextOneBehindNginx(t *testing.T) {
	if *pawlBinary == "" {
		t.Skip("run by make proxy-test")
	}
	f := newSecureNode(t)
	proxy := nginxtest.Start(t, *nginxBinary, f)
	check(t, f.Start(t.Context()))
	client := newHTTPClient(t, proxy)
	status := func(response *http.Response, err error) (int, error) {
		if err != nil {
			return 0, err
		}
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		return response.StatusCode, err
	}
	const rounds = 1000
	sizes, rejected := []int{0, 2, 1000, 8000}, 0
	for i := range rounds {
		// The reset can also make nginx abort the POST itself, as docs/internals/connections.md explains.
		body := strings.NewReader(strings.Repeat(" ", sizes[i%len(sizes)]))
		if got, _ := status(client.Post("https://"+proxy.Address+"/mcp", "application/json", body)); got == http.StatusUnauthorized {
			rejected++
		}
		if got, err := status(client.Get("https://" + proxy.Address + "/readyz")); err != nil || got != http.StatusOK {
			t.Fatalf("round %d: got status %d and error %v for the request after the POST, want 200", i, got, err)
		}
	}
	if t.Logf("%d of %d POSTs got a 401", rejected, rounds); rejected < rounds*9/10 {
		t.Error("want a 401 for at least 90% of the POSTs, which have no token")
	}
}
