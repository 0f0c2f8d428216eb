// Package history stores archived executions on the disk of one node.
//
// A node adds them entry by entry, so the contents of a store are described by ranges of the log. Each
// block covers one range, and a range that no block covers is a hole. Check compares a store with the
// manifest in State. Package archive decides which holes matter, and fills them from peers.
//
// # Files
//
// The directory holds bbolt files, each for one period, so that expired executions leave with their file.
// Executions are written together in blocks, because a row for each costs ten times as much. A block has
// one row in each of these buckets, under the index after which it begins:
//
//	heads   its range, and its executions by number, time, id, key and checksum; held in memory
//	terms   a filter of the words and values by which searches select
//	blocks  the executions, compressed
//
// A large execution has only an index in its block. Its data is in the bucket chunks of the same file, and is
// written before the block. Every operation handles a few chunks at a time.
//
// The other buckets hold tombstones (back), files that are replaced (gone), and blocks that could not be
// read (damaged). Every value ends with a checksum of itself and its key. A file that cannot be opened is
// put aside, and its range becomes a hole.
//
// A store with data keys creates encrypted files, in which each chunk and each row of a block is a datakey envelope. The
// other rows hold only ids, log indexes and file names. Parts for other nodes and for backups are plaintext.
package history
