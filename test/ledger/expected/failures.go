package expected

// failures lists the known faults. The list only shrinks: fix a new fault instead of adding it.
// When you fix a listed fault, delete its entry and keep its scripted case, which must then pass.
var failures = []Failure{
	// The family forward.

	// A callback's timeout runs while the step that sends its URL is failing, so an outage refunds the order.
	{Name: "outage-expires-a-callback", Family: "forward", Rule: "false timeout", Feature: "late callback URL"},
	// A read counts as an effect, so the next batch does not replace a keyed child whose payment was declined.
	{Name: "read-blocks-a-declined-item", Family: "forward", Rule: "missing work", Feature: "keyed child with a read"},

	// The family releases.

	// The stall after a replaced payment step advises dropped, which makes a paid order pay again.
	{Name: "replaced-step-pays-twice", Family: "releases", Rule: "duplicate payment", Feature: "replaced step that was dropped as advised"},
	// The retries of another service's step stay on its broken build, and no printed command moves them.
	{Name: "fix-misses-remote-retry", Family: "releases", Rule: "dead end", Feature: "remote retry on a replaced build"},
	// The manual's recipe for moving a step to another service omits the step's compensation.
	{Name: "moved-step-loses-refund", Family: "releases", Rule: "lost refund", Feature: "payment through a moved step"},
}
