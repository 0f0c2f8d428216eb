package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/internal/admin"
)

// AuditChain describes a chain.
//
//go:noinline
func (v View) AuditChain(chain access.Chain) admin.AuditChain {
	return admin.DescribeAuditChain(StateOf(v), chain)
}

// AuditSink returns the sink of the audit log, or an empty string.
//
//go:noinline
func (v View) AuditSink() string { return admin.SettingsOfAccess(StateOf(v)).AuditSink }

// AuditRecords returns the stored records of a chain, starting at a number. With descending set, it goes
// towards older records, and 0 starts at the newest.
//
//go:noinline
func (v View) AuditRecords(chain access.Chain, from uint64, descending bool) iter.Seq[access.Record] {
	return admin.AuditRecords(StateOf(v), chain, from, descending)
}
