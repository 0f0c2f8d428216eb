// Package archive gives a node correct access to archived executions, whatever its own disk holds.
//
// Package history stores them. State's manifest says which of them must exist. An Archive compares the
// two, and calls each difference a gap:
//
//   - A read that does not depend on a gap is answered locally. Any other is answered by a peer, or fails
//     with a *fsm.IncompleteHistoryError. No answer is ever computed from incomplete history.
//   - Run backfills gaps from peers, scrubs the blocks, and applies the retention rules.
//   - Holdings tells whether a gap is being copied or lost, and whether a member may leave.
//
// Loader attaches the evidence from the archive that commands need, and loads the executions that they
// name. Only package cluster opens an Archive.
package archive
