//go:build unix

package ledger_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// keyVariants is the number of combinations of a repair and a child in the family keys.
const keyVariants = 6

func archivesAtOnce(language string) bool { return slices.Contains(fields(*archiveList), language) }

// generateKeys returns a scenario whose keyed child fails after a payment. A repair must then resume or replace that child.
func generateKeys(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 'k'))}
	s := scenario{seed: seed, family: "keys", async: g.oneIn(2), strict: g.oneIn(2), program: seq()}
	repair, refunds, nested := []string{"restart", "restart", "retry"}[seed%3], seed%3 != 1, seed%2 == 0
	refunded := func() *node {
		n := g.transfer("")
		n.Step, n.Undo = "book", "declared"
		return n
	}
	first := g.transfer("")
	if refunds {
		first = refunded()
	}
	child := g.wrap("child", "", seq(first, g.transfer("decline")))
	if child.Key = child.ID; nested {
		child = g.wrap("child", "", seq(child))
	}
	if repair == "restart" {
		s.append(refunded(), g.node("wait"))
	}
	s.append(child)
	s.add("repair-bank", "end")
	s.add(repair, "end")
	return s
}

// awaitsArchive reports whether a scenario of the family keys must wait, because a finished execution is still in memory.
// It ignores a completed root, which gets no repair.
func (r *run) awaitsArchive(ctx context.Context) bool {
	if r.family != "keys" || !archivesAtOnce(r.round.language) || r.completed(r.root) {
		return false
	}
	err := r.readExport(ctx) // The SDK does not retry a stream. After a pause of the node, the next poll continues it.
	for id, x := range r.executions {
		if (x == nil || x.Execution.Ended != nil) && !strings.Contains(r.exported, `"workflowId":"`+id) {
			if time.Since(r.progressed) > *idleTimeout {
				r.fail(violated("no progress", "execution %s has not been archived within %s; the error of the export is %v", id, *idleTimeout, err))
			}
			return true
		}
	}
	r.taken["archived"] = 1
	return false
}

// readExport appends the newly archived executions to r.exported.
func (r *run) readExport(ctx context.Context) error {
	stream, err := r.round.client.Executions().Export(ctx, &apiv1.ExportExecutionsRequest{Behind: r.exportedTo})
	if err != nil {
		return err
	}
	defer stream.Close()
	for stream.Receive() {
		if r.exported += string(stream.Msg().Data); stream.Msg().Next != "" {
			r.exportedTo = stream.Msg().Next
		}
	}
	return stream.Err()
}
