package server

import (
	"cmp"
	"strings"
)

// IsClientToken reports whether a value of PAWL_TOKEN is a client's token or JWT. Any other value is a
// join token. A server ignores the first kind, and clients ignore the second.
func IsClientToken(value string) bool {
	return strings.HasPrefix(value, "pawl_") || strings.Contains(value, ".")
}

// joinToken returns the join token, which has two setting names.
func (c *Config) joinToken() string { return cmp.Or(c.JoinToken, c.Token) }

func (c *Config) checkJoinToken() error {
	setting := "token"
	if c.JoinToken != "" {
		setting = "join_token"
	}
	if IsClientToken(c.joinToken()) {
		return c.bad(setting, `is a client token; create a join token with "pawl cluster token"`)
	}
	return nil
}
