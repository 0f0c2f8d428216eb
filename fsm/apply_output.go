package fsm

// entryOutputIsBounded is the State version from which an entry defers its remaining work after maxEntryOutput.
const entryOutputIsBounded = Version13

const (
	// maxEntryOutput bounds the bytes that the templates of one entry produce. A node can spill only between entries,
	// and a fork can copy a large payload into each branch.
	maxEntryOutput = 32 << 20
	// smallOutput is the size up to which the units of work already bound the total.
	smallOutput = 1 << 10
)

// countOutput records the result of a template. A large result in a full entry uses up the current work budget.
func (s *State) countOutput(bytes int) {
	if s.scratch.produced += bytes; bytes > smallOutput && s.entryIsFull() {
		s.scratch.steps = min(s.scratch.steps, -MaxEntrySteps)
	}
}

func (s *State) entryIsFull() bool {
	return s.scratch.produced > maxEntryOutput && s.since(entryOutputIsBounded)
}
