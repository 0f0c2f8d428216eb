package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	link "github.com/pawlhq/pawl/examples/functions/approval-link/go"
	cart "github.com/pawlhq/pawl/examples/functions/cart/go"
	transfer "github.com/pawlhq/pawl/examples/functions/transfer/go"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func wantErrorType(t *testing.T, err error, want string) {
	t.Helper()
	if e, ok := errors.AsType[*pawl.ExecutionError](err); !ok || e.Type != want {
		t.Errorf("got %#v, want an error of the type %s", err, want)
	}
}

func TestCartAnswersEveryItemEvenDuringTheCheckout(t *testing.T) {
	add, tea, cup := cart.AddItem.ToKey("ada").OrStart(cart.Shopper{Customer: "Ada"}), cart.Item{SKU: "tea", Count: 2}, cart.Item{SKU: "cup", Count: 1}
	clients := make(chan *pawl.Client, 1)
	c := serve(t, sdktest.Mock(cart.PlaceOrder, func(ctx context.Context, _ []cart.Item) (struct{}, error) {
		_, err := add.WithKey("late").Start(ctx, <-clients, cup)
		return struct{}{}, err
	}))
	for range 2 {
		if n, err := sdktest.Call(c, add.WithKey("click"), tea); n != 1 || err != nil {
			t.Fatalf("got %d items and %v, want 1", n, err)
		}
	}
	_, err := sdktest.Call(c, add, cart.Item{SKU: "tea"})
	wantErrorType(t, err, "Invalid")
	for _, want := range []cart.Item{tea, cup} {
		clients <- c.Client
		if got, err := sdktest.Call(c, cart.Checkout.ToKey("ada"), struct{}{}); !slices.Equal(got, []cart.Item{want}) || err != nil {
			t.Fatalf("got the order %v and %v, want %v", got, err, want)
		}
		c.Skip(time.Hour)
	}
	_, err = sdktest.Call(c, cart.Checkout.ToKey("ada"), struct{}{})
	wantErrorType(t, err, "NotRunning")
}

func TestCheckoutDoesNotOvertakeABacklog(t *testing.T) {
	ctx, c := t.Context(), serve(t)
	items := []cart.Item{{SKU: "tea", Count: 1}, {SKU: "cup", Count: 2}, {SKU: "pot", Count: 3}, {SKU: "jar", Count: 4}}
	run := sdktest.Begin(c, cart.Cart, cart.Shopper{Customer: "Ada"})
	errs := []error{run.Pause(ctx)}
	for _, item := range items {
		_, err := cart.AddItem.ToID(run.ID).Start(ctx, c.Client, item)
		errs = append(errs, err)
	}
	order, err := cart.Checkout.ToID(run.ID).Start(ctx, c.Client, struct{}{})
	if err := errors.Join(append(errs, err, run.Resume(ctx))...); err != nil {
		t.Fatal(err)
	}
	if got, err := sdktest.Wait(c, order); !slices.Equal(got, items) || err != nil {
		t.Errorf("got the order %v and %v, want %v", got, err, items)
	}
}

func TestTransferConservesMoneyUnderFailuresAndCancellations(t *testing.T) {
	c := serve(t)
	order := transfer.Order{Source: "ada", Target: "bob", Cents: 10}
	_, err := sdktest.Run(c, transfer.Transfer, order)
	wantErrorType(t, err, "InsufficientFunds")
	if _, err := sdktest.Call(c, transfer.Deposit.On("ada"), transfer.Money{Cents: 1000}); err != nil {
		t.Fatal(err)
	}
	moved, undone := 0, []string(nil)
	sdktest.Explore(c, transfer.Transfer, sdktest.Scenario[transfer.Order, struct{}]{Input: order, Check: func(o sdktest.Outcome[struct{}]) error {
		if o.Err == nil {
			moved += order.Cents
		} else {
			undone = append(undone, o.Faults...)
		}
		ada, err1 := transfer.Account.State(t.Context(), c.Client, "ada")
		bob, err2 := transfer.Account.State(t.Context(), c.Client, "bob")
		if ada.Cents != 1000-moved || bob.Cents != moved {
			return fmt.Errorf("got the balances %d and %d, want %d and %d", ada.Cents, bob.Cents, 1000-moved, moved)
		}
		return errors.Join(err1, err2)
	}})
	if moved == 0 || !slices.Contains(undone, "cancel during Account.withdraw") || !slices.Contains(undone, "cancel during Account.deposit") {
		t.Errorf("moved %d cents, and undid the transfers with the faults %q; want a success and a cancellation in each method", moved, undone)
	}
}

func TestLinkDecidesOnceAndExpires(t *testing.T) {
	urls := make(chan string, 1)
	c := serve(t, sdktest.Mock(link.SendLinks, func(ctx context.Context, e link.Email) (struct{}, error) {
		url, err := e.Answer.URL(ctx)
		if urls <- url; err != nil {
			return struct{}{}, pawl.Terminal(err)
		}
		return link.SendLinks.Call(ctx, e)
	}))
	post := func(url, body string, want int) {
		t.Helper()
		resp, err := http.Post(url, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != want {
			t.Errorf("POST %s: got the status %d, want %d", body, resp.StatusCode, want)
		}
	}
	for want, decision := range map[string]string{"approved": "approve", "rejected": "reject", "expired": ""} {
		run := sdktest.Begin(c, link.ApproveByLink, link.Purchase{Manager: "Ada", Cents: 4200})
		url, late := <-urls, http.StatusGone
		post(url, `{"decision":7}`, http.StatusBadRequest)
		if decision != "" {
			post(url+"?decision="+decision, "", http.StatusNoContent)
			late = map[string]int{"approve": http.StatusNoContent, "reject": http.StatusConflict}[decision]
		}
		if got, err := sdktest.Wait(c, run); got != want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
		post(url, `{"decision":"approve"}`, late)
	}
}
