package server

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
	"github.com/pawlhq/pawl/internal/ports"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// remoteListener makes its loopback clients look like clients on another machine.
type remoteListener struct{ net.Listener }

type remoteConn struct{ net.Conn }

func (l remoteListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return remoteConn{conn}, err
}

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1} }

// secureConfig returns the configuration of a node with new keys, and the options of its root client.
func secureConfig(t *testing.T) (Config, []pawl.Option) {
	cfg := Defaults()
	cfg.Listen, cfg.PeerListen, cfg.Expect, cfg.Gossip, cfg.Profile = "127.0.0.1:0", "127.0.0.1:0", 1, false, "lan"
	cfg.KeyDirectory = t.TempDir()
	contents, err := keydir.Create(cfg.KeyDirectory, nil)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, []pawl.Option{pawl.WithCAFile(filepath.Join(cfg.KeyDirectory, keyring.CAFile)), pawl.WithToken(contents.Ring.RootToken(time.Now()))}
}

func fetch(t *testing.T, base, path string, opts ...pawl.Option) (status int, body string) {
	t.Helper()
	client, err := pawl.NewHTTPClient(append(opts, pawl.WithAddresses(base))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseIdleConnections()
	res, err := client.Get(base + path)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(text)
}

func TestPlainTextIsLimitedToLoopbackAndProbes(t *testing.T) {
	for _, c := range []struct {
		name                        string
		remote, withoutTLS, refused bool
	}{{"loopback", false, false, false}, {"remote", true, false, true}, {"remote with listen_without_tls", true, true, false}} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testLimit)
			defer cancel()
			cfg, root := secureConfig(t)
			cfg.WithoutTLS = c.withoutTLS
			ln, err := net.Listen("tcp", cfg.Listen)
			if err != nil {
				t.Fatal(err)
			}
			if c.remote {
				ln = remoteListener{ln}
			}
			n, err := Open(ctx, cfg, Options{Log: slog.New(slog.DiscardHandler), Quick: true, Listener: ln})
			if err != nil {
				t.Fatal(err)
			}
			ended := make(chan error)
			go func() { ended <- n.Run(ctx) }()
			defer func() { cancel(); <-ended }()
			if err := await(ctx, func() bool { return Ready(ctx, n.Addr()) }); err != nil {
				t.Fatalf("/readyz in plain text: %v", err)
			}
			for _, path := range []string{"/api/metadata/workflow", "/readyz?verbose", "/metrics"} {
				status, body := fetch(t, "http://"+n.Addr(), path, root...)
				if refused := status == http.StatusBadRequest && strings.Contains(body, "https://"); refused != c.refused || !refused && status != http.StatusOK {
					t.Errorf("%s in plain text: got %d %s, want refused = %v", path, status, body, c.refused)
				}
			}
			if _, body := fetch(t, "https://"+n.Addr(), "/metrics", root...); strings.Count(body, "\npawl_tls_expiry_timestamp_seconds{") != 2 {
				t.Errorf("got %s, want the expiry of the certificate and of the CA", body)
			} else if !strings.Contains(body, `pawl_tls_lifetime_seconds{certificate="server"} 2`) {
				t.Errorf("got %s, want a certificate lifetime of about 2.6 million seconds", body)
			}
			for scheme, refused := range map[string]bool{"https://": false, "http://": c.refused} {
				client, err := pawl.Dial(ctx, append(root, pawl.WithAddresses(scheme+n.Addr()))...)
				if err == nil {
					client.Close()
				}
				if (err != nil) != refused || errors.Is(err, pawl.ErrTLS) != refused {
					t.Errorf("dial %s: got %v, want refused = %v", scheme, err, refused)
				}
			}
		})
	}
}

// selfSignedPair returns a file with a certificate that expires in an hour, and its key.
func selfSignedPair(t *testing.T) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"mailer.example"}, IPAddresses: []net.IP{{127, 0, 0, 1}}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err != nil || keyErr != nil {
		t.Fatal(err, keyErr)
	}
	return file(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))+
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

func TestOperatorCertificateAndClientCertificateIdentifyBothSides(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	pair := selfSignedPair(t) // It is the certificate and the CA of both sides.
	cfg, root := secureConfig(t)
	cfg.TLSCertFile, cfg.TLSKeyFile, cfg.TLSClientCAFile = pair, pair, pair
	r := startNode(t, ctx, nil, func(c *Config) { *c = cfg })
	defer func() { r.stop(); <-r.ended }()
	c, err := pawl.Dial(ctx, pawl.WithAddresses(r.node.Addr()), pawl.WithCAFile(pair), pawl.WithClientCertificate(pair, pair))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if me, err := c.Access().WhoAmI(ctx, &apiv1.WhoAmIRequest{}); err != nil || me.Subject != "cert:mailer.example" {
		t.Errorf("got %v, %v; want the subject of the certificate", me, err)
	}
	if _, body := fetch(t, "https://"+r.node.Addr(), "/readyz?verbose", append(root, pawl.WithCAFile(pair))...); !strings.Contains(body, "[!] tls: the certificate in") {
		t.Errorf("got %s, want a warning about the expiry", body)
	}
}

