package pawl

import (
	"context"
	"fmt"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// ApplyOptions are the options of ApplyWith. The zero value behaves like Apply.
type ApplyOptions struct {
	// Overwrite replaces an operator's edit of a task type or a policy, and a different definition with
	// the same name and version. The new revision is an edit itself, so Apply does not replace it.
	Overwrite bool
	// IfAbsent skips the task types and policies that are already registered.
	IfAbsent bool
	// Reason is stored with the revisions of task types and policies.
	Reason string
}

// Apply registers a JSON or YAML document, or a list of documents. A document is a workflow
// definition, a task type, a policy, a schema, an integration, an event handler or a schedule.
//
// A program can call Apply whenever it starts. Its task types and policies are defaults: they replace
// earlier defaults, but not an operator's edit, which is any change through the CLI, the console or the
// REST API. Apply logs the documents that it skips for this reason.
//
// Applying an identical definition again succeeds. A different definition with the same name and
// version fails with ErrAlreadyExists, and the error shows the difference. Documents of the other kinds
// replace those with the same name.
//
// If a list contains a malformed document, nothing is registered. If the cluster rejects a
// document for another reason, the documents before it stay registered.
func (c *Client) Apply(ctx context.Context, source []byte) error {
	return c.ApplyWith(ctx, source, ApplyOptions{})
}

// ApplyWith is Apply with options.
func (c *Client) ApplyWith(ctx context.Context, source []byte, o ApplyOptions) error {
	res, err := c.definitions.Apply(ctx, &apiv1.ApplyDefinitionRequest{
		Source: string(source), Overwrite: o.Overwrite, AsDefault: !o.Overwrite, IfAbsent: o.IfAbsent, Reason: o.Reason,
	})
	if err != nil {
		return fmt.Errorf("apply definition: %w", err)
	}
	switch skipped := strings.Join(res.SkippedDocuments, ", "); {
	case skipped == "":
	case o.IfAbsent:
		c.log.Info("skipped documents that are already registered", "documents", skipped)
	default:
		c.log.Warn("skipped documents that an operator has edited; use ApplyOptions.Overwrite to replace them", "documents", skipped)
	}
	return nil
}
