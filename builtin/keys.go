package builtin

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

const (
	// keyBytes is the length of a key: AES-256.
	keyBytes = 32
	// maxKeys bounds the keys of a node: the one that seals, and those that others are
	// being replaced by or were sealed with.
	maxKeys = 16
)

// ErrNoKeys says that a node has no key to seal or open secrets with.
var ErrNoKeys = errors.New("this node has no key for secrets: set secret_key_file or PAWL_SECRET_KEY to the same key on all nodes")

// Keys seal the secrets of a cluster on their way into State and open them where a task
// is handed over. The nil Keys have none. They may be used by many goroutines.
type Keys struct {
	all []key // the first seals
}

// key is one key, and a name that tells nothing of it.
type key struct {
	name   string
	nonces []byte // key of the nonces
	aead   cipher.AEAD
}

// ParseKeys reads keys, 32 bytes each as standard base64, between blanks, line breaks or
// commas; # begins a comment. The first one seals, and all open. A text without any gives nil.
func ParseKeys(text string) (*Keys, error) {
	k := &Keys{}
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		for _, word := range strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(", \t\r\n", r) }) {
			secret, err := base64.StdEncoding.DecodeString(word)
			if err != nil || len(secret) != keyBytes {
				return nil, fmt.Errorf("key %d is not %d bytes of base64; generate one with `openssl rand -base64 %d`", len(k.all)+1, keyBytes, keyBytes)
			}
			k.all = append(k.all, newKey(secret))
		}
	}
	switch {
	case len(k.all) == 0:
		return nil, nil
	case len(k.all) > maxKeys:
		return nil, fmt.Errorf("there are %d keys; at most %d are allowed", len(k.all), maxKeys)
	}
	return k, nil
}

// RandomKey makes a key in the form that ParseKeys reads.
func RandomKey() string {
	var secret [keyBytes]byte
	_, _ = rand.Read(secret[:]) // it never fails
	return base64.StdEncoding.EncodeToString(secret[:])
}

func newKey(secret []byte) key {
	block, err := aes.NewCipher(secret)
	if err != nil {
		panic("builtin: a key of a wrong length: " + err.Error())
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		panic("builtin: no cipher: " + err.Error())
	}
	name := digest(secret, "name", "")
	return key{name: hex.EncodeToString(name[:4]), nonces: digest(secret, "nonces", ""), aead: aead}
}

// digest sums two texts up in a way that only whoever has the key can.
func digest(key []byte, a, b string) []byte {
	h := hmac.New(sha256.New, key)
	fmt.Fprintf(h, "%d %s%s", len(a), a, b)
	return h.Sum(nil)
}

// Seal gives the form in which the value of a secret is stored, which is of no use under
// another name. The nonce is made of name and value, so that the same secret is sealed to
// the same text: a request that is repeated is known by its content.
func (k *Keys) Seal(name, value string) (sealed string, err error) {
	if k == nil {
		return "", ErrNoKeys
	}
	by := &k.all[0]
	nonce := digest(by.nonces, name, value)[:by.aead.NonceSize()]
	box := by.aead.Seal(nonce, nonce, []byte(value), []byte(name))
	return by.name + "." + base64.RawStdEncoding.EncodeToString(box), nil
}

// Open gives the value of a secret that Seal has made of it on any node. An error says
// what is wrong without any part of the value.
func (k *Keys) Open(name, sealed string) (value string, err error) {
	known, err := k.find(name, sealed)
	if err != nil {
		return "", err
	}
	_, text, _ := strings.Cut(sealed, ".")
	box, err := base64.RawStdEncoding.DecodeString(text)
	if n := known.aead.NonceSize(); err == nil && len(box) >= n {
		if plain, err := known.aead.Open(nil, box[:n], box[n:], []byte(name)); err == nil {
			return string(plain), nil
		}
	}
	return "", fmt.Errorf("secret %s is damaged: set it again", name)
}

// Check says why a secret cannot be opened if its key is missing here. It is quick.
func (k *Keys) Check(name, sealed string) error {
	_, err := k.find(name, sealed)
	return err
}

func (k *Keys) find(name, sealed string) (key, error) {
	if k == nil {
		return key{}, fmt.Errorf("secret %s: %w", name, ErrNoKeys)
	}
	by, _, ok := strings.Cut(sealed, ".")
	for _, x := range k.all {
		if ok && x.name == by {
			return x, nil
		}
	}
	return key{}, fmt.Errorf("secret %s was encrypted with a key that this node does not have: give all nodes the same keys, or set the secret again", name)
}
