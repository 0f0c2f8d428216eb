// Package explain reports why a task or an execution is waiting. Each Reason has a kind for programs and a text for
// people.
//
// The package never changes State. The work and the size of an explanation are limited by MaxSteps, MaxReasons and
// MaxDepth, so the explanation of a large execution may be incomplete.
//
// The package view calls it for View.Explain, View.ExplainExecution and View.Inspect.
//
// Start reading at Reason, Explainer.ExecutionAndTasks and Explainer.Task.
package explain
