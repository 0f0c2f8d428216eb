package shop

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	firstOrder = 1001
	// One in declinedEvery orders has a declined card, and one in largeEvery is large.
	declinedEvery = 40
	largeEvery    = 10
	// maxLarge limits the orders that wait for approval, and maxOpen limits all running orders, so that
	// orders do not accumulate while a queue is paused.
	maxLarge = 3
	maxOpen  = 30
	// The creators of orders.
	retail    = "example_retail"
	wholesale = "example_wholesale"
	// declinedCard is over its limit at the first attempt.
	declinedCard = "ending in 0051"
	// correlationPrefix precedes the order number in a correlation id.
	correlationPrefix = "order-"
)

// values is the input or output of an execution or a task.
type values = map[string]any

var (
	orders    = pawl.Definition[values, values]{Name: "example_order"}
	customers = []string{"ada", "bruno", "chiara", "dmitri", "emeka", "farah", "goran", "hana"}
)

// keepOrdering calls place every second or two until ctx ends.
func keepOrdering(ctx context.Context, place func(context.Context) error) {
	for {
		// The order is dropped if the cluster is unavailable or a user has deleted the example.
		_ = place(ctx)
		if spend(ctx, time.Second, 2*time.Second) != nil {
			return
		}
	}
}

// placeOrder starts the next order unless a limit is reached. It reads all of its state from the cluster.
func (s *Shop) placeOrder(ctx context.Context) error {
	open, err := s.find(ctx, orders.Name, "status = RUNNING", maxOpen)
	if err != nil || len(open) == maxOpen {
		return err
	}
	newest, err := s.find(ctx, orders.Name, "createdBy IN ("+retail+", "+wholesale+")", maxOpen)
	if err != nil {
		return err
	}
	n := nextNumber(newest, firstOrder)
	by, in := retail, values{"order": n, "customer": oneOf(customers) + "@example.com", "item": oneOf(goods).name,
		"quantity": 1 + rand.IntN(3), "card": fmt.Sprint("ending in ", 1000+rand.IntN(9000))}
	switch nth := n - firstOrder; {
	case nth%declinedEvery == 0:
		in["card"] = declinedCard
	case nth%largeEvery == 1:
		large, err := s.find(ctx, orders.Name, "status IN (RUNNING, PAUSED) AND createdBy = "+wholesale, maxLarge)
		if err != nil {
			return err
		}
		if len(large) < maxLarge {
			by, in["quantity"] = wholesale, 60+10*rand.IntN(10)
		}
	}
	_, err = orders.Start(ctx, s.client, in, pawl.WithCorrelation(fmt.Sprint(correlationPrefix, n)), pawl.WithCreatedBy(by))
	if err == nil && (n-firstOrder)%returnEvery == 2 {
		return s.startReturn(ctx, n-1)
	}
	return err
}

// nextNumber returns the order number that follows those of the newest executions, or first if there are none.
func nextNumber(newest []*apiv1.Execution, first int) int {
	n := first
	for _, e := range newest { // a restarted order is listed before newer ones
		if had, err := strconv.Atoi(strings.TrimPrefix(e.Correlation, correlationPrefix)); err == nil {
			n = max(n, had+1)
		}
	}
	return n
}

func (s *Shop) find(ctx context.Context, definition, query string, most int32) ([]*apiv1.Execution, error) {
	page, err := s.client.Executions().List(ctx, &apiv1.ListExecutionsRequest{Definition: definition, Query: query, Limit: most})
	return page.GetExecutions(), err
}

func oneOf[T any](all []T) T { return all[rand.IntN(len(all))] }

// spend sleeps for a random duration, or until ctx ends.
func spend(ctx context.Context, least, most time.Duration) error {
	if !syncx.Sleep(ctx, least+rand.N(most-least)) {
		return ctx.Err()
	}
	return nil
}
