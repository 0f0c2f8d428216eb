package server

import (
	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport"
)

// auditSink returns the leader job that publishes audit records in the JSON form of the API.
func (n *Node) auditSink(to *broker.Publisher) builtin.Duty {
	encode := func(r *access.Record) ([]byte, error) { return transport.AuditJSON(n.parts.Replica.View(), r) }
	return builtin.AuditSink(builtin.AuditSinkConfig{
		Views: n.parts.Reads, Proposer: n.parts.Proposer, Encode: encode, Publish: to.Publish, Log: n.log,
	})
}
