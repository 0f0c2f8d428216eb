package guide

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"

	pawl "github.com/pawlhq/pawl/sdk"
)

var (
	bank      fakeBank
	warehouse fakeWarehouse
	locks     sync.Map // by account
	reported  sync.Map // the last error of each tenant
)

func report(err error, tenant string) { reported.Store(tenant, err) }

// fakeBank deduplicates charges by idempotency key.
type fakeBank struct{ charges sync.Map }

func (b *fakeBank) Charge(ctx context.Context, cents int) (bool, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	b.charges.Store(attempt.IdempotencyKey, cents)
	return true, nil
}

func (b *fakeBank) RefundIfCharged(ctx context.Context, _ int) (bool, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	_, charged := b.charges.LoadAndDelete(attempt.CompensatedKey)
	return charged, nil
}

func (b *fakeBank) Total() (total int) {
	for _, cents := range b.charges.Range {
		total += cents.(int)
	}
	return total
}

func (b *fakeBank) Reset() { b.charges.Clear() }

var errUnavailable = errors.New("the warehouse is unavailable")

// fakeWarehouse fails its third request.
type fakeWarehouse struct {
	mu       sync.Mutex
	requests []int
}

func (w *fakeWarehouse) Copy(page int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.requests = append(w.requests, page); len(w.requests) == 3 {
		return errUnavailable
	}
	return nil
}

// Catalog maps items to their prices.
type Catalog map[string]int

// Price returns the price of an item in cents, or 0 for an unknown item.
func (c Catalog) Price(_ context.Context, item string) (int, error) { return c[item], nil }

// sendLink simulates a reviewer who approves before the function waits.
func sendLink(url string) error {
	res, err := http.Post(url, "application/json", strings.NewReader(`{"approved": true}`))
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// complete simulates a language model.
func complete(_ context.Context, history []string) (string, error) {
	return strconv.Itoa(len(history)) + " read", nil
}
