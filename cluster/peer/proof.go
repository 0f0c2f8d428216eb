package peer

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/internal/keyring"
)

// A node proves each key of its ring with an HMAC of the connection's TLS exporter value and of its own side
// of the connection. The exporter value makes a proof useless on any other connection, and the side keeps a
// peer from sending a proof back. One key in common is enough.
const (
	proofPurpose  = "peer proof"
	exporterLabel = "EXPORTER-pawl-peer-proof"
	proofBytes    = sha256.Size
	maxProofBytes = keyring.MaxKeys * proofBytes
)

// KeyRequired reports whether every peer must prove the cluster key.
func (n *Net) KeyRequired() bool { return n.keyRequired.Load() }

// SetKeyRequired changes Config.KeyRequired. Requiring the key closes all connections without a proof.
func (n *Net) SetKeyRequired(required bool) {
	n.keyRequired.Store(required)
	n.dropUnproven()
}

// ProvenKeys returns the keys of this node's ring that a peer has proven on its current link.
func (n *Net) ProvenKeys(id types.NodeID) []keyring.ID {
	if l := n.liveLink(id); l != nil {
		return l.conn.provenKeys()
	}
	return nil
}

// newConn wraps a connection whose TLS handshake is complete.
func (n *Net) newConn(t *tls.Conn, raw net.Conn, addr string, dialed bool) (*conn, error) {
	state := t.ConnectionState()
	exporter, err := state.ExportKeyingMaterial(exporterLabel, nil, proofBytes)
	if err != nil {
		return nil, fmt.Errorf("export keying material: %w", err)
	}
	return &conn{Conn: t, raw: raw, net: n, class: Class(state.NegotiatedProtocol), addr: addr, dialed: dialed, exporter: exporter}, nil
}

// acceptHello reads the Hello of a peer that has dialled this node. If either side requires the key and the
// proof fails, the peer learns only this node's id.
func (n *Net) acceptHello(c *conn) error {
	first, err := c.receiveHello()
	if err != nil {
		return err
	}
	if (first.ProofOnly || n.KeyRequired()) && len(c.provenKeys()) == 0 {
		mismatch := n.keyMismatch(c, len(first.Proofs) > 0)
		_ = c.sendProofOnly(RefusedClusterKey) // the connection is closed in any case
		return mismatch
	}
	if !first.ProofOnly {
		return nil
	}
	if err := c.sendProofOnly(0); err != nil {
		return err
	}
	_, err = c.receiveHello()
	return err
}

// exchangeHellos sends this node's Hello on a connection that it has dialled, and returns the response. A node
// that requires the key first exchanges only the proofs, because its Hello describes the cluster.
func (n *Net) exchangeHellos(c *conn, to types.NodeID) (reply, error) {
	if n.KeyRequired() {
		if err := c.sendProofOnly(0); err != nil {
			return reply{}, err
		}
		r, err := c.receiveHello()
		if err != nil {
			return reply{}, err
		}
		if r.Refused == RefusedClusterKey || len(c.provenKeys()) == 0 {
			return reply{}, n.keyMismatch(c, len(r.Proofs) > 0)
		}
	}
	if err := c.sendHello(reply{Hello: n.hello(to)}); err != nil {
		return reply{}, err
	}
	r, err := c.receiveHello()
	if err != nil {
		return reply{}, err
	}
	if r.Refused == RefusedClusterKey {
		return reply{}, n.keyMismatch(c, true)
	}
	n.mismatches.resolve(c.addr)
	return r, nil
}

// sendProofOnly sends the proofs without a description of the cluster. An older binary treats it as a probe.
func (c *conn) sendProofOnly(no Refusal) error {
	return c.sendHello(reply{Hello: Hello{Protocol: protocol, From: c.net.self}, Refused: no, ProofOnly: true})
}

func (c *conn) sendHello(r reply) error {
	r.Proofs = c.ownProofs()
	return writeHello(c.Conn, r)
}

func (c *conn) receiveHello() (reply, error) {
	r, err := readHello(c.Conn)
	if err != nil {
		return reply{}, err
	}
	c.hello = r.Hello
	return r, c.storeProofs(r.Proofs)
}

// storeProofs replaces the peer's proofs. They are verified on each use, because this node may load a key
// after the peer has proven it.
func (c *conn) storeProofs(proofs []byte) error {
	if len(proofs) > maxProofBytes || len(proofs)%proofBytes != 0 {
		return fmt.Errorf("%w: key proofs of %d bytes", errFrame, len(proofs))
	}
	c.proofs.Store(&proofs)
	return nil
}

// ownProofs returns the concatenated proofs of this node's keys, or nil if it has none.
func (c *conn) ownProofs() (proofs []byte) {
	for _, k := range c.net.keys() {
		proofs = append(proofs, proof(k, c.exporter, c.dialed)...)
	}
	return proofs
}

// provenKeys returns the keys of this node's current ring that the peer has proven on this connection.
func (c *conn) provenKeys() (ids []keyring.ID) {
	proofs := c.proofs.Load()
	if proofs == nil {
		return nil
	}
	for _, k := range c.net.keys() {
		want := proof(k, c.exporter, !c.dialed)
		for got := range slices.Chunk(*proofs, proofBytes) {
			if hmac.Equal(got, want) {
				ids = append(ids, k.ID())
				break
			}
		}
	}
	return ids
}

func proof(k keyring.Key, exporter []byte, byDialer bool) []byte {
	side := "listener "
	if byDialer {
		side = "dialer "
	}
	return k.Sign(proofPurpose, append([]byte(side), exporter...))
}

func (n *Net) keys() []keyring.Key {
	if ring := n.cfg.Keys.Ring(); ring != nil {
		return ring.Keys()
	}
	return nil
}

// lacksProof reports whether a connection must be closed because the key is required. Raft connections
// cannot carry new proofs, so the link with the same process counts for them.
func (n *Net) lacksProof(c *conn) bool {
	if !n.KeyRequired() || len(c.provenKeys()) > 0 {
		return false
	}
	l := n.liveLink(c.hello.From)
	return l == nil || l.conn.key != c.key || l.hello.Nonce != c.hello.Nonce || len(l.conn.provenKeys()) == 0
}

func (n *Net) dropUnproven() {
	if n.KeyRequired() {
		n.drop(n.lacksProof)
	}
}

// watchKeys proves each new ring on the open links, so that a rotation interrupts no connection. It closes
// the connections of peers that have proven only retired keys.
func (n *Net) watchKeys() {
	for {
		_, replaced := n.cfg.Keys.Watch()
		for _, p := range *n.peers.Load() {
			if l := p.live(); l != nil {
				l.sendProofs()
			}
		}
		n.dropUnproven()
		select {
		case <-replaced:
		case <-n.base.Done():
			return
		}
	}
}

// sendProofs queues the proofs of the current ring, if this node has one.
func (l *link) sendProofs() {
	l.mu.Lock()
	// The ring is read under the lock, so that the last frame proves the newest ring.
	if proofs := l.conn.ownProofs(); l.err == nil && proofs != nil {
		l.queueLocked(kindProofs, 0, 0, proofs)
		l.loose += headSize + len(proofs)
	}
	l.mu.Unlock()
	l.signal()
}

// receiveProofs handles the proofs of a peer whose ring has changed.
func (l *link) receiveProofs(proofs []byte) error {
	if err := l.conn.storeProofs(proofs); err != nil {
		return err
	}
	l.net.dropUnproven()
	return nil
}
