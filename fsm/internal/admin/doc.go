// Package admin applies the commands that administer a cluster: access control, the audit log, secrets, environment
// variables and cluster membership.
//
// No token or binding outlives its account, identity provider or role. The audit log consists of hash chains of limited
// length. Secrets are stored encrypted, and a replaced value is kept for a limited time so that it can still be masked.
// The package access defines the types of access control and evaluates permissions.
//
// The package apply calls the command functions, and then AuditCommand for a command that has taken effect. The
// packages that build or read payloads call the functions for secret references.
//
// Start reading at IssueToken, AuditCommand, PutSecret and AdmitMember.
package admin
