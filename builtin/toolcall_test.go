package builtin

import (
	"encoding/json"
	"fmt"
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
	k := Models(loopback(t), newPool(t, 0), furnish(t, integration(`{"name":"m","type":"llm","configuration":{"url":"`+model.URL+`","model":"small"}}`)))
	const input = `{"llmProvider":"m","tools":[{"name":"f"}],"messages":[{"role":"user","message":"Where?"}`
	first := does(t, k, "LLM_CHAT_COMPLETE", input+`]}`)
	wantDone(t, first, `"toolCalls"`)
	var out struct{ ToolCalls json.RawMessage }
	if err := json.Unmarshal(first.(*fsm.CompleteTask).Output, &out); err != nil {
		t.Fatal(err)
	}
	wantDone(t, does(t, k, "LLM_CHAT_COMPLETE", input+`,{"role":"tool_call","toolCalls":`+string(out.ToolCalls)+`}]}`), `"result":"Paris"`)
}

func TestOnlyValidToolCallsLeaveTheTask(t *testing.T) {
	o := newOracle(t)
	k := o.models(t)
	const schema = `{"type":"object","properties":{"cents":{"type":"integer"}},"required":["cents"],"additionalProperties":false}`
	const input = `{"llmProvider":"m","userInput":"hi","tools":[{"name":"ping"},{"name":"pay","inputSchema":` + schema + `},
		{"type":"function","function":{"name":"tip","parameters":` + schema + `}},{"name":"dialect","inputSchema":{"type":"OBJECT"}}]`
	for _, x := range []struct{ finish, tool, arguments, options, failure string }{
		{"tool_calls", "pay", ` {"cents":5}`, "", ""},
		{"tool_calls", "pay", `{"cents":5,"method":"pay"}`, "", ""},
		{"tool_calls", "dialect", `{}`, "", ""},
		{"tool_calls", "pay", `{}`, `,"validateToolArguments":false`, ""},
		{"tool_calls", "pay", `{"cents":5`, `,"validateToolArguments":false`, "not a complete JSON object"},
		{"tool_calls", "pay", ``, "", "arguments: lacks cents"},
		{"tool_calls", "tip", `{"cents":"5"}`, "", "arguments.cents: is string"},
		{"tool_calls", "ping", `{"method":"card"}`, "", "rename the parameter"},
		{"tool_calls", "close_account", `{}`, "", "was not offered"},
		{"tool_calls", "close_account", `{}`, "", "set validateToolNames to false"},
		{"tool_calls", "close_account", `{}`, `,"validateToolArguments":false`, ""},
		{"tool_calls", "close_account", `{}`, `,"validateToolNames":false`, ""},
		{"tool_calls", "close_account", `{}`, `,"validateToolArguments":false,"validateToolNames":true`, "was not offered"},
		{"tool_calls", "pay", `{"cents":"5"}`, `,"validateToolNames":false`, "set validateToolArguments to false"},
		{"length", "ping", ``, "", "raise maxTokens"},
		{"error", "ping", `{}`, "", "before it finished"},
	} {
		o.Answer = fmt.Sprintf(`{"usage":{"total_tokens":33},"choices":[{"finish_reason":%q,"message":{"tool_calls":[
			{"id":"c1","function":{"name":"ping"}},{"id":"c2","function":{"name":%q,"arguments":%q}}]}}]}`, x.finish, x.tool, x.arguments)
		report := does(t, k, "LLM_CHAT_COMPLETE", input+x.options+"}")
		if x.failure == "" {
			wantDone(t, report, `"method":"`+x.tool+`"`)
			if done, ok := report.(*fsm.CompleteTask); ok && strings.Contains(string(done.Output), notOfferedOptions) != (x.tool == "close_account") {
				t.Errorf("%+v: got %s, want a mark only on a tool that was not offered", x, done.Output)
			}
			continue
		}
		wantFailed(t, report, false, x.failure)
		if failure, ok := report.(*fsm.FailTask); ok {
			if out := readFields(failure.Output); out.text("toolCalls") != "" || out.text("tokenUsed") != "33" {
				t.Errorf("%+v: got %s, want the usage and no calls", x, failure.Output)
			}
		}
	}
}

func TestErrorWithStatus200KeepsItsMessage(t *testing.T) {
	o := newOracle(t)
	o.Answer = `{"error":{"message":"out of credit"}}`
	wantFailed(t, does(t, o.models(t), "LLM_CHAT_COMPLETE", `{"llmProvider":"m","userInput":"hi"}`), false, "out of credit")
}

func TestCredentialsAreSentWithoutATrailingNewline(t *testing.T) {
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, servertest.Said(r.Header.Get("Authorization")))
	}))
	defer model.Close()
	views := furnish(t, integration(`{"name":"m","type":"llm","configuration":{"url":"`+model.URL+`","model":"small","apiKey":"sk-s3cret\n"}}`))
	wantDone(t, does(t, Models(loopback(t), newPool(t, 0), views), "LLM_CHAT_COMPLETE", `{"llmProvider":"m","userInput":"hi"}`), `"result":"Bearer ***"`)
}
