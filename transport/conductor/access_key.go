package conductor

import (
	"cmp"
	"crypto/rand"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// AccessKey is a token of an account, without its secret.
type AccessKey struct {
	ID        string `json:"id"`
	CreatedAt int64  `json:"createdAt"`
	// Status is ACTIVE or INACTIVE. It does not reflect the expiry.
	Status string `json:"status"`
	// ExpiresAt is omitted for a key that never expires.
	ExpiresAt int64 `json:"expiresAt,omitempty"`
}

// NewAccessKey is the only response that contains the secret of a key.
type NewAccessKey struct {
	ID     string `json:"id"`
	Secret string `json:"secret"`
}

// accessKeyLifetime is 365 days, which is the default for every token.
const accessKeyLifetime fsm.Millis = 365 * 24 * 3600 * 1000

func accessKeyRoutes() []route {
	const keys = "/applications/{id}/accessKeys"
	return []route{
		{method: "GET", path: keys, about: "List the access keys of an application, which are Pawl's tokens", does: does((*API).listAccessKeys), tells: []AccessKey{}},
		{method: "POST", path: keys, about: "Create an access key that expires in 365 days", does: does((*API).createAccessKey), tells: NewAccessKey{}},
		{method: "DELETE", path: keys + "/{keyId}", about: "Revoke an access key", does: does((*API).deleteAccessKey), tells: Confirmation{}},
		{method: "POST", path: keys + "/{keyId}/status", about: "Disable an active access key, or enable an inactive one", does: does((*API).toggleAccessKey), tells: AccessKey{}},
		{method: "GET", path: "/applications/key/{keyId}", about: "Get the application of an access key", does: does((*API).applicationOfKey), tells: Application{}},
	}
}

func accessKeyOf(t access.Token) AccessKey {
	key := AccessKey{ID: t.ID.String(), CreatedAt: t.Created, Status: "ACTIVE", ExpiresAt: t.Expires}
	if t.Disabled {
		key.Status = "INACTIVE"
	}
	return key
}

func (a *API) listAccessKeys(c *call) (any, error) {
	rs, account, err := a.account(c, c.path["id"])
	if err != nil {
		return nil, err
	}
	keys := []AccessKey{}
	for _, t := range rs.Tokens {
		if t.Subject == access.AccountSubject(account.Name) {
			keys = append(keys, accessKeyOf(t))
		}
	}
	slices.SortStableFunc(keys, func(a, b AccessKey) int { return cmp.Compare(a.CreatedAt, b.CreatedAt) })
	return keys, nil
}

func (a *API) createAccessKey(c *call) (any, error) {
	var random [access.TokenRandomBytes]byte
	_, _ = rand.Read(random[:]) // It never fails.
	text, credential := access.NewToken(random)
	token := access.Token{Credential: credential, Subject: access.AccountSubject(c.path["id"])}
	if _, err := a.change(c, &fsm.IssueToken{Token: token, LifetimeMillis: accessKeyLifetime}); err != nil {
		return nil, err
	}
	id, secret, _ := access.SplitToken(text)
	c.w.Header().Set("Cache-Control", "no-store")
	return NewAccessKey{ID: id, Secret: secret}, nil
}

// accessKey returns the token in the path, and its account. If the path also names an application, the token
// must belong to it. The error omits the id, because a client may have sent a secret by mistake.
func (a *API) accessKey(c *call) (access.Token, access.Account, error) {
	rs, err := a.deps.Gate.Rules(c.ctx)
	if err != nil {
		return access.Token{}, access.Account{}, err
	}
	id, _ := access.ParseTokenID(c.path["keyId"])
	token, _ := rs.Token(id)
	name, isAccount := token.Subject.Account()
	if owner, named := c.path["id"]; !isAccount || named && owner != name {
		return access.Token{}, access.Account{}, notFound("No such access key")
	}
	account, _ := rs.Account(name)
	return token, account, nil
}

func (a *API) applicationOfKey(c *call) (any, error) {
	_, account, err := a.accessKey(c)
	return applicationOf(account), err
}

func (a *API) deleteAccessKey(c *call) (any, error) {
	token, _, err := a.accessKey(c)
	if err != nil {
		return nil, err
	}
	return Confirmation{"The access key was revoked"}, a.reduceAccess(c, &fsm.RevokeTokens{ID: token.ID})
}

func (a *API) toggleAccessKey(c *call) (any, error) {
	token, _, err := a.accessKey(c)
	if err != nil {
		return nil, err
	}
	token.Disabled = !token.Disabled
	// Enabling waits for the other nodes too, because they would reject the key until they have applied the change.
	return accessKeyOf(token), a.reduceAccess(c, &fsm.SetTokenStatus{ID: token.ID, Disabled: token.Disabled})
}
