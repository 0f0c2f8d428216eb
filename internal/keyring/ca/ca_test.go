package ca

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
)

func TestIssuedCertificateVerifiesOnlyForItsNames(t *testing.T) {
	now := time.Now()
	a, err := New(now)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := a.Issue([]string{"127.0.0.1", "*.pawl.example"}, now)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(Bundle{a}.Certificates())
	for name, want := range map[string]bool{"127.0.0.1": true, "a.pawl.example": true, "127.0.0.2": false, "pawl.example": false} {
		if _, err := certificate.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: now.Add(-time.Hour)}); (err == nil) != want {
			t.Errorf("%s: got %v, want valid = %v", name, err, want)
		}
	}
	if _, err := certificate.Leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err == nil {
		t.Error("a node's certificate is valid as a client certificate")
	}
	if len(a.Certificate.SubjectKeyId) == 0 || len(certificate.Leaf.AuthorityKeyId) == 0 {
		t.Error("a key id is missing, which Python requires")
	}
}

func FuzzDecrypt(f *testing.F) {
	ring := keyring.Generate()
	a, err := New(time.Now())
	if err != nil {
		f.Fatal(err)
	}
	text, err := Bundle{a}.Encrypt(ring)
	if err != nil {
		f.Fatal(err)
	}
	for _, seed := range [][]byte{text, text[:len(text)/2], Bundle{a}.Certificates(), nil} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if b, err := Decrypt(text, ring); err == nil && (len(b) != 1 || b[0].ID() != a.ID()) {
			t.Errorf("got %v, want the original CA or an error", b)
		}
		if b, err := parse(text); err == nil && len(b) == 0 {
			t.Error("got an empty bundle without an error")
		}
	})
}
