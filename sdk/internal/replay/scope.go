package replay

import (
	"encoding/binary"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxLevels is the server's limit for the path of a branch. Deeper scopes share the path of their ancestor.
	maxLevels = 16
	// A pathKey has idBytes for the id of each level, followed by the same number of bytes for its item.
	idBytes    = 4
	levelBytes = 2 * idBytes
)

// scope is a branch as the server records it: the main branch, a spawned branch, or one item of a batch. The server
// uses it to determine which calls may depend on a failure.
type scope struct {
	parent *scope
	future *Future              // of a spawned branch; otherwise nil
	path   []*apiv1.BranchLevel // immutable, and shared with the scope's calls
	depth  int
	opened uint32 // the number of branches and batches that it has opened

	// sourceDepth is the depth of the innermost scope that encloses this one and the source of each outcome that it has received.
	sourceDepth int
	seenFailure uint32
	highest     int // the highest place of a record that it has used
}

// openScope returns the scope of a branch or a batch that the current branch opens.
func (m *Machine) openScope() *scope {
	parent := m.current.scope
	parent.opened++
	s := &scope{parent: parent, path: parent.path, depth: parent.depth + 1, sourceDepth: parent.depth + 1, seenFailure: parent.seenFailure}
	if m.current.joined() {
		s.sourceDepth = min(parent.sourceDepth, parent.depth-1)
	}
	if s.depth <= maxLevels {
		s.path = append(slices.Clip(s.path), &apiv1.BranchLevel{Id: parent.opened, OpenedAfter: m.received})
	}
	return s
}

// item returns the scope of an item, counted from 1, in the batch with the scope s.
func (s scope) item(number, items int, startedAfter uint32) *scope {
	if last := s.depth - 1; last < maxLevels {
		s.path = append(s.path[:last:last], &apiv1.BranchLevel{
			Id: s.path[last].Id, OpenedAfter: s.path[last].OpenedAfter, Item: uint32(number), Items: uint32(items), StartedAfter: startedAfter,
		})
	}
	return &s
}

// dependOn notes that s has received an outcome from other, or was interrupted by it.
func (s *scope) dependOn(other *scope) {
	s.sourceDepth = min(s.sourceDepth, other.sourceDepth, s.commonAncestor(other).depth)
}

func (s *scope) commonAncestor(other *scope) *scope {
	for s != other {
		if s.depth > other.depth {
			s = s.parent
		} else {
			other = other.parent
		}
	}
	return s
}

// receive notes that the scope has read the outcome of f.
func (s *scope) receive(f *Future) {
	switch s.dependOn(f.scope); {
	case f.Err != nil:
		s.seenFailure = max(s.seenFailure, f.scope.seenFailure)
	case f.branch != nil, f.Dropped:
	case f.canceled():
		s.sourceDepth = -1
	case f.record.Outcome != apiv1.RecordedCall_COMPLETED:
		s.seenFailure = max(s.seenFailure, f.record.Entry)
	}
}

// joined reports whether the next call of b may depend on a result of another branch.
func (b *branch) joined() bool { return b.scope.sourceDepth < b.scope.depth || b.canceled || b.doomed }

// annotate records in f that b has made its call.
func (b *branch) annotate(f *Future) {
	f.scope = b.scope
	f.call.Branch, f.call.BranchKnown, f.call.Joined, f.call.SeenFailure = b.scope.path, true, b.joined(), b.scope.seenFailure
}

// pathKey identifies a scope across runs. The key of an enclosing scope is a prefix of it.
func pathKey(path []*apiv1.BranchLevel) string {
	key := make([]byte, 0, len(path)*levelBytes)
	for _, level := range path {
		key = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(key, level.Id), level.Item)
	}
	return string(key)
}

// sharedLevels returns the length of the common prefix of two paths.
func sharedLevels(a, b []*apiv1.BranchLevel) (n int) {
	for n < min(len(a), len(b)) && a[n].Id == b[n].Id && a[n].Item == b[n].Item {
		n++
	}
	return n
}

// inOtherItems reports whether two paths lead to different items of one batch.
func inOtherItems(a, b []*apiv1.BranchLevel) bool {
	n := sharedLevels(a, b)
	return n < min(len(a), len(b)) && a[n].Id == b[n].Id && a[n].Item != 0 && b[n].Item != 0
}

// callSet holds records that a new call may repeat, unless it belongs to another item of their batch. The zero value is empty.
type callSet struct {
	paths  map[*record][]*apiv1.BranchLevel
	counts map[string]int // the members in each batch and in each item, by the prefix of their pathKey
}

func (s *callSet) add(r *record, path []*apiv1.BranchLevel) {
	if s.paths == nil {
		s.paths, s.counts = make(map[*record][]*apiv1.BranchLevel), make(map[string]int)
	}
	s.remove(r)
	s.paths[r] = path
	s.count(path, 1)
}

func (s *callSet) remove(r *record) {
	s.count(s.paths[r], -1)
	delete(s.paths, r)
}

func (s *callSet) count(path []*apiv1.BranchLevel, delta int) {
	visitItems(path, func(batch, item string) {
		s.counts[batch] += delta
		s.counts[item] += delta
	})
}

// conflict returns the reference name of the first member that a call with this path may repeat, or "". If there is none, its
// cost does not depend on the size of the set.
func (s *callSet) conflict(path []*apiv1.BranchLevel) (ref string) {
	remaining := len(s.paths)
	visitItems(path, func(batch, item string) { remaining -= s.counts[batch] - s.counts[item] })
	if remaining == 0 {
		return ""
	}
	var place int
	for r, other := range s.paths {
		if !inOtherItems(path, other) && (ref == "" || r.place < place || r.place == place && r.Ref < ref) {
			ref, place = r.Ref, r.place
		}
	}
	return ref
}

// visitItems calls visit with the keys of each batch and item on a path.
func visitItems(path []*apiv1.BranchLevel, visit func(batch, item string)) {
	key := pathKey(path)
	for i, level := range path {
		if level.Item != 0 {
			visit(key[:i*levelBytes+idBytes], key[:(i+1)*levelBytes])
		}
	}
}
