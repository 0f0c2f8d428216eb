package access

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"
)

const (
	// TokenPrefix starts every token that Pawl issues, so that secret scanners can find it.
	TokenPrefix = "pawl_"
	// TokenRandomBytes is the number of random bytes that NewToken needs: the id, and a secret of 256 bits.
	TokenRandomBytes = idBytes + secretBytes

	idBytes     = 8
	secretBytes = 32
)

// TokenID is the public part of a token. Zero means no token.
type TokenID uint64

// String returns 16 hexadecimal digits, or an empty string for no token.
func (id TokenID) String() string {
	if id == 0 {
		return ""
	}
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, uint64(id)))
}

// ParseTokenID reads the result of TokenID.String. It does not allocate.
func ParseTokenID(text string) (TokenID, bool) {
	var b [idBytes]byte
	if !decodeHex(b[:], text) {
		return 0, false
	}
	id := TokenID(binary.BigEndian.Uint64(b[:]))
	return id, id != 0
}

// decodeHex fills dst from lower-case digits, so that each value has one spelling.
func decodeHex(dst []byte, text string) bool {
	if len(text) != 2*len(dst) {
		return false
	}
	for i := range len(text) {
		digit := text[i] - '0'
		if digit > 9 {
			if digit = text[i] - 'a'; digit > 5 {
				return false
			}
			digit += 10
		}
		dst[i/2] = dst[i/2]<<4 | digit
	}
	return true
}

// Hash is the SHA-256 of the secret part of a token. Only the hash enters the log.
type Hash [sha256.Size]byte

// Credential is a token in the form that a node can compare with State.
type Credential struct {
	ID   TokenID
	Hash Hash
}

// NewToken returns the text of a token, pawl_ID_SECRET, and its Credential. The bytes must come from
// crypto/rand.
func NewToken(random [TokenRandomBytes]byte) (string, Credential) {
	id := max(1, TokenID(binary.BigEndian.Uint64(random[:])))
	secret := random[idBytes:]
	return JoinToken(id.String(), hex.EncodeToString(secret)), Credential{ID: id, Hash: sha256.Sum256(secret)}
}

// JoinToken returns the token with two halves, which Conductor calls the key id and the key secret.
func JoinToken(id, secret string) string { return TokenPrefix + id + "_" + secret }

// SplitToken is the inverse of JoinToken.
func SplitToken(token string) (id, secret string, ok bool) {
	rest, hasPrefix := strings.CutPrefix(token, TokenPrefix)
	id, secret, ok = strings.Cut(rest, "_")
	return id, secret, ok && hasPrefix
}

// ParseToken returns the Credential of a well-formed token. It does not allocate.
func ParseToken(token string) (Credential, bool) {
	idText, secretText, ok := SplitToken(token)
	id, idOK := ParseTokenID(idText)
	var secret [secretBytes]byte
	if !ok || !idOK || !decodeHex(secret[:], secretText) {
		return Credential{}, false
	}
	return Credential{ID: id, Hash: sha256.Sum256(secret[:])}, true
}

// Token is a stored token. It carries no roles; those come from the bindings of its subject and groups.
type Token struct {
	Credential
	// Subject is an account, or a user for a login.
	Subject Subject
	// Groups are the groups that the identity provider reported at the login.
	Groups []Subject
	// Description is free text for an account's token, and the person's name or email address for a login.
	Description string
	Disabled    bool
	Created     int64
	// Expires is 0 for a token that never expires.
	Expires   int64
	CreatedBy Subject
}

// IsLogin reports whether the token comes from a login at an identity provider.
func (t *Token) IsLogin() bool {
	_, ok := t.Subject.Provider()
	return ok
}