func TestMinimumTLSVersionSetting(t *testing.T) {
	cfg, pair := Defaults(), selfSignedPair(t)
	cfg.TLSCertFile, cfg.TLSKeyFile = pair, pair
	for setting, want := range map[string]uint16{cfg.TLSMinVersion: tls.VersionTLS12, "1.3": tls.VersionTLS13} {
		cfg.TLSMinVersion = setting
		if got, err := cfg.loadTLS(nil, slog.New(slog.DiscardHandler)); err != nil || got.Config.MinVersion != want {
			t.Errorf("%s: got %+v, %v, want the minimum version %x", setting, got.Config, err, want)
		}
	}
}

func TestStartingNodeSpeaksTLS(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	addresses, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	cfg, root := secureConfig(t)
	cfg.Listen, cfg.PeerListen, cfg.Join, cfg.Expect = addresses[0], addresses[1], addresses[1], 3
	ended := make(chan error)
	go func() {
		_, err := Open(ctx, cfg, Options{Log: slog.New(slog.DiscardHandler), Quick: true})
		ended <- err
	}()
	defer func() { cancel(); <-ended }()
	var body string
	if err := await(ctx, func() bool {
		_, body = fetch(t, "https://"+cfg.Listen, "/api/metadata/workflow", root...)
		return !strings.Contains(body, "refused")
	}); err != nil || !strings.Contains(body, "the node is starting") {
		t.Errorf("got %q, %v; want the response of a starting node", body, err)
	}
}

func TestListenAddressesAndTLSSettings(t *testing.T) {
	for yaml, want := range map[string]string{
		"listen: 0.0.0.0:80\npeer_listen: ':81'\nkeys: k":       "",
		"listen: 0.0.0.0:80\ntls_cert_file: c\ntls_key_file: k": "",
		"peer_listen: ':81'\ncluster_key: k":                    "",
		"listen: 0.0.0.0:80":                                    "pawl init",
		"listen: 0.0.0.0:80\ncluster_key: k":                    "not encrypted",
		"peer_listen: ':81'\ntls_cert_file: c\ntls_key_file: k": "pawl init",
		"tls_cert_file: c":                                      "needs tls_key_file",
		"tls_key_file: k":                                       "needs tls_cert_file",
		"tls_client_ca_file: c":                                 "needs TLS",
		"tls_min_version: 1.3":                                  "",
		"tls_min_version: 1.1":                                  "is not 1.2 or 1.3",
		"join_token: pawl_1_2":                                  "is a client token",
	} {
		cfg := Defaults()
		err := errors.Join(cfg.File(file(t, "expect: 1\n"+yaml)), cfg.Check())
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", yaml, err, want)
		}
	}
	cfg, _ := secureConfig(t)
	cfg.TLSCertFile, cfg.TLSKeyFile = filepath.Join(cfg.KeyDirectory, "missing"), "k"
	var bad *ConfigError
	if _, err := Open(t.Context(), cfg, Options{}); !errors.As(err, &bad) || bad.Setting != "tls_cert_file" {
		t.Errorf("got %v, want a ConfigError for tls_cert_file", err)
	}
}

func TestServerIgnoresClientTokensInTheEnvironment(t *testing.T) {
	for _, c := range []struct {
		yaml string
		env  map[string]string
		want string
	}{
		{"", map[string]string{"PAWL_TOKEN": "pawl_1_2"}, ""},
		{"token: FILE", map[string]string{"PAWL_TOKEN": "a.b.c"}, "FILE"},
		{"join_token: FILE", map[string]string{"PAWL_TOKEN": "OLD"}, "OLD"},
		{"token: FILE", map[string]string{"PAWL_TOKEN": "OLD", "PAWL_JOIN_TOKEN": "NEW"}, "NEW"},
	} {
		cfg := Defaults()
		err := errors.Join(cfg.File(file(t, "expect: 1\n"+c.yaml)), cfg.Environment(lookup(c.env)), cfg.Check())
		if err != nil || cfg.joinToken() != c.want {
			t.Errorf("%q, %v: got %q, %v; want %q", c.yaml, c.env, cfg.joinToken(), err, c.want)
		}
	}
}
