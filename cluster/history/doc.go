// Package history keeps executions that have left State, on the disk of their node.
//
// Every node is told of them entry by entry, so what a store holds is told by ranges of the log:
// each block covers one, and what no block covers is missing. Nothing else has to be kept in
// step. A node that was away, or whose file is damaged, has a hole, and asks others for it.
//
// # Files
//
// A folder holds bbolt files, each of one period, so that what has expired leaves with its file.
// Executions are written together in blocks, because a row for each costs ten times as much; a
// block has one row in each of these buckets, under the index that it begins behind:
//
//	heads   what it covers, and what is in it by number, time, id and idempotency key; held in memory
//	terms   a filter of the words and values by which searches may select
//	blocks  the executions, compressed
//
// Others hold what came back into State or was deleted (back), files that were given up (gone)
// and blocks that could not be read any more (damaged). Every value ends with a checksum of
// itself and its key. What a file that cannot be opened held is a hole; the file is put aside.
package history
