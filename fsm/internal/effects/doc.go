// Package effects decides whether a durable function has left or undone an effect, such as a payment. The state
// machine uses it before it retries, reruns or replaces an execution.
//
// Each analysis reads a History, changes nothing, and stops at a row limit that the caller chooses. It returns Yes, No
// or Unknown, the call that decided the answer, and the number of rows that it read. Unknown never means safe.
//
// AnalyzeRetry finds the calls that depend on a retried failure, and Plan collects the decisions of a repair.
//
// Answers and costs are replicated behaviour, so a change to either needs a State version.
package effects
