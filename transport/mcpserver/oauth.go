package mcpserver

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
)

// MetadataPath is the URL path of the OAuth protected resource metadata (RFC 9728). An MCP client reads it to find the
// identity provider that issues its token.
const MetadataPath = MetadataRoot + Path

// MetadataRoot starts the path of the metadata of every resource.
const MetadataRoot = "/.well-known/oauth-protected-resource"

// Metadata describes the endpoint as an OAuth protected resource.
type Metadata struct {
	Resource string `json:"resource"`
	// Issuers lists the providers that accept Resource as an audience. Other providers, such as a Kubernetes cluster,
	// could not log a client in, and are not made public.
	Issuers []string `json:"authorization_servers"`
	Scopes  []string `json:"scopes_supported,omitempty"`
	Methods []string `json:"bearer_methods_supported"`

	url string // of this document
}

// MetadataFor returns the metadata for the URL of a request. If no provider has that audience, it uses the public URL,
// because a proxy may have replaced the host. prefix selects a namespace, or is empty.
func MetadataFor(r *http.Request, rs *access.Rules, publicURL, prefix string) Metadata {
	m := metadataAt(requestOrigin(r), prefix, rs)
	if len(m.Issuers) == 0 && publicURL != "" {
		return metadataAt(strings.TrimRight(publicURL, "/"), prefix, rs)
	}
	return m
}

func metadataAt(base, prefix string, rs *access.Rules) Metadata {
	m := Metadata{Resource: base + prefix + Path, url: base + MetadataRoot + prefix + Path, Methods: []string{"header"}}
	for i := range rs.Providers {
		if p := &rs.Providers[i]; slices.Contains(p.Audiences, m.Resource) {
			if len(m.Issuers) == 0 { // Clients use the first provider, which could refuse the scopes of another.
				m.Scopes = p.Scopes
			}
			m.Issuers = append(m.Issuers, p.Issuer)
		}
	}
	return m
}

// Serve responds with the metadata, or with 404 if it has no issuer.
func (m Metadata) Serve(w http.ResponseWriter) {
	if len(m.Issuers) == 0 {
		http.Error(w, "no identity provider has the audience "+m.Resource+"; add it to a provider, or set public_url if clients use another URL", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(m) // the client may have disconnected
}

// ChallengeParameters returns the text to append to a WWW-Authenticate header. It is empty without an issuer.
func (m Metadata) ChallengeParameters() string {
	if len(m.Issuers) == 0 {
		return ""
	}
	parameters := ", resource_metadata=" + strconv.Quote(m.url)
	if len(m.Scopes) > 0 {
		parameters += ", scope=" + strconv.Quote(strings.Join(m.Scopes, " "))
	}
	return parameters
}

func requestOrigin(r *http.Request) string {
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}
