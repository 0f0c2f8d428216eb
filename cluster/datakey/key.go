package datakey

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
)

// An envelope is the id of its data key, a random nonce, the ciphertext and the tag of AES-256-GCM.
const (
	idBytes     = 4
	nonceBytes  = 12
	tagBytes    = 16
	secretBytes = 32

	// Overhead is the number of bytes by which an envelope is longer than its plaintext.
	Overhead = idBytes + nonceBytes + tagBytes
)

// ErrDamaged is returned for an envelope that is truncated, modified, or read at another position.
var ErrDamaged = errors.New("the encrypted data fails authentication")

// ID identifies a data key. It is random and never 0, so an outdated key file cannot assign the id of a
// lost key to a new one.
type ID uint32

// String returns eight hexadecimal digits.
func (id ID) String() string { return fmt.Sprintf("%08x", uint32(id)) }

// IDOf returns the id of the key that encrypted an envelope, or 0 if the envelope is too short.
func IDOf(envelope []byte) ID {
	if len(envelope) < Overhead {
		return 0
	}
	return ID(binary.BigEndian.Uint32(envelope))
}

// Key is one data key. It is safe for concurrent use, and formatting it prints only its id.
type Key struct {
	id     ID
	secret [secretBytes]byte
	block  cipher.Block
	aead   cipher.AEAD
	uses   atomic.Uint64
}

func randomKey() *Key {
	var b [idBytes + secretBytes]byte
	_, _ = rand.Read(b[:]) // it never fails
	return newKey(max(ID(binary.BigEndian.Uint32(b[:])), 1), [secretBytes]byte(b[idBytes:]))
}

func newKey(id ID, secret [secretBytes]byte) *Key {
	k := &Key{id: id, secret: secret}
	var err error
	if k.block, err = aes.NewCipher(secret[:]); err == nil {
		k.aead, err = cipher.NewGCMWithRandomNonce(k.block)
	}
	if err != nil {
		panic("datakey: create a cipher: " + err.Error())
	}
	return k
}

// ID returns the id of the key.
func (k *Key) ID() ID { return k.id }

// String returns the id of the key.
func (k *Key) String() string { return k.id.String() }

// Encrypt appends an envelope to dst. The position is authenticated but not stored. The spare capacity of
// dst must overlap neither the plaintext nor the position.
func (k *Key) Encrypt(dst, plaintext, position []byte) []byte {
	k.uses.Add(1)
	return k.aead.Seal(binary.BigEndian.AppendUint32(dst, uint32(k.id)), nil, plaintext, position)
}

// Decrypt appends the plaintext of an envelope to dst, or returns ErrDamaged.
func (k *Key) Decrypt(dst, envelope, position []byte) ([]byte, error) {
	if IDOf(envelope) != k.id {
		return nil, ErrDamaged
	}
	plaintext, err := k.aead.Open(dst, nil, envelope[idBytes:], position)
	if err != nil {
		return nil, ErrDamaged
	}
	return plaintext, nil
}

// DecryptAt fills dst with the plaintext at an offset of an envelope, without reading the rest. The offset
// and the length of dst must be multiples of 16. DecryptAt authenticates nothing, so the caller must have
// checked the envelope with Decrypt.
func (k *Key) DecryptAt(dst, envelope []byte, offset int) {
	nonce, ciphertext := envelope[idBytes:][:nonceBytes], envelope[idBytes+nonceBytes+offset:]
	// GCM is counter mode, and its first block of data has the counter 2 (NIST SP 800-38D, section 7.1).
	for at := 0; at < len(dst); at += aes.BlockSize {
		block := dst[at : at+aes.BlockSize]
		copy(block, nonce)
		binary.BigEndian.PutUint32(block[nonceBytes:], uint32(2+(offset+at)/aes.BlockSize))
		k.block.Encrypt(block, block)
	}
	subtle.XORBytes(dst, dst, ciphertext[:len(dst)])
}
