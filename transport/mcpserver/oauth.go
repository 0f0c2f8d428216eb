package mcpserver

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
)

// MetadataPath is the URL path of the OAuth protected resource metadata (RFC 9728). An MCP client reads it to find the
// identity provider that issues its token.
const MetadataPath = "/.well-known/oauth-protected-resource" + Path

// ServeMetadata responds with the metadata, or with 404 if no identity provider has the endpoint as an audience.
func ServeMetadata(w http.ResponseWriter, r *http.Request, rs *access.Rules) {
	resource := requestOrigin(r) + Path
	issuers := issuersFor(rs, resource)
	if len(issuers) == 0 {
		http.Error(w, "no identity provider has the audience "+resource, http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(map[string]any{ // the client may have disconnected
		"resource": resource, "authorization_servers": issuers, "bearer_methods_supported": []string{"header"},
	})
}

// MetadataURL returns the URL of the metadata, or "" if no identity provider has the endpoint as an audience.
func MetadataURL(r *http.Request, rs *access.Rules) string {
	if len(issuersFor(rs, requestOrigin(r)+Path)) == 0 {
		return ""
	}
	return requestOrigin(r) + MetadataPath
}

// issuersFor returns the providers that accept a resource as an audience. An MCP client requests its token for that
// audience. Other providers, such as a Kubernetes cluster, could not log it in, and are not made public.
func issuersFor(rs *access.Rules, resource string) (issuers []string) {
	for i := range rs.Providers {
		if p := &rs.Providers[i]; slices.Contains(p.Audiences, resource) {
			issuers = append(issuers, p.Issuer)
		}
	}
	return issuers
}

func requestOrigin(r *http.Request) string {
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}
