package fsm

import (
	"encoding/hex"

	"github.com/pawlhq/pawl/fsm/store"
)

// Version counts what entries mean. Nodes of different programs apply the same log while
// a cluster is upgraded, and an old log is applied anew by every later program, so an
// entry keeps the meaning it had: what has been changed holds from the entry on that
// raises the version of State, and that is proposed once every member, standbys included, knows it.
type Version uint16

// The versions, each with the first program that knows it.
const (
	Version1 Version = 1 + iota // commit 897863e, whose States do not name it
	Version2
	Version3  // executions leave State some time after their end
	Version4  // interventions are kept, HUMAN tasks are assigned, schedules count what they miss
	Version5  // large commands come in pieces; large executions leave State, and many leave sooner
	Version6  // the answers of an entry are kept in one row; results of scripts come in pieces
	Version7  // an execution with many records is not read while it leaves State
	Version8  // State lists the history that must exist; ids differ between clusters
	Version9  // access control and the audit log
	Version10 // durable functions, streams, short leases and idempotency keys of steps
	Version11 // policies, revisions, kept signals and compensations of JSON steps
	Version12 // tracing, the desired cluster size, and fixes for abandoned functions and reopened loops
	Version13 // compensations of functions on the server, stalls, and idempotency keys that survive a restore
	Version14 // the same rules for every start, fair limits across queues, and settings that belong to a function
	Version15 // checkpoints, request context, and triggers that are declared in code
	Version16 // requests, entities, callback URLs, delayed starts and options for calls
	Version17 // inline steps, rate limits by cost, MCP tools, and reruns with a given result
	Version18 // the same rules for every repair: placeholders, input defaults and unknown effects

	// Newest is the version that this program raises a cluster to.
	Newest = Version18
)

// since reports whether State is at v or above, so that what came with v holds.
func (s *State) since(v Version) bool { return s.version >= v }

// Version is what entries mean as of the View.
//
//go:noinline
func (v View) Version() Version { return stateOf(v).version }

// RaiseVersion lets what came with a version hold from here on. Programs that do not know
// the version stop at the entry.
type RaiseVersion struct {
	To   Version
	Seed uint64 // as in BeginTerm, for a cluster that is upgraded within a term
	// ValueSecret has ValueSecretSize random bytes if To is at least KeysSurviveRestores. State keeps the first one.
	ValueSecret []byte
}

func (c *RaiseVersion) fields(f *store.Codec) {
	version(f, 1, &c.To)
	store.Num(f, 2, &c.Seed)
	f.Bytes(3, &c.ValueSecret)
}

func (c *RaiseVersion) validate() *Rejection {
	if c.To <= Version1 || c.To > Newest {
		return badField("version", "must be 2 to ", itoa(int64(Newest)))
	}
	return nil
}

func (s *State) doRaiseVersion(c *RaiseVersion) (Result, *Rejection) {
	if c.To <= s.version {
		return Result{}, reject(Conflict, "version: must be above the current one")
	}
	if s.version == Version1 {
		s.raised = s.index
	}
	if s.version < Version3 && c.To >= Version3 {
		s.push(item{kind: itemDormant})
	}
	if s.version < settingsBelongToFunctions && c.To >= settingsBelongToFunctions && s.since(DurableFunctions) && s.definitions.Len() > 1 {
		s.push(item{kind: itemShareMasks})
	}
	if s.version < historyManifest && c.To >= historyManifest {
		s.beginManifest()
	}
	if s.version >= idleLimitsAreRemoved && s.version < uniformAdmission && c.To >= uniformAdmission && s.parked.Len() > 0 {
		s.wakeLimits("") // finds existing deadlocks
	}
	if s.version < idleLimitsAreRemoved && c.To >= idleLimitsAreRemoved {
		s.wakeLimits("")
	}
	if s.version < policiesStopPollClocks && c.To >= policiesStopPollClocks && s.policies.Len() > 0 {
		s.wakeLimits("") // sets limit.blocked, and reports QueueReady.PolicyBacklog
	}
	if s.version < keysIdentifyWork && c.To >= keysIdentifyWork && s.executions.Len() > 0 {
		s.keyHistory = &keyHistory{upgraded: s.index}
	}
	s.version = c.To
	if s.valueSecret == "" && s.since(KeysSurviveRestores) {
		s.valueSecret = hex.EncodeToString(c.ValueSecret)
	}
	if s.since(IDsAreSeeded) {
		s.seedIDs(c.Seed)
	}
	return Result{}, nil
}

// version is a version that this program knows.
func version(f *store.Codec, tag int, v *Version) {
	n := uint32(*v)
	if store.Num(f, tag, &n); n > uint32(Newest) {
		f.Fail(ErrVersion)
		return
	}
	if f.Reading() {
		*v = Version(n)
	}
}
