package web

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// testHosts are the names that the test's DNS server knows. The policy allows only 127.0.0.2.
var testHosts = map[string][]string{
	"proxy.test.":    {"127.0.0.1"},
	"api.test.":      {"127.0.0.2"},
	"direct.test.":   {"127.0.0.2"},
	"internal.test.": {"127.0.0.3"},
	"mixed.test.":    {"127.0.0.2", "127.0.0.3"},
}

// testResolver returns a resolver that asks only a DNS server on loopback.
func testResolver(t *testing.T) *net.Resolver {
	t.Helper()
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	go func() {
		for packet := make([]byte, 1500); ; {
			n, client, err := server.ReadFrom(packet)
			var m dnsmessage.Message
			if err != nil || m.Unpack(packet[:n]) != nil {
				return
			}
			q := m.Questions[0]
			addresses, known := testHosts[strings.ToLower(q.Name.String())]
			m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
			if !known {
				m.RCode = dnsmessage.RCodeNameError
			}
			for _, a := range addresses {
				if q.Type == dnsmessage.TypeA {
					m.Answers = append(m.Answers, dnsmessage.Resource{
						Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: netip.MustParseAddr(a).As4()},
					})
				}
			}
			answer, _ := m.Pack()
			_, _ = server.WriteTo(answer, client)
		}
	}()
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", server.LocalAddr().String())
	}}
}

// testProxy is a forward proxy that answers plain requests itself, and connects every tunnel to one server.
type testProxy struct {
	client   *http.Client
	policy   Policy
	port     string
	requests atomic.Int32
}

func startProxy(t *testing.T, noProxy string) *testProxy {
	t.Helper()
	origin := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "tunnel to "+r.Host+r.Header.Get("Proxy-Authorization"))
	}))
	t.Cleanup(origin.Close)
	p := &testProxy{policy: Policy{Allowed: []netip.Prefix{netip.MustParsePrefix("127.0.0.2/32")}, resolver: testResolver(t)}}
	server := serve(t, "127.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		p.requests.Add(1)
		switch {
		case r.Header.Get("Proxy-Authorization") == "" || strings.HasPrefix(r.Host, "blocked.test"):
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodConnect:
			tunnel(t, w, origin.Listener.Addr().String())
		case r.URL.Path == "/redirect":
			http.Redirect(w, r, "http://internal.test/", http.StatusFound)
		default:
			_, _ = io.WriteString(w, "proxied "+r.Method+" "+r.RequestURI)
		}
	})
	_, p.port, _ = net.SplitHostPort(server.Listener.Addr().String())
	address := "http://user:s3cret@proxy.test:" + p.port
	for name, value := range map[string]string{"HTTP_PROXY": address, "HTTPS_PROXY": address, "NO_PROXY": noProxy} {
		t.Setenv(strings.ToLower(name), "")
		t.Setenv(name, value)
	}
	p.client = Client(p.policy)
	t.Cleanup(p.client.CloseIdleConnections)
	trusted := origin.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	p.client.Transport.(*proxyTransport).proxied.TLSClientConfig = &tls.Config{RootCAs: trusted, ServerName: "127.0.0.1"}
	return p
}

func tunnel(t *testing.T, w http.ResponseWriter, address string) {
	origin, err := net.Dial("tcp", address)
	client, _, hijackErr := http.NewResponseController(w).Hijack()
	if err != nil || hijackErr != nil {
		t.Error(err, hijackErr)
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	var copying sync.WaitGroup
	copying.Go(func() { _, _ = io.Copy(origin, client); _ = origin.Close() })
	copying.Go(func() { _, _ = io.Copy(client, origin); _ = client.Close() })
	copying.Wait()
}

func (p *testProxy) call(t *testing.T, method, address string, header http.Header) (string, error) {
	r := Request{Method: method, URL: address, Header: http.Header{}, Connect: time.Minute, Silence: time.Minute, MaxBody: 1 << 10}
	if header != nil {
		r.Header = header
	}
	response, err := r.Do(t.Context(), p.client)
	if err != nil {
		return "", err
	}
	return string(response.Body), nil
}

func TestRequestsUseTheProxyOfTheEnvironment(t *testing.T) {
	p := startProxy(t, "direct.test")
	direct := serve(t, "127.0.0.2", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "direct") })
	for address, want := range map[string]string{
		"http://api.test/a?b=c": "proxied METHOD http://api.test/a?b=c",
		"https://api.test/":     "tunnel to api.test",
		"http://unknown.test/a": "proxied METHOD http://unknown.test/a",
		"http://bücher.test/a":  "proxied METHOD http://xn--bcher-kva.test/a",
		direct.URL:              "direct",
		strings.Replace(direct.URL, "127.0.0.2", "direct.test", 1): "direct",
	} {
		for _, method := range []string{http.MethodGet, http.MethodPost} { // POST uses a copy of the transport.
			if got, err := p.call(t, method, address, nil); err != nil || got != strings.Replace(want, "METHOD", method, 1) {
				t.Errorf("%s %s: got %q, %v, want %q", method, address, got, err, want)
			}
		}
	}
	_, err := p.call(t, http.MethodGet, "https://blocked.test/", nil)
	if want := "the proxy refused to connect to blocked.test:443: 403 Forbidden"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestTargetsAreCheckedBehindAProxy(t *testing.T) {
	p := startProxy(t, "proxy.test")
	for _, address := range []string{
		"http://internal.test/", "https://internal.test/", "http://INTERNAL.test./", "http://ｉnternal.test/", "http://mixed.test/",
		"http://LOCALHOST./", "http://app.localhost/", "http://127.0.0.1:" + p.port, "http://proxy.test:" + p.port,
	} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			if _, err := p.call(t, method, address, nil); !errors.As(err, new(*RefusedError)) {
				t.Errorf("%s %s: got %v, want a refusal", method, address, err)
			}
		}
	}
	for _, host := range []string{"internal.test", "127.0.0.3:80", "[::1]"} {
		if _, err := p.call(t, http.MethodGet, "http://api.test/", http.Header{"Host": {host}}); !errors.As(err, new(*RefusedError)) {
			t.Errorf("with the Host header %s: got %v, want a refusal", host, err)
		}
	}
	if n := p.requests.Load(); n != 0 {
		t.Errorf("the proxy received %d requests, want 0", n)
	}
	if _, err := p.call(t, http.MethodGet, "http://api.test/redirect", nil); !errors.As(err, new(*RefusedError)) || p.requests.Load() != 1 {
		t.Errorf("redirect: got %v after %d requests, want a refusal after 1", err, p.requests.Load())
	}
}

func TestLiteralAddressesAreCheckedInEveryNotation(t *testing.T) {
	p := Policy{Allowed: []netip.Prefix{netip.MustParsePrefix("127.0.0.2/32")}, resolver: testResolver(t)}
	for _, host := range []string{
		"127.0.0.3", "::1", "::ffff:127.0.0.3", "１２７.０.０.３", "127.0.0.3.", "127.3", "2130706435", "0x7f000003", "0177.0.0.3", "127.0.0.%33", "api.test@127.0.0.3", "",
	} {
		if p.checkHost(t.Context(), host) == nil {
			t.Errorf("%q was accepted", host)
		}
	}
	for _, host := range []string{"127.0.0.2", "api.test", "3.api.test", "my_service"} {
		if err := p.checkHost(t.Context(), host); err != nil {
			t.Errorf("%q: %v", host, err)
		}
	}
}
