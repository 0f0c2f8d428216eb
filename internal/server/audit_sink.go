package server

import (
	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/transport"
)

// auditSink returns the leader job that publishes audit records in the JSON form of the API.
func (n *Node) auditSink() builtin.Duty {
	return builtin.AuditSink(builtin.AuditSinkConfig{
		Views: n.parts.Reads, Proposer: n.parts.Proposer, Encode: transport.AuditJSON, Publish: n.broker.Publish, Log: n.log,
	})
}
