package conductor

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
)

// TokenRequest has the two halves of a token.
type TokenRequest struct {
	KeyID     string `json:"keyId"`
	KeySecret string `json:"keySecret"`
}

// Token is the value that a client sends in the X-Authorization header.
type Token struct {
	Token string `json:"token"`
}

// User describes the caller.
type User struct {
	ID              string      `json:"id"`
	Name            string      `json:"name"`
	Roles           []UserRole  `json:"roles"`
	Groups          []UserGroup `json:"groups"`
	ApplicationUser bool        `json:"applicationUser"`
}

// UserRole is a role of the caller, with its name in Pawl.
type UserRole struct {
	Name string `json:"name"`
}

// UserGroup is a group that the caller's identity provider has reported.
type UserGroup struct {
	ID string `json:"id"`
}

const (
	// openToken stands for credentials that are not Pawl's. The open mode ignores it.
	openToken = "open"
	// verifyTimeout bounds the wait for a leader. It is below the request timeouts of all SDKs.
	verifyTimeout = 2 * time.Second
)

func tokenRoutes() []route {
	login := does((*API).token)
	login.body = reflect.TypeFor[TokenRequest]()
	return []route{
		{method: "POST", path: "/token", about: "Exchange an access key for a token; any key is accepted in a cluster without access control",
			does: login, tells: Token{}},
		{method: "GET", path: "/token/userInfo", about: "Get the current user", does: does((*API).userInfo), tells: User{}},
	}
}

// token joins a key and its secret, and fails only if the pair is known to be wrong. After a 404 the SDKs
// stop sending tokens, and after a few other errors they give up. Every call checks its token anyway.
func (a *API) token(c *call) (any, error) {
	c.w.Header().Set("Cache-Control", "no-store")
	if !a.deps.Gate.HasKey() {
		return Token{openToken}, nil
	}
	var pair TokenRequest
	raw, err := c.body()
	if err != nil {
		return nil, err
	}
	_ = json.Unmarshal(raw, &pair) // The open mode accepts any body.
	token := access.JoinToken(strings.TrimSpace(pair.KeyID), strings.TrimSpace(pair.KeySecret))
	if _, ok := access.ParseTokenID(strings.TrimSpace(pair.KeyID)); !ok {
		token = openToken
	}
	ctx, cancel := context.WithTimeout(c.ctx, verifyTimeout)
	defer cancel()
	if _, err := a.deps.Gate.Authenticate(ctx, token); err != nil {
		if fault := a.deps.Describe(err); fault.Status == http.StatusUnauthorized {
			if token == openToken {
				fault.Message = `keyId must be the 16 hexadecimal digits that "pawl account create" prints as CONDUCTOR_AUTH_KEY`
			}
			// The body must not say INVALID_TOKEN or EXPIRED_TOKEN: the Python SDK would call this route recursively.
			return nil, &refusal{status: http.StatusUnauthorized, message: "The access key is not valid: " + fault.Message}
		}
	}
	return Token{token}, nil
}

func (a *API) userInfo(c *call) (any, error) {
	caller := a.deps.Gate.Caller(c.ctx)
	user := User{ID: string(caller.Subject), Name: cmp.Or(caller.Name, string(caller.Subject)), Roles: []UserRole{}, Groups: []UserGroup{}}
	if caller.Subject == access.Anonymous {
		return user, nil
	}
	rs, err := a.deps.Gate.Rules(c.ctx)
	if err != nil {
		return nil, err
	}
	subject := caller.Subject.Relative(rs.Namespace.Name)
	if name, ok := subject.Account(); ok {
		owner := caller.Subject.AccountNamespace()
		ownName, _ := caller.Subject.Relative(owner).Account()
		account, _ := cmp.Or(rs.Named(owner), rs).Account(ownName)
		user.ID, user.Name, user.ApplicationUser = applicationUserPrefix+name, cmp.Or(account.Description, name), true
	}
	for _, group := range caller.Groups {
		user.Groups = append(user.Groups, UserGroup{string(group)})
	}
	for _, b := range rs.Bindings {
		if (b.Subject == subject || slices.Contains(caller.Groups, b.Subject)) && !slices.Contains(user.Roles, UserRole{b.Role}) {
			user.Roles = append(user.Roles, UserRole{b.Role})
		}
	}
	return user, nil
}
