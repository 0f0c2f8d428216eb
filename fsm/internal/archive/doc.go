// Package archive moves finished executions from State to the archive, and loads them again when a command needs them.
// It also implements retention, deletion, and the packing and spilling of idle rows.
//
// Archiving, loading, spilling, purging and verification iterate over OwnedTables, which has one declaration for each
// table that an execution owns.
//
// The package never reads or writes the archive's files. An applied entry reports the executions that it has archived,
// and a command carries the data or the evidence that its proposer has read. Loading has no visible effect until a
// command changes the execution. Packing and spilling are local to a node, and are not part of the replicated State.
//
// The package apply calls the commands and agenda items, and view encodes and decodes archived executions with this
// package. Start reading at OwnedTables, EvictDue, RecallExecution and Purge.
package archive
