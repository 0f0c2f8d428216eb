package builtin

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/fsm"
)

func TestToolCallsCarryReasoningBackToTheModel(t *testing.T) {
	const signature, reasoning = `"extra_content":{"google":{"thought_signature":"c2ln"}}`, `"reasoning_content":"Look it up."`
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		has := func(part string) bool { return strings.Contains(string(body), part) }
		switch {
		case !has(`"reasoning_effort":"none"`):
			http.Error(w, `{"error":{"param":"reasoning_effort","message":"Function tools with reasoning_effort are not supported for this model in /v1/chat/completions."}}`, http.StatusBadRequest)
		case !has(`"tool_calls"`):
			io.WriteString(w, `{"choices":[{"message":{`+reasoning+`,"tool_calls":[{"id":"c1","function":{"name":"f","arguments":"{}"},`+signature+`}]}}]}`)
		case has(signature) && has(reasoning):
			io.WriteString(w, servertest.Said("Paris"))
		default:
			http.Error(w, "the signature or the reasoning is missing", http.StatusBadRequest)
		}
	}))
	defer model.Close()
	k := Models(loopback(t), furnish(t, integration(`{"name":"m","type":"llm","configuration":{"url":"`+model.URL+`","model":"small"}}`)))
	const input = `{"llmProvider":"m","tools":[{"name":"f"}],"messages":[{"role":"user","message":"Where?"}`
	first := does(t, k, "LLM_CHAT_COMPLETE", input+`]}`)
	wantDone(t, first, `"toolCalls"`)
	var out struct{ ToolCalls json.RawMessage }
	if err := json.Unmarshal(first.(*fsm.CompleteTask).Output, &out); err != nil {
		t.Fatal(err)
	}
	wantDone(t, does(t, k, "LLM_CHAT_COMPLETE", input+`,{"role":"tool_call","toolCalls":`+string(out.ToolCalls)+`}]}`), `"result":"Paris"`)
}
