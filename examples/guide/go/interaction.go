package guide

import (
	"context"
	"errors"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

var addItem = pawl.NewRequest[string, int]("cart", "add_item", pawl.Starts())

var cart = pawl.NewDurable("cart", func(c *pawl.Context, _ struct{}) ([]string, error) {
	var items []string
	for len(items) < 3 {
		request, err := addItem.Wait(c)
		if err != nil {
			return nil, err
		}
		if request.Value == "caviar" {
			request.Reject(c, &pawl.Failure{Type: "SoldOut", Message: "caviar is sold out"})
			continue
		}
		items = append(items, request.Value)
		request.Reply(c, len(items))
	}
	return items, nil
})

type money struct {
	Cents int `json:"cents"`
}

var account = pawl.NewEntity[money]("Account")

var deposit = pawl.NewMethod(account, "deposit", func(_ *pawl.Context, state *money, in money) (int, error) {
	state.Cents += in.Cents
	return state.Cents, nil
}, pawl.Rules("0.6"))

var withdraw = pawl.NewMethod(account, "withdraw", func(_ *pawl.Context, state *money, in money) (int, error) {
	if in.Cents > state.Cents {
		return 0, pawl.Terminal(errors.New("insufficient funds"))
	}
	state.Cents -= in.Cents
	return state.Cents, nil
}, pawl.Rules("0.6"))

type payment struct {
	From, To string
	Amount   money
}

var transfer = pawl.NewDurable("transfer", func(c *pawl.Context, in payment) (int, error) {
	if _, err := withdraw.On(in.From).CompensatedBy(deposit).Call(c, in.Amount); err != nil {
		return 0, err
	}
	return deposit.On(in.To).CompensatedBy(withdraw).Call(c, in.Amount)
})

var wallet = pawl.NewEntity[money]("Wallet").WithStateVersion(2, migrateWallet)

func migrateWallet(state map[string]any, version int) (map[string]any, error) {
	if version < 2 {
		state["cents"] = state["balance"] // Numbers arrive as json.Number.
		delete(state, "balance")
	}
	return state, nil
}

var readWallet = pawl.NewMethod(wallet, "read", func(_ *pawl.Context, state *money, _ struct{}) (int, error) {
	return state.Cents, nil
}, pawl.Rules("0.6"))

type decision struct {
	Approved bool `json:"approved"`
}

var askReviewer = pawl.NewStep("ask_reviewer", func(ctx context.Context, answer pawl.CallbackHandle) (bool, error) {
	url, err := answer.URL(ctx)
	if err != nil {
		return false, err
	}
	return true, sendLink(url)
})

var review = pawl.NewDurable("review", func(c *pawl.Context, _ struct{}) (bool, error) {
	answer := pawl.NewCallback[decision](c, pawl.Timeout(24*time.Hour))
	askReviewer.Must(c, answer.Handle)
	result, err := answer.Get()
	return result.Approved, err
})

var renew = pawl.NewDurable("renew", func(c *pawl.Context, order string) (string, error) {
	_, err := checkout.WithKey(order).WithDelay(30*24*time.Hour).Detach(c, 500)
	if err != nil {
		return "", err
	}
	return shipped.ToKey("checkout", order).Send(c, "P7") // or ToID(id)
})

var download = pawl.NewStep("download", func(ctx context.Context, _ string) (string, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	return attempt.StepDomain, nil
})

var encode = pawl.NewStep("encode", func(ctx context.Context, video string) (string, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	return attempt.StepDomain + "/" + video, nil
})

var publish = pawl.NewDurable("publish", func(c *pawl.Context, video string) (string, error) {
	host := download.Must(c, video) // returns the attempt's StepDomain
	return encode.InDomain(host).Call(c, video)
})
