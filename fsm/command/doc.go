// Package command defines the input and output of the state machine: log entries, commands, results, events and
// rejections. The API boundary and the leader's jobs build commands, the cluster proposes them, and the state machine
// applies their effects. This package has no access to State, and uses no clock, randomness, I/O, goroutines or locks.
//
// Each command has a type, an encoding (its fields method), a validation and a row of properties in [Table]. A command
// is immutable once proposed. The same code validates it before it is proposed and when it is decoded, so every node
// rejects a malformed command in the same way. A rejected command changes nothing. An [Entry] carries the commands,
// and also supplies the time and the free worker slots.
//
// The numbers of commands and fields are permanent. A State [Version] gates each change to the effect of an entry, and
// a command must not be proposed before State has the version that [RequiredFeature] reports.
//
// Start reading at [Command], [Table], [Validate] and [Decode]. docs/internals/contributing.md has the checklist for
// adding a command.
package command
