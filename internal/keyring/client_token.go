package keyring

import "strings"

// IsClientToken reports whether a value of PAWL_TOKEN is a client's token or JWT. Any other value is a
// join token. A server ignores the first kind, and clients ignore the second.
func IsClientToken(value string) bool {
	return strings.HasPrefix(value, "pawl_") || strings.Contains(value, ".")
}
