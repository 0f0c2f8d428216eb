// Package transfer moves money between two accounts. A failure or a cancellation never changes the total.
package transfer

import (
	"context"
	"log"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Money is the state of an account, and the input of its methods.
type Money struct {
	Cents int `json:"cents"`
}

// Order is the input of Transfer.
type Order struct {
	Source string `json:"source"`
	Target string `json:"target"`
	Cents  int    `json:"cents"`
}

var (
	errInvalid      = pawl.Terminal(&pawl.Failure{Type: "Invalid", Message: "cents must be positive"})
	errInsufficient = pawl.Terminal(&pawl.Failure{Type: "InsufficientFunds", Message: "insufficient funds"})
)

// Account has one balance for each key.
var Account = pawl.NewEntity[Money]("Account")

// Each method returns the new balance.
var (
	Deposit = pawl.NewMethod(Account, "deposit", func(_ *pawl.Context, balance *Money, in Money) (int, error) {
		if in.Cents < 1 {
			return 0, errInvalid
		}
		balance.Cents += in.Cents
		return balance.Cents, nil
	}, pawl.Rules("0.6"))
	Withdraw = pawl.NewMethod(Account, "withdraw", func(_ *pawl.Context, balance *Money, in Money) (int, error) {
		if in.Cents < 1 {
			return 0, errInvalid
		}
		if in.Cents > balance.Cents {
			return 0, errInsufficient
		}
		balance.Cents -= in.Cents
		return balance.Cents, nil
	}, pawl.Rules("0.6"))
	// Reverse undoes a deposit. It may overdraw the account, because the money may have been spent.
	Reverse = pawl.NewMethod(Account, "reverse", func(_ *pawl.Context, balance *Money, in Money) (int, error) {
		balance.Cents -= in.Cents
		return balance.Cents, nil
	}, pawl.Rules("0.6"))
)

// SendReceipt is a placeholder for a call to another service.
var SendReceipt = pawl.NewStep("send_receipt", func(_ context.Context, o Order) (struct{}, error) {
	log.Printf("moved %d cents from %s to %s", o.Cents, o.Source, o.Target)
	return struct{}{}, nil
})

// Transfer locks one account at a time, so opposite transfers cannot deadlock. If it fails or is canceled,
// the server undoes exactly the calls that have completed.
var Transfer = pawl.NewDurable("transfer", func(c *pawl.Context, o Order) (struct{}, error) {
	amount := Money{o.Cents}
	if _, err := Withdraw.On(o.Source).CompensatedBy(Deposit).Call(c, amount); err != nil {
		return struct{}{}, err
	}
	if _, err := Deposit.On(o.Target).CompensatedBy(Reverse).Call(c, amount); err != nil {
		return struct{}{}, err
	}
	return SendReceipt.Call(c, o)
})
