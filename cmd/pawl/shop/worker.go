package shop

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// largeFrom is the lowest price, in euros, that requires approval.
	largeFrom = 500
	// logWithin is the timeout for logging a line.
	logWithin = 2 * time.Second
	// drainTime is short, so that Ctrl-C does not wait for simulated work.
	drainTime = 50 * time.Millisecond
	slots     = 8
)

// good is a product that the shop sells.
type good struct {
	name, shelf  string
	euros, grams int
}

var goods = []good{{"teapot", "A3", 34, 900}, {"mug", "A4", 12, 350}, {"kettle", "B1", 59, 1400}, {"green tea", "C2", 9, 100}, {"tea tray", "D7", 27, 650}}

// task has the inputs of all steps.
type task = pawl.Task[struct {
	Order, Quantity, Euros, Grams int
	Item, Card, To                string
}]

func (s *Shop) worker() *pawl.Worker {
	w := pawl.NewWorker(s.client, pawl.WithBuild(""), pawl.WithName("example_shop"), pawl.WithConcurrency(slots), pawl.WithDrainTimeout(drainTime),
		pawl.WithResource(s))
	for _, step := range []struct {
		name  string
		takes time.Duration // the step may take up to twice as long
		do    func(context.Context, *task) (values, error)
	}{
		{"example_price", 50 * time.Millisecond, price},
		{"example_reserve", 120 * time.Millisecond, reserve},
		{"example_charge", 400 * time.Millisecond, s.charge},
		{"example_pack", 500 * time.Millisecond, pack},
		{"example_label", 200 * time.Millisecond, s.label},
		{"example_mail", 80 * time.Millisecond, mail},
		{"example_count", 450 * time.Millisecond, count},
	} {
		pawl.Handle(w, step.name, func(ctx context.Context, t *task) (values, error) {
			if err := spend(ctx, step.takes, 2*step.takes); err != nil {
				return nil, err
			}
			return step.do(ctx, t)
		})
	}
	w.Add(returns, replyToCustomer, bookPickup, cancelPickup, refund)
	w.Add(purchases, takePayment, refundPayment, bookCourier, endOutage, repairCourier, retryPurchases)
	return w
}

func goodOf(t *task) (good, error) {
	var names []string
	for _, g := range goods {
		if g.name == t.Input.Item {
			return g, nil
		}
		names = append(names, g.name)
	}
	return good{}, pawl.Terminal(fmt.Errorf("item: the shop has no %q; it sells %s", t.Input.Item, strings.Join(names, ", ")))
}

func price(_ context.Context, t *task) (values, error) {
	g, err := goodOf(t)
	euros, size := g.euros*t.Input.Quantity, "usual"
	if euros >= largeFrom {
		size = "large"
	}
	return values{"euros": euros, "size": size}, err
}

func reserve(_ context.Context, t *task) (values, error) {
	g, err := goodOf(t)
	return values{"shelf": g.shelf, "reserved": t.Input.Quantity}, err
}

func (s *Shop) charge(ctx context.Context, t *task) (values, error) {
	s.log(ctx, t, "asked the bank for %d euros from the card %s", t.Input.Euros, t.Input.Card)
	if t.Input.Card == declinedCard && t.Attempt == 1 {
		s.log(ctx, t, "the bank declined: the daily limit of the card is reached")
		s.log(ctx, t, "the customer has raised the limit since; a retry of the order will go through")
		return nil, pawl.Terminal(errors.New("card declined: over its limit. The customer has raised it, so retry the order"))
	}
	return values{"receipt": fmt.Sprint("R-", t.Input.Order)}, nil
}

func pack(_ context.Context, t *task) (values, error) {
	g, err := goodOf(t)
	return values{"grams": g.grams * t.Input.Quantity}, err
}

func mail(_ context.Context, t *task) (values, error) { return values{"sentTo": t.Input.To}, nil }

func count(context.Context, *task) (values, error) { return values{"low": oneOf(goods).name}, nil }

// log adds a line to a task's log. A lost line, for example during a failover, does not fail the task.
func (s *Shop) log(ctx context.Context, t *task, format string, args ...any) {
	ctx, cancel := context.WithTimeout(ctx, logWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.rest+"/tasks/"+t.ID+"/log", strings.NewReader(fmt.Sprintf(format, args...)))
	if err != nil {
		return
	}
	req.Close = true // an idle connection that was never used would delay its node's shutdown
	if res, err := s.http.Do(req); err == nil {
		_ = res.Body.Close() // the body is empty
	}
}
