package load

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

// createAccounts prepares the credentials of the load generator, and returns those of the worker. The worker
// is restricted by a pattern, so that the results include the check of each report's queue.
func (b *Bench) createAccounts(ctx context.Context) (worker *fleet.Account, err error) {
	if b.admin, err = b.Fleet.NewAccount(ctx, "bench", "admin"); err != nil {
		return nil, err
	}
	if b.admin.Token != "" {
		authority, err := os.ReadFile(b.Fleet.CAFile())
		if err != nil {
			return nil, err
		}
		b.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13}
		b.tls.RootCAs.AppendCertsFromPEM(authority)
	}
	return b.Fleet.NewAccount(ctx, "bench-worker", "worker", "bench_*")
}

// newCaller returns a REST client of one node, which connects at its first call.
func (b *Bench) newCaller(address string) *caller {
	c := &caller{address: address, tls: b.tls}
	if b.admin.Token != "" {
		c.header = "X-Authorization: " + b.admin.Token + "\r\n"
	}
	return c
}
