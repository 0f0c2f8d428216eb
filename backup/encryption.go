package backup

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/pawlhq/pawl/internal/keyring"
)

// An encrypted backup is an age stream around the unencrypted format. Its header has a stanza for each
// backup recipient, and one for the cluster key:
//
//	-> pawl-cluster-key KEYID WRAPPED
//	the file key, encrypted with a random wrapping key
//
// WRAPPED is the wrapping key in a keyring envelope, followed by a CRC. The CRC distinguishes a damaged
// header from a missing cluster key. The wrapping key lets a client encrypt a backup without the cluster key.
const (
	ageIntro        = "age-encryption.org/"
	stanzaType      = "pawl-cluster-key"
	wrappingPurpose = "backup"
	// maxRecipients keeps the first line of a backup below maxInfoBytes.
	maxRecipients = 8
)

// ParseRecipients parses comma-separated age public keys, and returns them sorted. Errors do not repeat
// the input, which may be a private key by mistake.
func ParseRecipients(text string) ([]string, error) {
	all := strings.Fields(strings.ReplaceAll(text, ",", " "))
	if len(all) > maxRecipients {
		return nil, fmt.Errorf("there are %d recipients; at most %d are allowed", len(all), maxRecipients)
	}
	for i, r := range all {
		if _, err := age.ParseX25519Recipient(r); err != nil {
			return nil, fmt.Errorf("recipient %d is not an X25519 public key (age1…) from age-keygen", i+1)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// Encryptor encrypts backups. It contains no cluster key, and cannot decrypt the backups of another
// Encryptor, so a node may send it to a client. A nil Encryptor writes plaintext.
type Encryptor struct {
	WrappingKey []byte   `json:"key"`
	Envelope    []byte   `json:"envelope"` // WrappingKey, encrypted with the cluster key
	Recipients  []string `json:"recipients,omitempty"`
}

// NewEncryptor returns an Encryptor for the primary cluster key and the result of ParseRecipients. It
// returns nil if keys is nil.
func NewEncryptor(keys *keyring.Source, recipients []string) *Encryptor {
	ring := keys.Ring()
	if ring == nil {
		return nil
	}
	key := make([]byte, keyring.KeyBytes)
	_, _ = rand.Read(key) // it never fails
	return &Encryptor{WrappingKey: key, Envelope: ring.Encrypt(wrappingPurpose, key, nil), Recipients: recipients}
}

// label returns the store.Object.Encryption of the objects that e writes.
func (e *Encryptor) label() string {
	if e == nil {
		return ""
	}
	id, _ := keyring.KeyOf(e.Envelope)
	if len(e.Recipients) == 0 {
		return id.String()
	}
	sum := sha256.Sum256([]byte(strings.Join(e.Recipients, ",")))
	return fmt.Sprintf("%s-%x", id, sum[:4])
}

// Wrap implements age.Recipient.
func (e *Encryptor) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	aead, err := wrappingCipher(e.WrappingKey)
	if err != nil {
		return nil, err
	}
	id, _ := keyring.KeyOf(e.Envelope)
	wrapped := binary.BigEndian.AppendUint32(slices.Clone(e.Envelope), crc32.ChecksumIEEE(e.Envelope))
	args := []string{id.String(), base64.RawStdEncoding.EncodeToString(wrapped)}
	return []*age.Stanza{{Type: stanzaType, Args: args, Body: aead.Seal(nil, nil, fileKey, nil)}}, nil
}

func wrappingCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (e *Encryptor) ageRecipients() ([]age.Recipient, error) {
	all := []age.Recipient{e}
	for _, text := range e.Recipients {
		r, err := age.ParseX25519Recipient(text)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// encrypt returns the encrypted form of r.
func (e *Encryptor) encrypt(r io.Reader) (io.Reader, error) {
	if e == nil {
		return r, nil
	}
	recipients, err := e.ageRecipients()
	if err != nil {
		return nil, err
	}
	return age.EncryptReader(r, recipients...)
}

// encryptTo encrypts the output of write. After an error the stream stays unfinished, so it cannot be read.
func (e *Encryptor) encryptTo(w io.Writer, write func(io.Writer) error) error {
	if e == nil {
		return write(w)
	}
	recipients, err := e.ageRecipients()
	if err != nil {
		return err
	}
	encrypted, err := age.Encrypt(w, recipients...)
	if err == nil {
		err = write(encrypted)
	}
	if err != nil {
		return err
	}
	return encrypted.Close()
}

// Keys decrypt backups. The zero value reads only unencrypted ones.
type Keys struct {
	Cluster    *keyring.Source // may be nil
	identities []age.Identity
}

// AddIdentities adds the private keys of an age identity file. Errors contain no part of the file.
func (k *Keys) AddIdentities(r io.Reader) error {
	identities, err := age.ParseIdentities(r)
	if err != nil {
		return errors.New("it is not an age identity file, with lines that start with AGE-SECRET-KEY-1")
	}
	k.identities = append(k.identities, identities...)
	return nil
}

// missingKeyError reports an intact backup that none of the given keys decrypts.
type missingKeyError struct {
	id   keyring.ID
	keys Keys
}

func (e *missingKeyError) Error() string {
	text := fmt.Sprintf("the backup is encrypted with cluster key %s", e.id)
	if ring := e.keys.Cluster.Ring(); ring != nil {
		text += fmt.Sprintf(", but the configured keys are %v", ring.IDs())
	}
	if len(e.keys.identities) > 0 {
		text += ", and no given identity is among its recipients"
	}
	return text + ": pass a key directory that has this key with --keys, or the private key of a backup recipient with --identity"
}

func (e *missingKeyError) Unwrap() error { return &keyring.MissingKeyError{ID: e.id} }

// IsMissingKey reports whether an error means that a backup needs another key. Such a backup is not damaged.
func IsMissingKey(err error) bool { return errors.As(err, new(*keyring.MissingKeyError)) }

// decrypt returns the plaintext of a backup file or object, and reports whether it is encrypted. Reading
// the plaintext fails if the stream is truncated or modified.
func (k Keys) decrypt(r io.Reader) (plaintext io.Reader, encrypted bool, err error) {
	buffered := bufio.NewReader(r)
	if intro, _ := buffered.Peek(len(ageIntro)); string(intro) != ageIntro {
		return buffered, false, nil // the next read repeats any error
	}
	// age tries the identities of backup recipients first.
	plaintext, err = age.Decrypt(buffered, append([]age.Identity{clusterIdentity{k}}, k.identities...)...)
	if err != nil && !IsMissingKey(err) {
		err = fmt.Errorf("the backup is damaged: %w", err)
	}
	return plaintext, true, err
}

// clusterIdentity is the age.Identity of the cluster key.
type clusterIdentity struct{ keys Keys }

// Unwrap implements age.Identity.
func (c clusterIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	i := slices.IndexFunc(stanzas, func(s *age.Stanza) bool { return s.Type == stanzaType && len(s.Args) == 2 })
	if i < 0 {
		return nil, errors.New("its header names no cluster key")
	}
	wrapped, err := base64.RawStdEncoding.DecodeString(stanzas[i].Args[1])
	end := len(wrapped) - crc32.Size
	if err != nil || end < len(keyring.ID{}) || binary.BigEndian.Uint32(wrapped[end:]) != crc32.ChecksumIEEE(wrapped[:end]) {
		return nil, errors.New("the checksum of its header does not match")
	}
	id, _ := keyring.KeyOf(wrapped)
	ring := c.keys.Cluster.Ring()
	if ring == nil || !slices.Contains(ring.IDs(), id) {
		return nil, &missingKeyError{id, c.keys}
	}
	key, err := ring.Decrypt(wrappingPurpose, wrapped[:end], nil)
	if err != nil {
		return nil, err
	}
	aead, err := wrappingCipher(key)
	if err != nil {
		return nil, err
	}
	return aead.Open(nil, nil, stanzas[i].Body, nil)
}
