package access

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/types"
)

// Chain identifies one hash chain of the audit log. Each chain has its own capacity, so that many records of
// one kind cannot displace those of another. The values are stored.
type Chain uint8

// The chains.
const (
	// ChainAccess records changes of access and membership, logins, backups and exports.
	ChainAccess Chain = 1 + iota
	// ChainWork records changes of definitions and secrets, and operations on executions.
	ChainWork
	// ChainDenied records summaries of refused calls.
	ChainDenied
)

// Chains returns all chains.
func Chains() []Chain { return []Chain{ChainAccess, ChainWork, ChainDenied} }

// String returns the name of the chain in the API.
func (c Chain) String() string {
	switch c {
	case ChainAccess:
		return "access"
	case ChainWork:
		return "work"
	case ChainDenied:
		return "denied"
	}
	return ""
}

// ParseChain returns the chain with a name.
func ParseChain(name string) (Chain, bool) {
	return find(Chains(), func(c Chain) bool { return c.String() == name })
}

// Record is one entry of the audit log. It never contains a payload or a secret.
type Record struct {
	Chain Chain
	// Number counts the records of a chain from 1, without gaps.
	Number uint64
	// Index is the log index of the change.
	Index     uint64
	Time      int64
	Namespace types.Namespace
	Subject   Subject
	Token     TokenID
	// Source is the network address of the caller.
	Source string
	// Operation is the RPC or REST route that the caller used.
	Operation string
	// Action names the change independently of the API, such as "execution.terminate".
	Action string
	// Target names the changed object.
	Target string
	// Outcome is "ok", or the reason for a refusal.
	Outcome string
	// Count is the number of refused calls that a record of ChainDenied stands for, and otherwise 0.
	Count uint64
	// Previous is the Sum of the preceding record of the chain, and zero for the first record.
	Previous Hash
}

// Sum returns the SHA-256 of the record. The input is Previous, followed by Chain, Number, Index, Time,
// Namespace, Token and Count as 8 big-endian bytes each, followed by Subject, Source, Operation, Action,
// Target and Outcome, each preceded by its length in 8 big-endian bytes. This encoding is permanent.
func (r *Record) Sum() Hash {
	b := append(make([]byte, 0, 512), r.Previous[:]...)
	for _, n := range [...]uint64{uint64(r.Chain), r.Number, r.Index, uint64(r.Time), uint64(r.Namespace), uint64(r.Token), r.Count} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	for _, text := range [...]string{string(r.Subject), r.Source, r.Operation, r.Action, r.Target, r.Outcome} {
		b = append(binary.BigEndian.AppendUint64(b, uint64(len(text))), text...)
	}
	return sha256.Sum256(b)
}
