package security

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// MaxChainProblems limits the problems that are reported for one chain.
const MaxChainProblems = 10

// AuditHead is the hash of one record, which covers all earlier records of its chain.
type AuditHead struct {
	Chain  access.Chain
	Number uint64
	Hash   access.Hash
}

func (h AuditHead) String() string { return fmt.Sprintf("%s:%d:%x", h.Chain, h.Number, h.Hash[:]) }

// ParseAuditHead reads the result of AuditHead.String.
func ParseAuditHead(text string) (h AuditHead, ok bool) {
	name, rest, _ := strings.Cut(text, ":")
	number, hash, _ := strings.Cut(rest, ":")
	h.Chain, ok = access.ParseChain(name)
	h.Number, _ = strconv.ParseUint(number, 10, 64)
	h.Hash = parseAuditHash(hash)
	return h, ok && h.Number > 0 && h.String() == text
}

// parseAuditHash decodes as much of a hash as is valid. Callers detect an invalid text by comparing hashes.
func parseAuditHash(text string) (h access.Hash) {
	b, _ := hex.DecodeString(text)
	copy(h[:], b)
	return h
}

// recomputeHash returns the hash of a record's fields, and whether it equals the hash that the record states.
func recomputeHash(m *apiv1.AuditRecord) (hash access.Hash, matches bool) {
	chain, _ := access.ParseChain(m.Chain)
	token, _ := access.ParseTokenID(m.TokenId)
	r := access.Record{
		Chain: chain, Number: m.Number, Index: m.Index, Time: m.Time.AsTime().UnixMilli(), Namespace: fsm.Namespace(m.NamespaceNumber),
		Subject: access.Subject(m.Subject), Token: token, Source: m.Source, Operation: m.Operation, Action: m.Action,
		Target: m.Target, Outcome: m.Outcome, Count: m.Count, Previous: parseAuditHash(m.PreviousHash),
	}
	hash = r.Sum()
	// The conversion above drops invalid values, so a change to such a value would not change the hash.
	exact := token.String() == m.TokenId && (m.Namespace == fsm.DefaultNamespaceName) == (m.NamespaceNumber == 0) && hex.EncodeToString(r.Previous[:]) == m.PreviousHash &&
		m.Time.GetNanos()%1e6 == 0
	return hash, exact && hex.EncodeToString(hash[:]) == m.Hash
}

// ChainCheck verifies the records of one chain, which arrive in ascending order but may be repeated.
type ChainCheck struct {
	Name     string   `json:"name"`
	First    uint64   `json:"first"`
	Last     uint64   `json:"last"`
	Head     string   `json:"head"` // empty without records, or with problems
	Problems []string `json:"problems"`

	chain  access.Chain
	hashes map[uint64]access.Hash // by record number
	// altered is set by any problem other than missing records.
	altered bool
}

func newChainCheck(chain access.Chain) *ChainCheck {
	return &ChainCheck{Name: chain.String(), Problems: []string{}, chain: chain, hashes: map[uint64]access.Hash{}}
}

func (c *ChainCheck) problemf(format string, args ...any) {
	c.altered = true
	c.gapf(format, args...)
}

// gapf reports missing records. They may have been removed, or be hidden from the reader.
func (c *ChainCheck) gapf(format string, args ...any) {
	if c.Head = ""; len(c.Problems) < MaxChainProblems {
		c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
	}
}

// add checks a record, and its link to the preceding one. The record's number must be at least 1.
func (c *ChainCheck) add(m *apiv1.AuditRecord) {
	hash, matches := recomputeHash(m)
	if !matches {
		c.problemf("record %d does not match its hash", m.Number)
		hash = parseAuditHash(m.Hash) // the next record is then not reported too
	}
	previous := parseAuditHash(m.PreviousHash)
	switch known, repeated := c.hashes[m.Number]; {
	case repeated && known != hash:
		c.problemf("record %d appears twice with different contents", m.Number)
		return
	case m.Number <= c.Last:
		if !repeated {
			c.problemf("record %d is out of order", m.Number)
		}
		return
	case c.Last == 0 && m.Number > 1:
		c.hashes[m.Number-1] = previous // a kept head may name the record just before the oldest one
	case m.Number > c.Last+1:
		c.gapf("records %d to %d are missing", c.Last+1, m.Number-1)
	case previous != c.hashes[c.Last]:
		c.problemf("record %d does not contain the hash of the preceding record", m.Number)
	}
	if c.Last == 0 {
		c.First = m.Number
	}
	c.Last, c.hashes[m.Number] = m.Number, hash
	if len(c.Problems) == 0 {
		c.Head = AuditHead{c.chain, c.Last, hash}.String()
	}
}

// Compare checks that the chain contains each of the heads that belong to it.
func (c *ChainCheck) Compare(heads ...AuditHead) {
	for _, h := range heads {
		switch hash, present := c.hashes[h.Number]; {
		case h.Chain != c.chain:
		case h.Number > c.Last:
			c.gapf("the chain ends at record %d, before the head at record %d", c.Last, h.Number)
		case !present:
			c.gapf("the head at record %d cannot be checked, because that record is not available", h.Number)
		case hash != h.Hash:
			c.problemf("record %d differs from the head, so it or an earlier record has changed", h.Number)
		}
	}
}
