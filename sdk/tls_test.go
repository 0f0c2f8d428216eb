package pawl

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/keyring/ca"
)

func newAuthority(t *testing.T, now time.Time) (a *ca.Authority, caFile string) {
	a, err := ca.New(now)
	if err != nil {
		t.Fatal(err)
	}
	return a, writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), string(ca.Bundle{a}.Certificates()))
}

func issue(t *testing.T, a *ca.Authority, name string, now time.Time) *tls.Certificate {
	certificate, err := a.Issue([]string{name}, now)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

// serveStatus starts a server that answers status calls, with TLS unless config is nil.
func serveStatus(t *testing.T, config *tls.Config) *httptest.Server {
	_, handler := apistub.NewClusterServiceHandler(clusterHandler{&fakeNode{cluster: "c1"}})
	s := httptest.NewUnstartedServer(handler)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	if config != nil {
		config.NextProtos = []string{"h2", "http/1.1"}
		s.Listener = tls.NewListener(s.Listener, config)
	}
	s.Start()
	t.Cleanup(s.Close)
	return s
}

func TestTLSErrorsFailDialAndNameTheSetting(t *testing.T) {
	now, lastYear := time.Now(), time.Now().AddDate(-1, 0, 0)
	a, caFile := newAuthority(t, lastYear)
	_, otherCAFile := newAuthority(t, now)
	serving := func(c *tls.Certificate) *tls.Config { return &tls.Config{Certificates: []tls.Certificate{*c}} }
	valid := issue(t, a, "127.0.0.1", now)
	mutual := serving(valid)
	mutual.ClientAuth, mutual.ClientCAs = tls.VerifyClientCertIfGiven, x509.NewCertPool()
	key, _ := x509.MarshalPKCS8PrivateKey(valid.PrivateKey)
	pair := writeFile(t, caFile+".client", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: valid.Leaf.Raw}))+
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	t.Setenv("PAWL_CA_FILE", caFile)
	for want, c := range map[string]struct {
		server *tls.Config
		opts   []Option
	}{
		"set PAWL_CA_FILE":        {serving(valid), []Option{WithCAFile(otherCAFile)}},
		"not valid for 127.0.0.1": {serving(issue(t, a, "127.0.0.2", now)), nil},
		"has expired":             {serving(issue(t, a, "127.0.0.1", lastYear)), nil},
		"does not use TLS":        {nil, nil},
		"PAWL_CLIENT_CERT_FILE":   {mutual, []Option{WithClientCertificate(pair, pair)}},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		_, err := Dial(ctx, append(c.opts, WithAddresses(serveStatus(t, c.server).Listener.Addr().String()))...)
		if !errors.Is(err, ErrTLS) || !strings.Contains(err.Error(), want) || ctx.Err() != nil {
			t.Errorf("got %v, want ErrTLS with %q and no wait", err, want)
		}
		cancel()
	}
}

func TestClientRecoversWhenItsCAFileIsUpdated(t *testing.T) {
	old, caFile := newAuthority(t, time.Now())
	next, _ := newAuthority(t, time.Now())
	var current atomic.Pointer[tls.Certificate]
	current.Store(issue(t, old, "127.0.0.1", time.Now()))
	s := serveStatus(t, &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return current.Load(), nil }})
	c, err := Dial(t.Context(), WithAddresses(s.Listener.Addr().String()), WithCAFile(caFile), WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	current.Store(issue(t, next, "127.0.0.1", time.Now()))
	c.Close()
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := c.locate(short); !errors.Is(err, ErrUnavailable) {
		t.Errorf("with the old CA: got %v, want retries until the deadline", err)
	}
	writeFile(t, caFile, string(ca.Bundle{old, next}.Certificates()))
	long, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := c.locate(long); err != nil {
		t.Errorf("with the new CA: %v", err)
	}
}

func TestTokenDoesNotFollowARedirect(t *testing.T) {
	var reached atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Store(true) }))
	defer other.Close()
	redirect := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer redirect.Close()
	opts := []Option{WithAddresses(redirect.URL), WithToken("pawl_1"), WithDialer(new(net.Dialer).DialContext)}
	c, err := newClient(opts)
	rest, restErr := NewHTTPClient(opts...)
	if err != nil || restErr != nil {
		t.Fatal(err, restErr)
	}
	for _, client := range []*http.Client{c.credentials.get().transports.http1, rest} {
		res, err := client.Get(redirect.URL)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
	}
	if reached.Load() {
		t.Error("a client with a token followed a redirect")
	}
}
