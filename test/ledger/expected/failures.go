package expected

// failures lists the known faults. The list only shrinks: fix a new fault instead of adding it.
// When you fix a listed fault, delete its entry and keep its scripted case, which must then pass.
var failures = []Failure{
	// The family releases.

	// The retries of another service's step stay on its broken build, and no printed command moves them.
	{Name: "fix-misses-remote-retry", Family: "releases", Rule: "dead end", Feature: "remote retry on a replaced build"},
	// The manual's recipe for moving a step to another service omits the step's compensation.
	{Name: "moved-step-loses-refund", Family: "releases", Rule: "lost refund", Feature: "payment through a moved step"},
}
