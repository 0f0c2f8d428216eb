package keyring

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
)

// ErrDamaged is returned for an envelope that is truncated, modified, or made for another purpose or context.
var ErrDamaged = errors.New("the encrypted data is damaged")

// MissingKeyError is returned for data that was encrypted with a key that the Ring does not have. It is
// a configuration error, and must never be treated as corruption.
type MissingKeyError struct{ ID ID }

func (e *MissingKeyError) Error() string {
	return fmt.Sprintf("the data is encrypted with cluster key %s, which is not among the configured keys", e.ID)
}

// ExitCode returns the exit code for an invalid configuration.
func (e *MissingKeyError) ExitCode() int { return 64 }

// Encrypt returns an envelope: the id of the primary key, followed by the plaintext in AES-256-GCM with a
// random nonce. The context is authenticated but not stored. Encrypt is meant for small, infrequent values
// such as data keys and cookies.
func (r *Ring) Encrypt(purpose string, plaintext, context []byte) []byte {
	k := r.Primary()
	return k.aead(purpose).Seal(k.id[:], nil, plaintext, context)
}

// Decrypt returns the plaintext of an envelope. Its error is a *MissingKeyError or ErrDamaged.
func (r *Ring) Decrypt(purpose string, envelope, context []byte) ([]byte, error) {
	id, ok := KeyOf(envelope)
	if !ok {
		return nil, ErrDamaged
	}
	k, ok := r.Find(id)
	if !ok {
		return nil, &MissingKeyError{ID: id}
	}
	plaintext, err := k.aead(purpose).Open(nil, nil, envelope[len(id):], context)
	if err != nil {
		return nil, ErrDamaged
	}
	return plaintext, nil
}

// KeyOf returns the id of the key that encrypted an envelope.
func KeyOf(envelope []byte) (ID, bool) {
	if len(envelope) < len(ID{}) {
		return ID{}, false
	}
	return ID(envelope), true
}

func (k Key) aead(purpose string) cipher.AEAD {
	block, err := aes.NewCipher(k.Derive(purpose))
	if err != nil {
		panic("keyring: create a cipher: " + err.Error())
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic("keyring: create a cipher: " + err.Error())
	}
	return aead
}
