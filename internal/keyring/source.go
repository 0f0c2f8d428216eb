package keyring

import "sync/atomic"

// Source holds the current Ring of a node. A nil Source belongs to a node without a cluster key: its
// Ring is nil and never changes.
type Source struct{ current atomic.Pointer[generation] }

// generation is one Ring, and a channel that is closed when the Ring is replaced.
type generation struct {
	ring     *Ring
	replaced chan struct{}
}

// NewSource returns a Source that starts with a Ring.
func NewSource(r *Ring) *Source {
	s := &Source{}
	s.current.Store(&generation{ring: r, replaced: make(chan struct{})})
	return s
}

// Ring returns the current Ring.
func (s *Source) Ring() *Ring {
	r, _ := s.Watch()
	return r
}

// Watch returns the current Ring, and a channel that is closed when another Ring replaces it.
func (s *Source) Watch() (*Ring, <-chan struct{}) {
	if s == nil {
		return nil, nil
	}
	g := s.current.Load()
	return g.ring, g.replaced
}

// Replace makes a Ring the current one, and reports whether it differs from the previous Ring.
func (s *Source) Replace(r *Ring) bool {
	if s.Ring().Equal(r) {
		return false
	}
	close(s.current.Swap(&generation{ring: r, replaced: make(chan struct{})}).replaced)
	return true
}
