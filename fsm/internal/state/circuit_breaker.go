package state

import (
	"cmp"
	"math/bits"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Breaker is the circuit breaker of one key. The zero value is closed and remembers no failure.
type Breaker struct {
	// Results has one bit for each recent result, which is set for a failure. The lowest bit is the newest. Count is
	// their number, from the first failure on.
	Results    uint64
	Count      uint8
	LastResult types.Millis
	Worker     string // the worker of the last failure
	// Since is the first lease after the last change of state. The results of older leases are ignored.
	Since command.Lease
	// FirstProbe is the first lease after the breaker opened, and 0 while it is closed. All later leases are probes.
	FirstProbe command.Lease
	// Until is the time of the next probe. While a probe runs, it is the time at which another one may start.
	Until     types.Millis
	OpenFor   types.Millis  // the current open time, which doubles after each failed probe
	Probe     command.Lease // the newest probe while it runs, otherwise 0
	Successes uint8         // of probes since the last failure
}

func (b *Breaker) fields(f *store.Codec) {
	store.Num(f, 1, &b.Results)
	store.Num(f, 2, &b.Count)
	store.Signed(f, 3, &b.LastResult)
	store.Str(f, 4, &b.Worker)
	store.Num(f, 5, &b.Since)
	store.Num(f, 6, &b.FirstProbe)
	store.Signed(f, 7, &b.Until)
	store.Signed(f, 8, &b.OpenFor)
	store.Num(f, 9, &b.Probe)
	store.Num(f, 10, &b.Successes)
}

// Tripped reports whether the breaker is open or half-open.
func (b *Breaker) Tripped() bool { return b.FirstProbe != 0 }

// Rejects reports whether the breaker has tripped and allows no probe at a time.
func (b *Breaker) Rejects(now types.Millis) bool { return b.Tripped() && now < b.Until }

// Recent returns the number of failures and of results that count at a time.
func (b *Breaker) Recent(c *def.Breaker, now types.Millis) (failures, results int) {
	if !b.Tripped() && now-b.LastResult >= Seconds(c.MaxOpenSeconds) {
		return 0, 0
	}
	return bits.OnesCount64(b.Results << (def.MaxBreakerResults - c.Of)), min(int(b.Count), int(c.Of))
}

// Sparing tracks the attempts that do not count against retryCount: failed probes, and failures whose Retry-After
// paused a key.
type Sparing struct {
	Earlier uint8 // spared attempts before this one
	Role    sparingRole
}

// sparingRole numbers are stored.
type sparingRole uint8

const (
	notSpared     sparingRole = iota
	IsSpared                  // another attempt follows without a delay
	FollowsSpared             // it goes after all waiting tasks
)

// InheritSparing prepares the retry of an attempt, and reports whether that attempt was spared.
func (t *Task) InheritSparing(old *Task) bool {
	before := old.RareState().Spared
	if before == (Sparing{}) {
		return false
	}
	rare := t.RareState()
	if rare.Spared.Earlier = before.Earlier; before.Role == IsSpared {
		rare.Spared = Sparing{Earlier: before.Earlier + 1, Role: FollowsSpared}
	}
	t.Rare = &rare
	return before.Role == IsSpared
}

// FailFastKey lists a ready task under each of its limits whose policy has whileOpen: FAIL.
type FailFastKey struct {
	Limit LimitKey
	Task  types.TaskID
}

func compareFailFast(a, b FailFastKey) int {
	return cmp.Or(cmp.Compare(a.Limit, b.Limit), a.Task.Compare(b.Task))
}

func failFastFields(f *store.Codec, k *FailFastKey, _ *None) {
	store.Str(f, 1, &k.Limit)
	command.TaskIDField(f, 2, &k.Task)
}

// CircuitOpen starts the reason of a task that failed because its circuit was open.
const CircuitOpen = "circuit_open"

// RefusedByBreaker reports whether an open circuit has failed the attempt. That is no answer from the step.
func (t *Task) RefusedByBreaker() bool {
	return t.Status == types.TaskStatusFailedTerminal && t.DoneIndex == 0 && strings.HasPrefix(t.Reason, CircuitOpen)
}

// Seconds converts seconds to milliseconds.
func Seconds(n int32) types.Millis { return types.Millis(n) * 1000 }
