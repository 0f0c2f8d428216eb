package workload

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
)

// Listing is every execution of the history workload, as one node lists them after a run.
type Listing struct {
	Source     string   `json:"source"` // a node, or the restored cluster
	Executions []Listed `json:"executions"`
	// Total is the number of executions that the node counted.
	Total int64 `json:"total"`
	// Error is the reason why the listing is missing, or why the node's own copy is incomplete.
	Error string `json:"error,omitempty"`
}

// Listed is one execution of a Listing.
type Listed struct {
	ID    string `json:"id"`
	Key   string `json:"key"`
	State string `json:"state"` // see describe
}

// describe returns the status of an execution, followed by the reason if it was terminated.
func describe(e *apiv1.Execution) string {
	return strings.TrimSpace(e.Status.String() + " " + e.Reason)
}

// settleWithin bounds the wait for event handlers and for the backfill of a node's history.
const settleWithin = 30 * time.Second

// listEveryNode waits until the event handler has started its executions, and lists each node.
func listEveryNode(ctx context.Context, c *client) error {
	if c.run.Healed != nil {
		select {
		case <-c.run.Healed:
		case <-ctx.Done():
		}
	}
	c.run.mu.Lock()
	published := replayLedger(c.run.ops).published
	c.run.mu.Unlock()
	settling, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	for handled := false; !handled && Pause(settling, visitPause) == nil; {
		found, _, err := listAll(settling, c.Executions(), &apiv1.ListExecutionsRequest{Definition: handledDefinition})
		handled = err == nil && len(found) >= len(published)
	}
	c.run.listings = make([]Listing, len(c.run.Addresses))
	var all sync.WaitGroup
	for i, address := range c.run.Addresses {
		all.Go(func() { c.run.listings[i] = c.run.ListHistory(ctx, "node "+address, address) })
	}
	all.Wait()
	return ctx.Err()
}

// ListHistory lists the executions of the history workload on the node at address, once the node
// has its complete history. It waits up to settleWithin for that, and reports errors in the Listing.
func (r *Run) ListHistory(ctx context.Context, source, address string) Listing {
	deadline := time.Now().Add(settleWithin)
	for {
		l := Listing{Source: source}
		err := l.read(ctx, r.HTTP, address)
		if err == nil {
			return l
		}
		if time.Now().After(deadline) || Pause(ctx, 4*visitPause) != nil {
			l.Error = err.Error()
			return l
		}
	}
}

func (l *Listing) read(ctx context.Context, client *http.Client, address string) error {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	node := apistub.NewExecutionServiceClient(client, "http://"+address)
	for _, definition := range []string{keyedDefinition, expiringDefinition, handledDefinition} {
		found, total, err := listAll(ctx, node, &apiv1.ListExecutionsRequest{Definition: definition, Count: true})
		if err != nil {
			return err
		}
		l.Executions, l.Total = append(l.Executions, found...), l.Total+total
	}
	st, err := apistub.NewClusterServiceClient(client, "http://"+address).Status(ctx, &apiv1.ClusterStatusRequest{})
	if missing := st.GetHistory().GetMissing(); missing > 0 {
		return fmt.Errorf("its history still lacks %d log entries", missing)
	}
	return err
}

// listPage is the number of executions that listAll requests at a time.
const listPage = 1000

// listAll reads all pages of a search. The total is the count on the first page, or the number of
// results if the node did not count them.
func listAll(ctx context.Context, node apiv1client.ExecutionServiceClient, req *apiv1.ListExecutionsRequest) (found []Listed, total int64, err error) {
	req.Limit = listPage
	for {
		res, err := node.List(ctx, req)
		if err != nil {
			return nil, 0, err
		}
		if req.Cursor == "" {
			total = res.Total
		}
		for _, e := range res.Executions {
			found = append(found, Listed{ID: e.Id, Key: e.Key, State: describe(e)})
		}
		if req.Cursor = res.Next; req.Cursor != "" {
			continue
		}
		if total < 0 {
			total = int64(len(found))
		}
		return found, total, nil
	}
}
