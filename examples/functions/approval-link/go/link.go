// Package link asks a manager to approve a purchase with a link in an email.
package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Purchase is the input of ApproveByLink.
type Purchase struct {
	Manager string `json:"manager"`
	Cents   int    `json:"cents"`
}

// Email is the input of SendLinks.
type Email struct {
	Purchase
	Answer pawl.CallbackHandle `json:"answer"`
}

// SendLinks prints the email instead of sending it. Each link opens a page with a button, so a mail
// scanner that follows the link decides nothing.
var SendLinks = pawl.NewStep("send_links", func(ctx context.Context, e Email) (struct{}, error) {
	url, err := e.Answer.URL(ctx)
	if err == nil {
		fmt.Printf("To %s: approve %d cents?\nYes: %s?decision=approve\nNo: %[3]s?decision=reject\n", e.Manager, e.Cents, url)
	}
	return struct{}{}, err
})

// ApproveByLink returns "approved", "rejected" or "expired".
var ApproveByLink = pawl.NewDurable("approve_by_link", func(c *pawl.Context, p Purchase) (string, error) {
	answer := pawl.NewCallback[struct{ Decision string }](c, pawl.Timeout(72*time.Hour))
	SendLinks.Must(c, Email{p, answer.Handle})
	switch body, err := answer.Get(); {
	case errors.Is(err, pawl.ErrTimedOut):
		return "expired", nil
	case err != nil:
		return "", err
	case body.Decision == "approve":
		return "approved", nil
	}
	return "rejected", nil
})
