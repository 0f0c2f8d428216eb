package keydir

import (
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
)

// rootTokenRenewal is the age at which a root token is replaced. A stream ends when its token expires,
// so a new stream should get most of the token's lifetime.
const rootTokenRenewal = keyring.RootTokenLifetime / 10

// RootTokens returns a function for the SDK's WithTokenFunc. The function reads the cluster key each
// time, and renews the root token when the token is old or the primary key has changed. It is safe for
// concurrent use.
func RootTokens(read func() (*keyring.Ring, error)) func() (string, error) {
	var (
		mu     sync.Mutex
		token  string
		signer keyring.ID
		issued time.Time
	)
	return func() (string, error) {
		ring, err := read()
		if err != nil {
			return "", err
		}
		mu.Lock()
		defer mu.Unlock()
		now := time.Now().Round(0) // The monotonic clock stops while the machine is suspended.
		if id := ring.Primary().ID(); id != signer || now.Sub(issued).Abs() > rootTokenRenewal {
			token, signer, issued = ring.RootToken(now), id, now
		}
		return token, nil
	}
}
