// Package oidc authenticates people and workloads with OpenID Connect identity providers. Package transport
// calls it.
//
// ParseDocument validates the configuration of a provider. Issuers caches discovery documents and signing
// keys, and verifies the JWTs of workloads. Logins runs the authorization code flow for the console and the
// CLI. A login keeps no state on a node, so any node with the cluster key can finish it.
//
// An anonymous caller can cause only a bounded number of requests to an issuer, and no log entry. Errors contain
// no token, code or client secret. All types are safe for concurrent use.
package oidc
