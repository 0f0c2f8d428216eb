package transport

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm/access"
)

// The OAuth protected resource metadata (RFC 9728) lets an MCP client find the identity provider that issues its token.
const (
	resourceMetadataPath  = "/.well-known/oauth-protected-resource" + mcpPath
	resourceMetadataRoute = "GET " + resourceMetadataPath
)

func (s *Server) serveResourceMetadata(w http.ResponseWriter, r *http.Request) {
	rs, err := s.gate.rules(r.Context())
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	resource := requestOrigin(r) + mcpPath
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

// challenge returns the WWW-Authenticate header for a request without a valid credential.
func (s *Server) challenge(r *http.Request) string {
	const bearer = `Bearer realm="pawl"`
	if r.URL.Path != mcpPath || len(issuersFor(s.gate.current().rules, requestOrigin(r)+mcpPath)) == 0 {
		return bearer
	}
	return bearer + ", resource_metadata=" + strconv.Quote(requestOrigin(r)+resourceMetadataPath)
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
