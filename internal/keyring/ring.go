// Package keyring holds the cluster key and derives a separate key from it for each purpose.
//
// A Ring is an ordered, immutable list of keys. The first key is the primary key, which encrypts and
// signs. Every key decrypts and verifies, so that keys can be rotated one node at a time. A Source holds
// the current Ring of a running node. Everything in this package is safe for concurrent use.
package keyring

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// KeyBytes is the length of a key, and of each key that is derived from it.
	KeyBytes = 32
	// MaxKeys is the limit of a Ring. A peer handshake carries one proof for each key.
	MaxKeys = 16
)

// ErrEmpty is returned for a Ring without keys.
var ErrEmpty = errors.New("contains no key")

// ID identifies a key without revealing it.
type ID [4]byte

// String returns eight hexadecimal digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// Key is one cluster key. Formatting a Key prints only its ID.
type Key struct {
	id     ID
	secret *[KeyBytes]byte
}

// NewKey returns a random key.
func NewKey() Key {
	var secret [KeyBytes]byte
	_, _ = rand.Read(secret[:]) // it never fails
	return keyOf(secret)
}

func keyOf(secret [KeyBytes]byte) Key {
	// Stored secrets contain this id, so the input of the HMAC must not change.
	h := hmac.New(sha256.New, secret[:])
	h.Write([]byte("4 name"))
	return Key{id: ID(h.Sum(nil)), secret: &secret}
}

// ID returns the id of the key.
func (k Key) ID() ID { return k.id }

// String returns the id of the key, never the key itself.
func (k Key) String() string { return k.id.String() }

// Secret returns a copy of the key. New code uses Derive instead.
func (k Key) Secret() []byte { return slices.Clone(k.secret[:]) }

// Encode returns the key in the form that Parse reads.
func (k Key) Encode() string { return base64.StdEncoding.EncodeToString(k.secret[:]) }

// Derive returns the subkey for a purpose, by HKDF-SHA256. Stored data depends on the purpose, so its
// text must never change. Each call takes about a microsecond; keep the result on a hot path.
func (k Key) Derive(purpose string) []byte {
	subkey, err := hkdf.Key(sha256.New, k.secret[:], nil, "pawl "+purpose, KeyBytes)
	if err != nil {
		panic("keyring: derive a subkey: " + err.Error())
	}
	return subkey
}

// Sign returns the HMAC-SHA256 of a message under the subkey for a purpose.
func (k Key) Sign(purpose string, message []byte) []byte {
	h := hmac.New(sha256.New, k.Derive(purpose))
	h.Write(message)
	return h.Sum(nil)
}

// Ring is an immutable list of 1 to MaxKeys distinct keys.
type Ring struct{ keys []Key }

// New returns a Ring whose primary key is the first argument. A repeated key counts once.
func New(keys ...Key) (*Ring, error) {
	r := &Ring{}
	for _, k := range keys {
		known, found := r.Find(k.id)
		switch {
		case !found:
			r.keys = append(r.keys, k)
		case *known.secret != *k.secret:
			return nil, fmt.Errorf("two different keys have the id %s; replace one of them", k.id)
		}
	}
	switch {
	case len(r.keys) == 0:
		return nil, ErrEmpty
	case len(r.keys) > MaxKeys:
		return nil, fmt.Errorf("there are %d keys; at most %d are allowed", len(r.keys), MaxKeys)
	}
	return r, nil
}

// Generate returns a Ring with one random key.
func Generate() *Ring { return &Ring{keys: []Key{NewKey()}} }

// Parse reads keys in standard base64, separated by spaces, line breaks or commas. A # starts a comment.
// It returns ErrEmpty for a text without keys. Errors contain no part of a key.
func Parse(text string) (*Ring, error) {
	var keys []Key
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		for _, word := range strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(", \t\r\n", r) }) {
			secret, err := base64.StdEncoding.DecodeString(word)
			if err != nil || len(secret) != KeyBytes {
				return nil, fmt.Errorf("key %d is not %d bytes of base64; generate one with `openssl rand -base64 %d`", len(keys)+1, KeyBytes, KeyBytes)
			}
			keys = append(keys, keyOf([KeyBytes]byte(secret)))
		}
	}
	return New(keys...)
}

// Encode returns the keys in the form that Parse reads, one on each line with its id as a comment.
func (r *Ring) Encode() string {
	var b strings.Builder
	for _, k := range r.keys {
		fmt.Fprintf(&b, "%s # %s\n", k.Encode(), k.id)
	}
	return b.String()
}

// Primary returns the key that encrypts and signs.
func (r *Ring) Primary() Key { return r.keys[0] }

// Keys returns a copy of the keys, starting with the primary key.
func (r *Ring) Keys() []Key { return slices.Clone(r.keys) }

// IDs returns the ids of the keys, starting with the primary key.
func (r *Ring) IDs() []ID {
	ids := make([]ID, len(r.keys))
	for i, k := range r.keys {
		ids[i] = k.id
	}
	return ids
}

// Find returns the key with an id.
func (r *Ring) Find(id ID) (Key, bool) {
	for _, k := range r.keys {
		if k.id == id {
			return k, true
		}
	}
	return Key{}, false
}

// Equal reports whether two rings have the same keys in the same order.
func (r *Ring) Equal(other *Ring) bool {
	return slices.EqualFunc(r.keys, other.keys, func(a, b Key) bool { return *a.secret == *b.secret })
}
