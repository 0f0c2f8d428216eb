package keyring

import (
	"crypto/hmac"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"
	"time"
)

const (
	// RootTokenPrefix starts every root token.
	RootTokenPrefix = "pawl_root_"
	// RootTokenLifetime is the lifetime of a new root token.
	RootTokenLifetime = 10 * time.Minute
	// maxRootTokenLifetime allows the clock of the key holder to be five minutes ahead.
	maxRootTokenLifetime = 15 * time.Minute

	rootTokenPurpose = "root token"
)

// The errors of VerifyRootToken.
var (
	ErrRootTokenInvalid = errors.New("the root token was not signed with this cluster's key")
	ErrRootTokenExpired = errors.New("the root token has expired, or the clocks of the client and the node differ by more than 5 minutes")
)

// RootToken returns a short-lived token that proves possession of the primary key. A node verifies it
// without State or a quorum, so the key holder can always regain access.
func (r *Ring) RootToken(now time.Time) string {
	expiry := strconv.FormatInt(now.Add(RootTokenLifetime).Unix(), 10)
	return RootTokenPrefix + expiry + "_" + hex.EncodeToString(r.Primary().Sign(rootTokenPurpose, []byte(expiry)))
}

// VerifyRootToken returns the expiry of a root token that any key of the Ring has signed.
func (r *Ring) VerifyRootToken(token string, now time.Time) (time.Time, error) {
	rest, isRoot := strings.CutPrefix(token, RootTokenPrefix)
	expiry, signatureText, _ := strings.Cut(rest, "_")
	signature, err := hex.DecodeString(signatureText)
	if !isRoot || err != nil {
		return time.Time{}, ErrRootTokenInvalid
	}
	for _, k := range r.keys {
		if !hmac.Equal(signature, k.Sign(rootTokenPurpose, []byte(expiry))) {
			continue
		}
		seconds, err := strconv.ParseInt(expiry, 10, 64)
		if err != nil {
			return time.Time{}, ErrRootTokenInvalid
		}
		expires := time.Unix(seconds, 0)
		if !expires.After(now) || expires.Sub(now) > maxRootTokenLifetime {
			return time.Time{}, ErrRootTokenExpired
		}
		return expires, nil
	}
	return time.Time{}, ErrRootTokenInvalid
}
