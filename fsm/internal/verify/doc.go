// Package verify checks the invariants of State: counters equal a recount, index rows match the rows that they refer
// to, and all open work has something that will advance it.
//
// The checks never change a table, and return the first violation as an error. Some features keep their checks in their
// own packages, and this package calls them.
//
// Machine.Verify and View.Verify run the checks, and the state machine tests do so after each entry. The package apply
// calls NoteTouched, so that a check can be limited to the executions that the last entry has changed.
//
// Start reading at State, All and verifyExecution.
package verify
