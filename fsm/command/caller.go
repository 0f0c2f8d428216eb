package command

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// CallerID identifies the workers that may run a task. It is a hash, so that offers stay small, and its two lowest bits
// give its kind. The value 0 stands for tasks that any worker may run. The values are stored.
//
//   - An odd id stands for all versions of a function, or all methods of an entity type. Unnamed workers run its tasks if
//     they serve that function, or no function at all.
//   - ApplicationCaller stands for the workers of a named application.
//   - PoolCaller stands for all unnamed workers, and for the named ones that share a step.
type CallerID uint64

const (
	callerKindMask CallerID = 3
	poolKind       CallerID = 2
	// UnnamedCaller is the pool that no named worker joins.
	UnnamedCaller = poolKind
)

// ApplicationCaller returns the caller id of a named application.
func ApplicationCaller(name string) CallerID {
	return CallerID(store.HashPayload([]byte(name)))&^callerKindMask | (callerKindMask + 1)
}

// PoolCaller returns the caller id for a name that no named application owns.
func PoolCaller(name string) CallerID { return ApplicationCaller(name) | poolKind }

// IsApplication reports whether c comes from ApplicationCaller.
func (c CallerID) IsApplication() bool { return c != 0 && c&callerKindMask == 0 }

// IsOpenToUnnamed reports whether an unnamed worker that does not list c may run its tasks.
func (c CallerID) IsOpenToUnnamed(hasFunctions bool) bool {
	return c&callerKindMask == poolKind || !hasFunctions && !c.IsApplication()
}

// ApplicationAmong returns the application among the callers of a worker or an offer, or 0.
func ApplicationAmong(callers []CallerID) CallerID {
	if i := slices.IndexFunc(callers, CallerID.IsApplication); i >= 0 {
		return callers[i]
	}
	return 0
}
