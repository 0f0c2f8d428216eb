package server

import (
	"net/url"
	"strings"
)

// validPublicURL reports whether a path can be appended to the setting. An empty setting is valid.
func validPublicURL(text string) bool {
	u, err := url.Parse(text)
	return text == "" || err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil && !strings.ContainsAny(text, "?# ")
}
