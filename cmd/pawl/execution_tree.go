package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// deleteTrees implements "execution delete --tree". It stops at the first tree that is refused.
func deleteTrees(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, roots []string, s *steering) (err error) {
	if s.query != "" {
		if roots, err = selected(ctx, c, s.query, true); err != nil {
			return err
		}
	}
	total := &apiv1.DeleteExecutionTreeResponse{}
	seen := map[string]bool{}
	for i, root := range roots {
		if seen[root] {
			continue // An earlier tree contained it.
		}
		req := &apiv1.DeleteExecutionTreeRequest{ExecutionId: root, Force: s.Force, DryRun: s.DryRun, RequestId: s.RequestId}
		if s.RequestId != "" && len(roots) > 1 {
			req.RequestId = fmt.Sprintf("%x", sha256.Sum256([]byte(s.RequestId+root)))
		}
		call, cancel := context.WithTimeout(cmd.Context(), g.timeout) // The timeout applies to each tree.
		res, err := c.Executions().DeleteTree(call, req)
		cancel()
		switch {
		case s.query != "" && errors.Is(err, pawl.ErrNotFound):
			continue // It was deleted after the query had selected it.
		case err != nil && i > 0 && !s.DryRun:
			return fmt.Errorf("stopped at %s after deleting %s: %w", root, count(int(total.Deleted), "execution"), err)
		case err != nil:
			return err
		}
		total.Deleted, total.Position = total.Deleted+res.Deleted, res.Position
		for _, id := range res.ExecutionIds {
			if seen[id] {
				total.Deleted-- // A dry run has already counted this subtree.
				continue
			}
			seen[id], total.ExecutionIds = true, append(total.ExecutionIds, id)
		}
	}
	return done(g, cmd, total, describeDeletedTrees(total, s.DryRun))
}

func describeDeletedTrees(res *apiv1.DeleteExecutionTreeResponse, dryRun bool) string {
	text := []byte("deleted ")
	if dryRun {
		text = []byte("would delete ")
	}
	text = append(text, count(int(res.Deleted), "execution")...)
	for _, id := range res.ExecutionIds {
		text = fmt.Appendf(text, "\n  %s", id)
	}
	if more := int(res.Deleted) - len(res.ExecutionIds); more > 0 {
		text = fmt.Appendf(text, "\n  and %d more", more)
	}
	return string(text)
}
