package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport"
	"github.com/pawlhq/pawl/transport/tlsport"
)

// HasClusterKey reports whether any setting provides a cluster key.
func (c *Config) HasClusterKey() bool {
	return c.KeyDirectory != "" || c.ClusterKey != "" || c.ClusterKeyCommand != ""
}

func (c *Config) hasTLS() bool { return c.KeyDirectory != "" || c.TLSCertFile != "" }

// checkListeners refuses incomplete TLS settings, and non-loopback addresses without protection.
func (c *Config) checkListeners() error {
	switch {
	case c.TLSMinVersion != "" && !slices.Contains(choices["tls_min_version"], c.TLSMinVersion):
		return c.bad("tls_min_version", fmt.Sprintf("%q is not %s", c.TLSMinVersion, Values("tls_min_version")))
	case c.TLSCertFile != "" && c.TLSKeyFile == "":
		return c.bad("tls_cert_file", "needs tls_key_file")
	case c.TLSKeyFile != "" && c.TLSCertFile == "":
		return c.bad("tls_key_file", "needs tls_cert_file")
	case c.TLSClientCAFile != "" && !c.hasTLS():
		return c.bad("tls_client_ca_file", "needs TLS; set keys, or tls_cert_file and tls_key_file")
	}
	for _, l := range []struct {
		setting, address, risk string
		protected              bool
	}{
		{"listen", c.Listen, "traffic is not encrypted", c.hasTLS()},
		{"peer_listen", c.PeerListen, "peers need no cluster key", c.HasClusterKey()},
	} {
		host, _, err := net.SplitHostPort(l.address)
		if err != nil {
			return c.bad(l.setting, fmt.Sprintf("%q is not HOST:PORT", l.address))
		}
		if !l.protected && !c.WithoutTLS && host != "localhost" && !net.ParseIP(host).IsLoopback() {
			return c.bad(l.setting, fmt.Sprintf(`%q is not a loopback address, and %s; run "pawl init DIR" and pass --keys DIR, `+
				"or set listen_without_tls to allow it", l.address, l.risk))
		}
	}
	return nil
}

// clientTLS is the TLS setup of the client port. The zero value belongs to a node without TLS.
type clientTLS struct {
	transport.TLS
	certificates *tlsport.Certificates
}

// loadTLS reads the certificates of the client port.
func (c *Config) loadTLS(keys *keyring.Source, log *slog.Logger) (clientTLS, error) {
	if !c.hasTLS() {
		return clientTLS{}, nil
	}
	listen, hosts := c.Listen, append(strings.Split(c.AllowHosts, ","), c.Advertise)
	certificates, err := tlsport.Load(tlsport.Options{
		KeyDirectory: c.KeyDirectory, Keys: keys, Names: func() []string { return tlsport.Names(listen, hosts...) },
		CertFile: c.TLSCertFile, KeyFile: c.TLSKeyFile, ClientCAFile: c.TLSClientCAFile, Log: log,
		RequireTLS13: c.TLSMinVersion == "1.3",
	})
	if invalid := (*tlsport.SettingError)(nil); errors.As(err, &invalid) {
		err = c.bad(invalid.Setting, invalid.Err.Error())
	}
	if err != nil {
		return clientTLS{}, err
	}
	return clientTLS{transport.TLS{Config: certificates.Config(), AllowPlainText: c.WithoutTLS}, certificates}, nil
}

// checks returns the readiness check that warns about expiring certificates and unreadable files.
func (t clientTLS) checks() []transport.Check {
	if t.certificates == nil {
		return nil
	}
	return []transport.Check{{Name: "tls", Run: func(context.Context) error { return t.certificates.Check() }, Warns: true}}
}

// neededKeys implements cluster.Config.NeededKeys.
func (t clientTLS) neededKeys() []keyring.ID {
	if t.certificates == nil {
		return nil
	}
	return t.certificates.NeededKeys()
}

func (t clientTLS) metrics() []meter.Sample {
	if t.certificates == nil {
		return nil
	}
	certificate, authority := t.certificates.Expiry()
	samples := []meter.Sample{
		meter.CertificateExpiry.Is(float64(certificate.Unix()), "server"),
		meter.CertificateLifetime.Is(t.certificates.Lifetime().Seconds(), "server"),
	}
	if !authority.IsZero() {
		samples = append(samples, meter.CertificateExpiry.Is(float64(authority.Unix()), "ca"))
	}
	return samples
}
