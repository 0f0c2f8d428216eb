package state

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// IdleReviewInterval is the longest time for which a namespace stays idle. Periodic work must begin at a multiple of it.
const IdleReviewInterval types.Millis = 1_000

// IdleNamespaces records the namespaces that entries skip, because a visit would change nothing. It is derived data: no
// result and no digest depends on it. In the zero value, every namespace is active.
type IdleNamespaces struct {
	// Until is the cluster time at which all namespaces become active again.
	Until types.Millis
	// Earliest has the idle namespaces with the earliest timer and the earliest archiving time. It is valid unless Changed is set.
	Earliest []*NamespaceData
	Changed  bool

	// active has the positions of the active namespaces in State.namespaces, in ascending order. Nil means all of them.
	active []int
}

// ActivateAll makes every namespace active.
func (s *State) ActivateAll() { s.Idle = IdleNamespaces{} }

// Activate makes a namespace active, if it exists.
func (s *State) Activate(n types.Namespace) {
	if s.Idle.active == nil {
		return
	}
	position, exists := s.position(n)
	if i, active := slices.BinarySearch(s.Idle.active, position); exists && !active {
		s.Idle.active, s.Idle.Changed = slices.Insert(s.Idle.active, i, position), true
	}
}

// MarkIdle makes the namespaces for which isIdle returns true idle until a time. The default namespace stays active.
func (s *State) MarkIdle(until types.Millis, isIdle func(*NamespaceData) bool) {
	s.Idle = IdleNamespaces{Until: until, Changed: true, active: []int{0}}
	for i := 1; i < len(s.namespaces); i++ {
		if !isIdle(s.namespaces[i]) {
			s.Idle.active = append(s.Idle.active, i)
		}
	}
}

// ActiveNamespaces yields the data of the active namespaces, ordered by number.
func (s *State) ActiveNamespaces(yield func(*NamespaceData) bool) { s.activeFrom(0, yield) }

// IdleNamespaces yields the data of the idle namespaces, ordered by number.
func (s *State) IdleNamespaces(yield func(*NamespaceData) bool) {
	for i, x := range s.namespaces {
		if _, active := slices.BinarySearch(s.Idle.active, i); s.Idle.active != nil && !active && !yield(x) {
			return
		}
	}
}

// EnterActive is EnterEach without the idle namespaces. The others keep their order. yield must not activate a namespace.
func (s *State) EnterActive(yield func(types.Namespace) bool) {
	if len(s.namespaces) == 1 {
		_ = s.isView || yield(s.Namespace)
		return
	}
	current := s.NamespaceData
	s.activeFrom(int(s.Index%uint64(len(s.namespaces))), func(x *NamespaceData) bool {
		s.NamespaceData = x
		return s.isView || yield(s.Namespace)
	})
	s.NamespaceData = current
}

// activeFrom yields the active namespaces from a position on, and then those before it.
func (s *State) activeFrom(first int, yield func(*NamespaceData) bool) {
	active, n := s.Idle.active, len(s.namespaces)
	if active != nil {
		first, _ = slices.BinarySearch(active, first)
		n = len(active)
	}
	for i := range n {
		position := (first + i) % n
		if active != nil {
			position = active[position]
		}
		if !yield(s.namespaces[position]) {
			return
		}
	}
}
