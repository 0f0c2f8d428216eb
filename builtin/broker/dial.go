package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm/def"
)

// dialer opens the connections of one link, and remembers why there is none, or none
// that can be used: the libraries go on trying, and say only that time ran out.
type dialer struct {
	policy web.Policy
	net    *net.Dialer
	tls    *tls.Config // nil for plain connections

	mu   sync.Mutex
	last error // why the other side cannot be used, if that is known
	well bool  // it has answered since
}

func newDialer(p web.Policy, secured *tls.Config) *dialer {
	return &dialer{policy: p, net: web.Dialer(p), tls: secured}
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := d.net.DialContext(ctx, network, address)
	if err == nil {
		c = d.policy.Guard(c)
	}
	if err == nil && d.tls != nil {
		c, err = d.secure(ctx, c, address)
	}
	if err != nil {
		d.note(ctx, fmt.Errorf("not reachable: %w", err))
	}
	return c, err
}

// note keeps why the other side cannot be used; nil says that it has answered. What comes
// of a time that is over tells less than what was known before.
func (d *dialer) note(ctx context.Context, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.well = err == nil
	if err == nil || !expired(ctx) || d.last == nil {
		d.last = err
	}
}

// expired reports whether ctx has ended or passed its deadline. Package net reads the deadline itself, so a dial can
// time out before ctx.Err is set.
func expired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}

// answers says whether the other side has answered and nothing was wrong since.
func (d *dialer) answers() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.well
}

// hopeless says whether trying again is of no use: one side does not accept who the other
// is, or does not speak TLS.
func hopeless(err error) bool {
	var unproven *tls.CertificateVerificationError
	var plain tls.RecordHeaderError
	var told *net.OpError
	return errors.As(err, &unproven) || errors.As(err, &plain) || errors.As(err, &told) && told.Op == "remote error"
}

func (d *dialer) secure(ctx context.Context, plain net.Conn, address string) (net.Conn, error) {
	config := d.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address) // an address that was dialled has two parts
	c := tls.Client(plain, config)
	ctx, cancel := context.WithTimeout(ctx, d.net.Timeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", address, err), plain.Close())
	}
	return c, nil
}

// Dial is dial for a library that has no context.
func (d *dialer) Dial(network, address string) (net.Conn, error) {
	return d.dial(context.Background(), network, address)
}

// because gives instead of an error why the other side cannot be used, if that is known.
func (d *dialer) because(err error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.last != nil:
		return d.last
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("timed out waiting for a response")
	}
	return err
}

// secured reads what a configuration says of TLS.
func secured(c def.Configuration) (*tls.Config, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12}
	if pem := c.Text("caCertificate"); pem != "" {
		out.RootCAs = x509.NewCertPool()
		if !out.RootCAs.AppendCertsFromPEM([]byte(pem)) {
			return nil, errors.New("caCertificate contains no PEM certificate")
		}
	}
	if pem := c.Text("clientCertificate"); pem != "" {
		pair, err := tls.X509KeyPair([]byte(pem), []byte(c.Text("clientKey")))
		if err != nil {
			return nil, fmt.Errorf("clientCertificate and clientKey: %w", err)
		}
		out.Certificates = []tls.Certificate{pair}
	}
	return out, nil
}
