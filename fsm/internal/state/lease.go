package state

import (
	"bytes"
	"cmp"
	"math"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// LeaseKey lists a leased task under the node and the boot that hold its lease.
type LeaseKey struct {
	Node types.NodeID
	Boot uint32
	Task types.TaskID
}

func compareLease(a, b LeaseKey) int {
	switch {
	case a.Node != b.Node:
		return bytes.Compare(a.Node[:], b.Node[:])
	case a.Boot != b.Boot:
		return cmp.Compare(a.Boot, b.Boot)
	}
	return a.Task.Compare(b.Task)
}

func leaseRowFields(f *store.Codec, k *LeaseKey, l *command.Lease) {
	f.Fixed(1, k.Node[:])
	store.Num(f, 2, &k.Boot)
	command.TaskIDField(f, 3, &k.Task)
	store.Num(f, 4, l)
}

// LeaseKey returns the key of a leased task in the table Leases.
func (t *Task) LeaseKey() LeaseKey {
	return LeaseKey{Node: t.Holder.Node, Boot: t.Holder.Boot, Task: t.ID}
}

// Layout of a lease: incarnation 6, index 43, ordinal 14.
const (
	MaxLeaseIndex   = 1<<43 - 1
	MaxLeaseOrdinal = 1<<14 - 1
)

// NewLease returns the lease with an ordinal in the entry at index. It panics if a field is out of range.
func NewLease(index uint64, incarnation uint8, ordinal uint32) command.Lease {
	if index > MaxLeaseIndex || ordinal > MaxLeaseOrdinal || incarnation > command.MaxIncarnation {
		panic("fsm: lease field out of range")
	}
	return command.Lease(uint64(incarnation)<<57 | index<<14 | uint64(ordinal))
}

// LeasedToWorker reports whether a worker is running the attempt.
func (t *Task) LeasedToWorker() bool { return t.Place == PlaceLeased && t.Job == JobNone }

// NoResponseTimeout is the value of Task.Response for a lease that was granted without a response timeout.
const NoResponseTimeout = math.MaxUint32

// ResponseTimeout returns the response timeout of a leased task in seconds, or 0 for none. It never gets shorter
// during a lease, because the worker renews the lease at the interval that it received with the task.
func (t *Task) ResponseTimeout(tt *def.TaskType) int64 {
	if t.Response == NoResponseTimeout || tt.ResponseTimeout <= 0 {
		return 0
	}
	return max(tt.ResponseTimeout, int64(t.Response))
}

// ResponseTimeoutPrefix starts the reason of an attempt whose worker stopped responding.
const ResponseTimeoutPrefix = "responseTimeout: "

// RenewalTime returns the time within which the worker of a leased task must renew its lease, or 0 for no limit.
func (t *Task) RenewalTime(tt *def.TaskType) types.Millis {
	if t.ShortLease != 0 {
		return types.Millis(t.ShortLease)
	}
	return command.AddSeconds(0, t.ResponseTimeout(tt))
}

// LostWorkerPrefix starts the reason of an attempt whose worker stopped renewing its lease.
const LostWorkerPrefix = "worker "

// LeaseExpired reports whether an attempt timed out because its worker stopped responding.
func (t *Task) LeaseExpired() bool {
	return t.Status == types.TaskStatusTimedOut &&
		(t.RareState().Lost || strings.HasPrefix(t.Reason, ResponseTimeoutPrefix) || t.Last != 0 && strings.HasPrefix(t.Reason, LostWorkerPrefix))
}

// SupersededWorkers returns the workers that had the task before a rerun and never reported. The result is read only.
func (t *Task) SupersededWorkers() []string {
	if t.Rare == nil || t.Rare.Superseded == nil {
		return nil
	}
	return *t.Rare.Superseded
}

func (r *RareState) supersededFields(f *store.Codec) {
	if r.Superseded == nil && f.Has(82) {
		r.Superseded = new([]string)
	}
	if r.Superseded != nil {
		store.Each(f, 82, r.Superseded, store.Str)
	}
}
