package fleet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/internal/keyring/keydir"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// rotationPoll is the time between two checks of a node during a rotation.
	rotationPoll = 100 * time.Millisecond
	// clientReload is the time within which a client of the Go SDK reads a changed CA file.
	clientReload = 1500 * time.Millisecond
)

// AddKeys adds a cluster key and a CA to a secure fleet, and waits until every node and Go client has them.
func (f *Fleet) AddKeys(ctx context.Context) error {
	err := f.rotate(ctx, func(c *keydir.Contents, kind keydir.Kind) error {
		_, err := c.Add(kind)
		return err
	})
	return errors.Join(err, pause(ctx, clientReload))
}

// PromoteKeys makes the added cluster key and CA the primary ones, and waits until every node uses them.
func (f *Fleet) PromoteKeys(ctx context.Context) error {
	return f.rotate(ctx, func(c *keydir.Contents, kind keydir.Kind) error {
		ids := c.IDs(kind)
		_, err := c.Promote(kind, ids[len(ids)-1])
		return err
	})
}

// RetireKeys deletes the previous CA and cluster key, and waits until no node has them. A fleet with a
// continuous backup keeps the cluster key, because a restore needs it.
func (f *Fleet) RetireKeys(ctx context.Context) error {
	for !slices.ContainsFunc(f.Nodes, func(p *Node) bool { return p.usesOneKey(ctx) }) {
		if err := pause(ctx, rotationPoll); err != nil {
			return fmt.Errorf("the previous cluster key is still in use: %w", err)
		}
	}
	return f.rotate(ctx, func(c *keydir.Contents, kind keydir.Kind) error {
		if kind == keydir.ClusterKey && slices.Contains(f.Nodes[0].Args, "--backup") {
			return nil
		}
		_, err := c.Retire(kind, "")
		return err
	})
}

// rotate applies one step of a rotation to both kinds of keys. It waits for a node that is down.
func (f *Fleet) rotate(ctx context.Context, step func(*keydir.Contents, keydir.Kind) error) error {
	contents, err := keydir.Edit(f.Keys, func(c *keydir.Contents) error {
		if f.keepCA {
			return step(c, keydir.ClusterKey)
		}
		return errors.Join(step(c, keydir.ClusterKey), step(c, keydir.CA))
	})
	if err != nil {
		return fmt.Errorf("rotate the keys: %w", err)
	}
	for _, p := range f.Nodes {
		for !p.hasKeys(ctx, contents.IDs(keydir.ClusterKey)) || !p.signsWith(ctx, contents.Authorities[:1].Certificates()) {
			if err := pause(ctx, rotationPoll); err != nil {
				return fmt.Errorf("%s has not loaded the rotated keys: %w", p.Name, err)
			}
		}
	}
	return nil
}

func (p *Node) hasKeys(ctx context.Context, ids []string) bool {
	st, err := p.status(ctx)
	return err == nil && slices.ContainsFunc(st.Members, func(m *apiv1.Member) bool { return m.Self && slices.Equal(m.KeyIds, ids) })
}

// usesOneKey reports whether the node's status says that the cluster needs only one of its keys.
func (p *Node) usesOneKey(ctx context.Context) bool {
	st, err := p.status(ctx)
	return err == nil && len(slices.DeleteFunc(st.ClusterKeys, func(k *apiv1.ClusterKey) bool { return len(k.InUse) == 0 })) == 1
}

// signsWith reports whether the node's certificate comes from a CA, which is given in PEM.
func (p *Node) signsWith(ctx context.Context, authority []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}}).DialContext(ctx, "tcp", p.Client)
	if err == nil {
		_ = conn.Close() // nothing was written
	}
	return err == nil
}
