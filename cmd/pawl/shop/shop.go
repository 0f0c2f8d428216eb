// Package shop is the example that "pawl dev" runs: customers place orders, a worker processes them, and some orders
// need a person's attention. The shop is an ordinary client. All names that it registers start with example_.
package shop

import (
	"context"
	_ "embed" // the documents
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

//go:embed shop.json
var source []byte

// documents holds the documents that the shop registers.
type documents struct {
	TaskTypes, Workflows                     []json.RawMessage
	Policy, Schema, Handler, Schedule, Order json.RawMessage
}

// kept limits the finished executions of each definition to about an hour's worth.
const kept = 2_500

// Shop is the example on one cluster.
type Shop struct {
	client *pawl.Client
	http   *http.Client
	rest   string // address of the REST API, which receives task logs
}

// Open registers the example. If the cluster already has the example, Open preserves it, including any user changes.
// The options select the cluster and the credentials, and restAddress is the node that receives task logs.
func Open(ctx context.Context, restAddress string, opts ...pawl.Option) (*Shop, error) {
	opts = append(slices.Clip(opts), pawl.WithLogger(slog.New(slog.DiscardHandler)))
	restClient, err := pawl.NewHTTPClient(opts...)
	if err != nil {
		return nil, err
	}
	c, err := pawl.Dial(ctx, opts...)
	if err != nil {
		return nil, err
	}
	s := &Shop{client: c, http: restClient, rest: "http://" + restAddress + "/api"}
	if err := s.install(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("register the example: %w", err)
	}
	return s, nil
}

// Run places and processes orders until ctx ends. Call it only once.
func (s *Shop) Run(ctx context.Context) error {
	defer s.client.Close()
	var ordering sync.WaitGroup
	defer ordering.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ordering.Go(func() { keepOrdering(ctx, s.placeOrder) })
	ordering.Go(func() { keepOrdering(ctx, s.placePurchase) })
	return s.worker().Run(ctx)
}

// install registers the example if the cluster does not have it, and then prepares the carrier and the purchases.
func (s *Shop) install(ctx context.Context) error {
	var d documents
	if err := json.Unmarshal(source, &d); err != nil {
		return err
	}
	_, err := s.client.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: orders.Name})
	if errors.Is(err, pawl.ErrNotFound) {
		err = s.register(ctx, &d)
	}
	if err != nil {
		return err
	}
	if err := s.prepareCarrier(ctx, d.Policy); err != nil {
		return err
	}
	return s.preparePurchases(ctx)
}

// preparePurchases begins the courier's outage, and sets the retention of the forward-only functions that are not
// registered yet.
func (s *Shop) preparePurchases(ctx context.Context) error {
	for _, name := range []string{purchases.Name, endOutage.Name} {
		_, err := s.client.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: name})
		if errors.Is(err, pawl.ErrNotFound) {
			err = s.limitRetention(ctx, name)
		}
		if err != nil {
			return err
		}
	}
	return s.setSwitch(ctx, courierSwitch, "off")
}

func (s *Shop) limitRetention(ctx context.Context, definition string) error {
	_, err := s.client.Retention().Set(ctx, &apiv1.SetRetentionRequest{Rule: &apiv1.RetentionRule{Definition: definition, Number: kept}})
	return err
}

// register registers the order definition last, so its presence means that all documents are registered.
func (s *Shop) register(ctx context.Context, d *documents) error {
	c := s.client
	for _, document := range slices.Concat(d.TaskTypes, d.Workflows) {
		if err := c.Apply(ctx, document); err != nil && !errors.Is(err, pawl.ErrAlreadyExists) {
			return err
		}
	}
	for _, workflow := range append(d.Workflows, d.Order, json.RawMessage(`{"name":"`+returns.Name+`"}`)) {
		var named struct{ Name string }
		if err := json.Unmarshal(workflow, &named); err != nil {
			return err
		}
		if err := s.limitRetention(ctx, named.Name); err != nil {
			return err
		}
	}
	if _, err := c.Schemas().Put(ctx, &apiv1.PutSchemaRequest{Source: string(d.Schema)}); err != nil {
		return err
	}
	if _, err := c.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: string(d.Handler)}); err != nil {
		return err
	}
	if _, err := c.Schedules().Put(ctx, &apiv1.PutScheduleRequest{Source: string(d.Schedule)}); err != nil {
		return err
	}
	return c.Apply(ctx, d.Order)
}
