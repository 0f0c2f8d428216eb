package keyring

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/pawlhq/pawl/internal/charset"
)

// The files of a key directory, which "pawl init" creates.
const (
	// RingFile holds the cluster keys, in the form that Parse reads.
	RingFile = "cluster.key"
	// CAFile holds the certificates of the built-in certificate authority. It is public.
	CAFile = "ca.pem"
	// CAKeyFile holds the private keys of the certificate authority, encrypted with the cluster key.
	CAKeyFile = "ca.key"
)

// ReadDirectory reads the Ring of a key directory.
func ReadDirectory(dir string) (*Ring, error) { return ReadFile(filepath.Join(dir, RingFile)) }

// ReadFile reads a Ring from a text file in any encoding that package charset detects.
func ReadFile(path string) (*Ring, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := charset.Text(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	r, err := Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}
