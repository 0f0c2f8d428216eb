// Package state defines the data of the state machine: its rows, keys, tables and savepoints, and the simple lookups
// that several packages share. All higher packages of fsm use it, and they decide the effect of a command.
//
// Only the goroutine that applies entries changes a State. Readers on any goroutine use a snapshot, which is State at
// one index. A record may be shared with a snapshot, so get a writable one from its table's Mut before changing it.
// Nodes that apply the same entries have identical States and digests, because iteration follows the order of the
// tables and ids are derived from the log index. Packing and spilling are local to a node and do not change the digest.
//
// The packages store and table implement the tables, the undo log, the digest and the encoding. Table numbers and field
// numbers are a stored format, and are never reused. A State version gates each change to the effect of an entry; see
// State.Since. A "record" of an execution is a Task, which is one attempt at one step.
//
// Start reading at State, Tables.Enter, Execution and Task.
package state
