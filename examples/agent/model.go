package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
)

type (
	object  = map[string]any
	message struct{ Role, Content string }
)

// serveScriptedModel stands in for a model: it speaks the protocol of one on loopback, and
// answers by a few rules. It gives the integration by which nodes find it.
func serveScriptedModel() (integration string, stop func()) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var chat struct{ Messages []message }
		if err := json.NewDecoder(r.Body).Decode(&chat); err != nil || len(chat.Messages) == 0 {
			http.Error(w, "want a JSON object with messages", http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(object{"choices": []object{reply(chat.Messages)}}) // the node asks again
	}))
	return fmt.Sprintf(`{"name": "scripted", "type": "llm", "configuration": {"url": %q, "model": "rules"}}`, server.URL), server.Close
}

var orderNumber = regexp.MustCompile(`\b[A-Z]\d+\b`)

// reply looks the customer's order up, refunds it if it is lost, and tells what came of that.
func reply(chat []message) object {
	order, last := "", chat[len(chat)-1]
	for _, m := range chat {
		if m.Role == "user" {
			order = orderNumber.FindString(m.Content)
		}
	}
	switch {
	case order == "":
		return say("Please tell me the number of your order, such as A1.")
	case last.Role == "user":
		return askFor("find_order", order)
	case strings.Contains(last.Content, "lost"):
		return askFor("refund", order)
	}
	return say(fmt.Sprintf("Order %s: %s.", order, last.Content))
}

func say(text string) object {
	return object{"finish_reason": "stop", "message": object{"role": "assistant", "content": text}}
}

func askFor(tool, order string) object {
	function := object{"name": tool, "arguments": fmt.Sprintf(`{"order": %q}`, order)}
	calls := []object{{"id": "call_" + tool, "type": "function", "function": function}}
	return object{"finish_reason": "tool_calls", "message": object{"role": "assistant", "tool_calls": calls}}
}
