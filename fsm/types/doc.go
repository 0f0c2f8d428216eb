// Package types holds the plain values that the state machine shares with other packages: ids, times,
// statuses and the stored form of an archived execution.
//
// It imports nothing from this module, so a package that needs only these values is not recompiled
// when the state machine changes. Package fsm has an alias for each name.
package types
