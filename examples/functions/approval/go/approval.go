// Package approval pays an expense if a manager approves it within three days.
package approval

import (
	"context"
	"errors"
	"log"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Expense is the input of ApproveExpense.
type Expense struct {
	Employee string `json:"employee"`
	Cents    int    `json:"cents"`
}

// The steps are placeholders for calls to other services.
var (
	NotifyManager = pawl.NewStep("notify_manager", func(_ context.Context, e Expense) (struct{}, error) {
		log.Printf("%s asks for %d cents", e.Employee, e.Cents)
		return struct{}{}, nil
	})
	Pay = pawl.NewStep("pay", func(ctx context.Context, e Expense) (struct{}, error) {
		attempt, _ := pawl.AttemptOf(ctx) // All attempts have the same key.
		log.Printf("paid %d cents with the key %s", e.Cents, attempt.IdempotencyKey)
		return struct{}{}, nil
	})
)

// ApproveExpense returns "paid", "rejected" or "expired".
var ApproveExpense = pawl.NewDurable("approve_expense", func(c *pawl.Context, e Expense) (string, error) {
	NotifyManager.Must(c, e)
	pawl.SetState(c, map[string]string{"stage": "waiting"})
	decision, err := pawl.WaitFor[struct{ Approved bool }](c, "decision", pawl.Timeout(72*time.Hour))
	stage := "rejected"
	switch {
	case errors.Is(err, pawl.ErrTimedOut):
		stage = "expired"
	case err != nil:
		return "", err
	case decision.Approved:
		Pay.Must(c, e)
		stage = "paid"
	}
	pawl.SetState(c, map[string]string{"stage": stage})
	return stage, nil
})
