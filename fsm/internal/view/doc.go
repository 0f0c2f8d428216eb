// Package view implements all reads of the state machine. A View is State at one log index, and any goroutine may read
// it without a lock. No read changes a table of the View, which a test checks. The payloads of executions are returned
// as MaskedJSON, unless a method's comment says otherwise.
//
// The API, the leader's background jobs and the built-in workers get a View from fsm.Machine. They use it to describe
// and search executions, and to check a command before they propose it. A dry run applies the real command to a private
// copy of the View, so it returns the same rejections.
//
// State does not contain archived executions. A Keeper encodes them for the archive, and Past is the interface through
// which they are read back. A Shelf overlays them on a View, so that the same methods can read them.
//
// Start reading at View, View.Execution, View.Search and DryRun.
package view
