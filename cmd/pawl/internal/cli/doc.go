// Package cli has the code that the commands of pawl share: global flags, contexts and credentials, connections,
// input and output, exit codes, hints, shell completion and dry runs. It also sets the heap limit of the process.
//
// A command receives the [Globals], and calls the cluster through [Globals.Call], or through [Globals.Change] if it
// supports --dry-run. It prints to the writers of its Cobra command, where a [Screen] escapes untrusted text.
//
// The package defines no command, and does not import the server.
package cli
