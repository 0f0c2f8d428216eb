package gossip

import "github.com/pawlhq/pawl/internal/keyring"

const (
	// packetPurpose selects the subkey of the cluster key that encrypts packets.
	packetPurpose = "gossip"
	// packetOverhead is the size of the key id, the nonce and the tag of an encrypted packet.
	packetOverhead = 4 + 12 + 16
)

// packetCipher encrypts whole packets with the cluster key, including the label that memberlist's own
// encryption leaves in plain text. Streams need no cipher, because they use the TLS connections of peers.
type packetCipher struct {
	keys     *keyring.Source // nil without a cluster key
	required func() bool     // not nil if keys is not nil
}

// encrypt returns the packet to send. It stays in plain text until the key is required, because some nodes may
// not have the key before that.
func (c packetCipher) encrypt(packet []byte) []byte {
	if ring := c.keys.Ring(); ring != nil && c.required() {
		return ring.Encrypt(packetPurpose, packet, nil)
	}
	return packet
}

// decrypt returns the contents of a received packet, or nothing if the packet must be dropped. A node decrypts
// packets before it requires the key, because its peers may require the key first.
func (c packetCipher) decrypt(packet []byte) []byte {
	ring := c.keys.Ring()
	if ring == nil {
		return packet
	}
	if plaintext, err := ring.Decrypt(packetPurpose, packet, nil); err == nil {
		return plaintext
	}
	if c.required() {
		return nil
	}
	return packet
}
