// Command agent is the worker that runs the tools of a support agent, and a scripted model to
// try it with.
package main

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/examples/program"
	pawl "github.com/pawlhq/pawl/sdk"
)

type call struct {
	ID        string         `json:"taskReferenceName"`
	Tool      string         `json:"name"`
	Arguments map[string]any `json:"inputParameters"`
	Output    string         `json:"output,omitempty"`
	// Some models require these two fields back unchanged.
	Extra     any     `json:"extraContent,omitempty"`
	Reasoning *string `json:"reasoningContent,omitempty"`
}

type turn struct {
	Messages []map[string]any `json:"messages"`
	Calls    []call           `json:"calls,omitempty"`
	Approved bool             `json:"approved,omitempty"`
}

// orders stands for the shop's database.
var orders = map[string]string{"A1": "lost in the mail, 30 euros", "A2": "delivered, 12 euros"}

// useTools makes the calls that the model asked for, and adds them to the conversation.
func useTools(_ context.Context, t *pawl.Task[turn]) (turn, error) {
	in := t.Input
	for i, c := range in.Calls {
		in.Calls[i].Output = use(c, in.Approved)
	}
	return turn{Messages: append(in.Messages,
		map[string]any{"role": "tool_call", "toolCalls": in.Calls},
		map[string]any{"role": "tool", "toolCalls": in.Calls})}, nil
}

// use answers a mistake of the model in words, so that it can do better in its next turn.
func use(c call, approved bool) string {
	state, found := orders[fmt.Sprint(c.Arguments["order"])]
	switch {
	case !found:
		return "there is no such order"
	case c.Tool == "find_order":
		return state
	case c.Tool != "refund":
		return "there is no such tool"
	case !approved:
		return "the refund was declined"
	}
	return "the refund is on its way" // pay here, with the order as the idempotency key
}

func main() {
	integration, stop := serveScriptedModel()
	defer stop()
	program.Work(func(w *pawl.Worker) { pawl.Handle(w, "use_tools", useTools) }, integration)
}
