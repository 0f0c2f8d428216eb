package workload

import (
	"context"
	"encoding/json"
)

// Own is a user-supplied workflow whose tasks are run by the user's worker processes.
type Own struct {
	Name      string          // the definition's name
	Documents []string        // JSON documents to register first
	Input     json.RawMessage // the input of each execution
	Clients   int             // number of clients; each runs one execution at a time
}

// kind returns the workload that runs the workflow.
func (o *Own) kind() *kind {
	return &kind{
		name: o.Name, documents: o.Documents, clients: o.Clients,
		turn: func(ctx context.Context, c *client) error {
			e, err := c.start(ctx, o.Name, o.Input)
			if err != nil {
				return err
			}
			return c.end(ctx, e)
		},
	}
}
