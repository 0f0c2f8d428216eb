package pawl

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
)

// SealedPrefix starts the JSON string of every Sealed value. The whole string has the form
//
//	pawl:enc:v1:KEY_ID:DATA
//
// KEY_ID is the first 8 hexadecimal digits of SHA-256("pawl payload key" + key). DATA is base64url
// without padding of a random 12-byte nonce, the AES-256-GCM ciphertext of the value's JSON, and the
// 16-byte tag. The associated data is the text before DATA, including the last colon.
const SealedPrefix = "pawl:enc:v1:"

const (
	payloadKeyBytes    = 32
	payloadKeyIDDigits = 8
	sealedHeaderBytes  = len(SealedPrefix) + payloadKeyIDDigits + len(":")
)

// Errors of Sealed.Decrypt.
var (
	// ErrUnknownPayloadKey: the value was encrypted with a key that is not in the PayloadKeys.
	ErrUnknownPayloadKey = errors.New("unknown payload key")
	// ErrDamagedPayload: the value is missing, truncated or modified.
	ErrDamagedPayload = errors.New("the encrypted value is missing or damaged")
)

// PayloadKeys holds the keys of Sealed values. They belong to the application, and the cluster never
// receives them. The first key encrypts, and every key decrypts. It is safe for concurrent use.
type PayloadKeys struct {
	primary string
	byID    map[string]cipher.AEAD
}

// ParsePayloadKeys reads keys of 32 bytes in standard base64, separated by white space or commas. A #
// starts a comment. Generate a key with "openssl rand -base64 32".
func ParsePayloadKeys(text string) (*PayloadKeys, error) {
	keys := &PayloadKeys{byID: map[string]cipher.AEAD{}}
	for line := range strings.Lines(strings.TrimPrefix(text, "\uFEFF")) {
		line, _, _ = strings.Cut(line, "#")
		for word := range strings.FieldsSeq(strings.ReplaceAll(line, ",", " ")) {
			if err := keys.add(word); err != nil {
				return nil, fmt.Errorf("payload key %d: %w", len(keys.byID)+1, err)
			}
		}
	}
	if keys.primary == "" {
		return nil, errors.New("payload keys: there is no key; generate one with `openssl rand -base64 32`")
	}
	return keys, nil
}

// ReadPayloadKeys reads a file in the form that ParsePayloadKeys accepts.
func ReadPayloadKeys(path string) (*PayloadKeys, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("payload keys: %w", err)
	}
	return ParsePayloadKeys(string(text))
}

func (k *PayloadKeys) add(encoded string) error {
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(key) != payloadKeyBytes {
		return errors.New("is not 32 bytes of base64; generate one with `openssl rand -base64 32`")
	}
	hash := sha256.Sum256(append([]byte("pawl payload key"), key...))
	id := hex.EncodeToString(hash[:])[:payloadKeyIDDigits]
	if k.byID[id] != nil {
		return fmt.Errorf("an earlier key has the same id, %s", id)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return err
	}
	if k.primary == "" {
		k.primary = id
	}
	k.byID[id], err = cipher.NewGCMWithRandomNonce(block)
	return err
}

// Sealed is an encrypted value of type T, for use as a field of an input or an output. In JSON it is a
// string, which the cluster stores and passes between tasks but cannot read. Definitions can copy the
// string as a whole, but cannot refer to its parts.
//
// The zero value holds nothing and is null in JSON. A worker that only forwards a value needs no key.
type Sealed[T any] struct{ text string }

// Encrypt encrypts the JSON of value with the first key. Each call returns a different ciphertext.
func Encrypt[T any](keys *PayloadKeys, value T) (Sealed[T], error) {
	if keys == nil || keys.primary == "" {
		return Sealed[T]{}, errors.New("encrypt: there is no payload key")
	}
	plain, err := json.Marshal(value)
	if err != nil {
		return Sealed[T]{}, fmt.Errorf("encrypt: %w", err)
	}
	header := SealedPrefix + keys.primary + ":"
	data := keys.byID[keys.primary].Seal(nil, nil, plain, []byte(header))
	return Sealed[T]{header + base64.RawURLEncoding.EncodeToString(data)}, nil
}

// Decrypt returns the value. It fails with ErrUnknownPayloadKey or ErrDamagedPayload, or if the JSON does
// not fit into T. Errors contain no part of the value, so a handler may return them to the cluster.
func (s Sealed[T]) Decrypt(keys *PayloadKeys) (T, error) {
	var value, zero T
	id := s.KeyID()
	if id == "" {
		return zero, fmt.Errorf("decrypt: %w", ErrDamagedPayload)
	}
	if keys == nil || keys.byID[id] == nil {
		return zero, fmt.Errorf("decrypt: %w %s", ErrUnknownPayloadKey, id)
	}
	data, err := base64.RawURLEncoding.Strict().DecodeString(s.text[sealedHeaderBytes:])
	if err == nil {
		data, err = keys.byID[id].Open(nil, nil, data, []byte(s.text[:sealedHeaderBytes]))
	}
	if err != nil {
		return zero, fmt.Errorf("decrypt: %w", ErrDamagedPayload)
	}
	if json.Unmarshal(data, &value) != nil { // The decoder's error may quote the value.
		return zero, fmt.Errorf("decrypt: the value does not fit into %T", zero)
	}
	return value, nil
}

// KeyID returns the id of the key that encrypted the value, or "" for the zero value.
func (s Sealed[T]) KeyID() string {
	if len(s.text) < sealedHeaderBytes || !strings.HasPrefix(s.text, SealedPrefix) || s.text[sealedHeaderBytes-1] != ':' {
		return ""
	}
	id := s.text[len(SealedPrefix) : sealedHeaderBytes-1]
	if strings.Trim(id, "0123456789abcdef") != "" {
		return ""
	}
	return id
}

// IsZero reports whether s holds no value. The JSON option omitzero uses it.
func (s Sealed[T]) IsZero() bool { return s.text == "" }

// String returns the encrypted text.
func (s Sealed[T]) String() string { return s.text }

// MarshalJSON returns the encrypted text as a JSON string, or null for the zero value.
func (s Sealed[T]) MarshalJSON() ([]byte, error) {
	if s.IsZero() {
		return []byte("null"), nil
	}
	return json.Marshal(s.text)
}

// UnmarshalJSON accepts null or an encrypted string. It rejects any other value, so that a sender
// that forgot to encrypt is noticed.
func (s *Sealed[T]) UnmarshalJSON(data []byte) error {
	var next Sealed[T]
	if err := json.Unmarshal(data, &next.text); err != nil || next.KeyID() == "" && string(data) != "null" {
		return fmt.Errorf("found an unencrypted value, want a string that starts with %q", SealedPrefix)
	}
	*s = next
	return nil
}
