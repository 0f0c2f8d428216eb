package fleet

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/pawlhq/pawl/cluster/guard"
)

// Turnover replaces every member with a new node that has an empty disk, starting with first. Each
// replacement begins as soon as the previous member has exited, without a wait for its successor's
// history. A temporary node takes the first place, so that the fleet ends at its old addresses.
func (f *Fleet) Turnover(ctx context.Context, first *Node) error {
	spare, err := f.extra("spare")
	if err != nil {
		return err
	}
	defer spare.Kill()
	others := slices.DeleteFunc(slices.Clone(f.Nodes), func(p *Node) bool { return p == first })
	next := spare
	for _, old := range slices.Concat([]*Node{first}, others, []*Node{spare}) {
		if err := f.succeed(ctx, old, next); err != nil {
			return err
		}
		next = old
	}
	return nil
}

// succeed starts next with an empty disk as the replacement of the running member old, and waits
// until next is ready and old has exited.
func (f *Fleet) succeed(ctx context.Context, old, next *Node) error {
	if err := os.RemoveAll(next.Dir); err != nil {
		return err
	}
	if err := f.join(ctx, next, old); err != nil {
		return fmt.Errorf("replace %s: %w", old.Name, err)
	}
	code, err := old.Ended(ctx)
	if err != nil {
		return err
	}
	if code != guard.ExitIdentity {
		return fmt.Errorf("%s was replaced and exited with %d, want %d: %s", old.Name, code, guard.ExitIdentity, old.LastLog())
	}
	return next.Ready(ctx)
}
