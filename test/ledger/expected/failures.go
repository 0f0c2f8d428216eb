package expected

// failures lists the known faults. The list only shrinks: fix a new fault instead of adding it.
// When you fix a listed fault, delete its entry and keep its scripted case, which must then pass.
var failures = []Failure{
	// The family forward.

	// The family releases.
}
