package ca

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pawlhq/pawl/internal/keyring"
)

const (
	// MaxAuthorities is the limit of a Bundle. A rotation needs two.
	MaxAuthorities = 8

	keyPurpose   = "ca key"
	envelopeType = "PAWL ENCRYPTED CA KEY"
)

// Bundle lists the CAs that clients should trust. The first is the primary CA, which signs.
type Bundle []*Authority

// Read reads the Bundle of a key directory. It needs only ca.key, which also contains the certificates.
// A node is therefore unaffected by the order in which ca.key and ca.pem are updated.
func Read(dir string, ring *keyring.Ring) (Bundle, error) {
	path := filepath.Join(dir, keyring.CAKeyFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	b, err := Decrypt(text, ring)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// ReadKeyIDs returns the ids of the cluster keys that can decrypt the ca.key of a key directory.
func ReadKeyIDs(dir string) (ids []keyring.ID, err error) {
	text, err := os.ReadFile(filepath.Join(dir, keyring.CAKeyFile))
	for block, rest := pem.Decode(text); block != nil && block.Type == envelopeType; block, rest = pem.Decode(rest) {
		if id, ok := keyring.KeyOf(block.Bytes); ok {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// Certificates returns the content of ca.pem.
func (b Bundle) Certificates() (text []byte) {
	for _, a := range b {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Certificate.Raw})...)
	}
	return text
}

// Encrypt returns the content of ca.key: one encrypted copy of the Bundle for each key of the ring.
// Consecutive rings of a rotation share a key, so a node can read the file with its old or its new ring.
func (b Bundle) Encrypt(ring *keyring.Ring) (text []byte, err error) {
	var plain []byte
	for _, a := range b {
		der, err := x509.MarshalECPrivateKey(a.key)
		if err != nil {
			return nil, fmt.Errorf("encode the key of CA %s: %w", a.ID(), err)
		}
		plain = append(plain, Bundle{a}.Certificates()...)
		plain = append(plain, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})...)
	}
	for _, k := range ring.Keys() {
		single, err := keyring.New(k)
		if err != nil {
			return nil, err
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{
			Type: envelopeType, Headers: map[string]string{"Cluster-Key": k.String()}, Bytes: single.Encrypt(keyPurpose, plain, nil),
		})...)
	}
	return text, nil
}

// Decrypt is the inverse of Bundle.Encrypt. It returns a *keyring.MissingKeyError if the ring has none
// of the file's keys.
func Decrypt(text []byte, ring *keyring.Ring) (Bundle, error) {
	err := errors.New("the file is incomplete, or was not written by \"pawl init\" or \"pawl keys\"")
	for block, rest := pem.Decode(text); block != nil && block.Type == envelopeType; block, rest = pem.Decode(rest) {
		plain, failure := ring.Decrypt(keyPurpose, block.Bytes, nil)
		if failure == nil {
			return parse(plain)
		}
		if !errors.Is(err, keyring.ErrDamaged) {
			err = failure
		}
	}
	return nil, err
}

// parse reads pairs of a certificate and its private key.
func parse(plain []byte) (b Bundle, err error) {
	for len(plain) > 0 {
		var certificate, key *pem.Block
		certificate, plain = pem.Decode(plain)
		if key, plain = pem.Decode(plain); certificate == nil || key == nil {
			return nil, keyring.ErrDamaged
		}
		a := &Authority{}
		if a.Certificate, err = x509.ParseCertificate(certificate.Bytes); err != nil {
			return nil, err
		}
		if a.key, err = x509.ParseECPrivateKey(key.Bytes); err != nil {
			return nil, err
		}
		b = append(b, a)
	}
	if len(b) == 0 {
		return nil, keyring.ErrDamaged
	}
	return b, nil
}
