package server

import (
	"cmp"

	"github.com/pawlhq/pawl/internal/keyring"
)

// joinToken returns the join token, which has two setting names.
func (c *Config) joinToken() string { return cmp.Or(c.JoinToken, c.Token) }

func (c *Config) checkJoinToken() error {
	setting := "token"
	if c.JoinToken != "" {
		setting = "join_token"
	}
	if keyring.IsClientToken(c.joinToken()) {
		return c.bad(setting, `is a client token; create a join token with "pawl cluster token"`)
	}
	return nil
}
