// Package agent is a support agent that looks up orders, and refunds them after a person approves.
package agent

import (
	"context"
	"errors"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Request is the input of SupportAgent.
type Request struct {
	Question string `json:"question"`
}

// The model and its tools are steps, so a replay never repeats a call.
var (
	AskModel = pawl.NewStep("ask_model", func(ctx context.Context, messages []string) (Reply, error) {
		return generate(messages, func(token string) error { return pawl.Emit(ctx, token) })
	})
	LookUpOrder = pawl.NewStep("look_up_order", func(_ context.Context, order string) (string, error) {
		return "Order " + order + " was lost in the mail.", nil
	})
	RefundOrder = pawl.NewStep("refund_order", func(_ context.Context, order string) (string, error) {
		return "Order " + order + " was refunded.", nil
	})
)

// SupportAgent answers a question in at most ten turns.
var SupportAgent = pawl.NewDurable("support_agent", func(c *pawl.Context, r Request) (string, error) {
	messages := []string{r.Question}
	for range 10 {
		switch reply := AskModel.Must(c, messages); reply.Tool {
		case "":
			return reply.Text, nil
		case "look_up_order":
			messages = append(messages, LookUpOrder.Must(c, reply.Order))
		case "refund_order": // The function requires the approval, so no prompt can skip it.
			result := "The refund was declined."
			if pawl.Receive[struct{ Approved bool }](c, "approval").Must().Approved {
				result = RefundOrder.Must(c, reply.Order)
			}
			messages = append(messages, result)
		default:
			messages = append(messages, "There is no tool named "+reply.Tool+".")
		}
	}
	return "", pawl.Terminal(errors.New("no answer after 10 turns"))
})
