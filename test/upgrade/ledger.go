package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Definition names the workflow of a Ledger's executions. They complete at once.
const Definition = "released"

const definition = `{"name":"` + Definition + `","version":1,"ownerEmail":"upgrade@example.com","schemaVersion":2,
	"outputParameters":{"key":"${workflow.input.key}"},"tasks":[{"name":"note","taskReferenceName":"note","type":"NOOP"}]}`

// Ledger records the finished executions that a cluster must have after an upgrade or a restore.
// The zero value is empty. It is stored as JSON, and used by one goroutine at a time.
type Ledger struct {
	Live    []Entry `json:"live"`
	Deleted []Entry `json:"deleted"`
	// Lost were in history files that no node has any more.
	Lost []Entry `json:"lost,omitempty"`
	// Work is nil for releases before 0.5.0. The methods of Ledger ignore it.
	Work *OpenWork `json:"work,omitempty"`
	// Forward is nil for releases before 0.6.0. The methods of Ledger ignore it.
	Forward *ForwardWork `json:"forward,omitempty"`
}

// Entry is one execution of a Ledger.
type Entry struct {
	ID    string `json:"id"`
	Key   string `json:"key"`
	Ended int64  `json:"ended"` // Unix milliseconds; a restart changes it
}

// StartRequest returns a start with an idempotency key, which returns the holder of the key if there is one.
func StartRequest(key string) *apiv1.StartExecutionRequest {
	return &apiv1.StartExecutionRequest{Name: Definition, Key: key, Input: `{"key":"` + key + `"}`, Strategy: apiv1.StartExecutionRequest_RETURN_EXISTING}
}

// Add runs n more executions, each with a new key.
func (l *Ledger) Add(ctx context.Context, c *pawl.Client, n int) error {
	if err := c.Apply(ctx, []byte(definition)); err != nil {
		return err
	}
	for range n {
		e := Entry{Key: fmt.Sprint("key-", len(l.Live)+len(l.Deleted)+len(l.Lost))}
		res, err := c.Executions().Start(ctx, StartRequest(e.Key))
		if err != nil {
			return fmt.Errorf("start %s: %w", e.Key, err)
		}
		e.ID = res.ExecutionId
		if err := e.await(ctx, c); err != nil {
			return err
		}
		l.Live = append(l.Live, e)
	}
	return nil
}

// await waits for the end of an execution and records its time.
func (e *Entry) await(ctx context.Context, c *pawl.Client) error {
	res, err := c.Executions().Wait(ctx, &apiv1.WaitExecutionRequest{ExecutionId: e.ID})
	if err != nil || !res.Ended {
		return errors.Join(fmt.Errorf("%s has not ended", e.Key), err)
	}
	e.Ended = res.Execution.Ended.AsTime().UnixMilli()
	return nil
}

// Change deletes the oldest live executions, and restarts the next oldest, which become the newest.
func (l *Ledger) Change(ctx context.Context, c *pawl.Client, deletions, restarts int) error {
	for i := range deletions + restarts {
		e := l.Live[0]
		l.Live = l.Live[1:]
		if i < deletions {
			if _, err := c.Executions().Delete(ctx, &apiv1.DeleteExecutionRequest{ExecutionId: e.ID}); err != nil {
				return fmt.Errorf("delete %s: %w", e.Key, err)
			}
			l.Deleted = append(l.Deleted, e)
			continue
		}
		if _, err := c.Executions().Restart(ctx, &apiv1.RestartExecutionRequest{ExecutionId: e.ID}); err != nil {
			return fmt.Errorf("restart %s: %w", e.Key, err)
		}
		if err := e.await(ctx, c); err != nil {
			return err
		}
		l.Live = append(l.Live, e)
	}
	return nil
}

// Check compares the node at address with the ledger: by search, by id and by idempotency key. It
// stops at the first call that fails, and wraps its error.
func (l *Ledger) Check(ctx context.Context, client *http.Client, address string) error {
	node := apistub.NewExecutionServiceClient(client, "http://"+address)
	page, err := node.List(ctx, &apiv1.ListExecutionsRequest{Definition: Definition, Limit: 5000, Count: true})
	if err != nil {
		return fmt.Errorf("search: %w", err)
	}
	var errs []error
	if len(page.Executions) != len(l.Live) || page.Total != int64(len(l.Live)) {
		errs = append(errs, fmt.Errorf("%d executions are listed and %d counted, want %d", len(page.Executions), page.Total, len(l.Live)))
	}
	for _, e := range l.Live {
		if !slices.ContainsFunc(page.Executions, func(x *apiv1.Execution) bool { return x.Id == e.ID }) {
			errs = append(errs, fmt.Errorf("%s is not listed", e.Key))
		}
		got, err := node.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID, Tasks: true})
		if err != nil {
			return fmt.Errorf("get %s: %w", e.Key, err)
		}
		if x := got.Execution; x.Output != StartRequest(e.Key).Input || x.Ended.AsTime().UnixMilli() != e.Ended || len(got.Tasks) != 1 {
			errs = append(errs, fmt.Errorf("%s: got %v, want its key as output, the end time %d and one task", e.Key, got, e.Ended))
		}
		again, err := node.Start(ctx, StartRequest(e.Key))
		if err != nil {
			return fmt.Errorf("start with %s: %w", e.Key, err)
		}
		if again.ExecutionId != e.ID {
			errs = append(errs, fmt.Errorf("a start with %s returned %s, want %s", e.Key, again.ExecutionId, e.ID))
		}
	}
	for _, e := range slices.Concat(l.Deleted, l.Lost) {
		switch _, err := node.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID}); {
		case err == nil:
			errs = append(errs, fmt.Errorf("%s is found, but was deleted or lost", e.Key))
		case connect.CodeOf(err) != connect.CodeNotFound:
			return fmt.Errorf("get %s: %w", e.Key, err)
		}
	}
	return errors.Join(errs...)
}
