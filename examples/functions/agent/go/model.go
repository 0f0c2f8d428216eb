package agent

import (
	"regexp"
	"strings"
)

// Reply is a response of the model: an answer, or the call of a tool for an order.
type Reply struct {
	Text  string `json:"text,omitempty"`
	Tool  string `json:"tool,omitempty"`
	Order string `json:"order,omitempty"`
}

var orderID = regexp.MustCompile(`\b[A-Z]\d+\b`)

// generate is a scripted stand-in for a language model. The first message is the question, and the others
// are the results of tools. It passes the words of its answer to emit.
func generate(messages []string, emit func(token string) error) (Reply, error) {
	question, answer := messages[0], messages[len(messages)-1]
	switch order := orderID.FindString(question); {
	case order == "":
		answer = "Which order do you mean?"
	case len(messages) == 1:
		return Reply{Tool: "look_up_order", Order: order}, nil
	case len(messages) == 2 && strings.Contains(strings.ToLower(question), "refund"):
		return Reply{Tool: "refund_order", Order: order}, nil
	}
	for token := range strings.SplitAfterSeq(answer, " ") {
		if err := emit(token); err != nil {
			return Reply{}, err
		}
	}
	return Reply{Text: answer}, nil
}
