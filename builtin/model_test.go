package builtin

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

// oracle is a model with an address.
type oracle struct {
	*httptest.Server
	servertest.Model
}

func newOracle(t *testing.T) *oracle {
	t.Helper()
	o := &oracle{}
	o.Server = httptest.NewServer(&o.Model)
	t.Cleanup(func() {
		o.Close()
		if o.Fault != nil {
			t.Error(o.Fault)
		}
	})
	return o
}

// models gives the kind, with an integration that is called m.
func (o *oracle) models(t *testing.T, more ...fsm.Body) Kind {
	t.Helper()
	return Models(loopback(t), newPool(t, 0), furnish(t, append(more, &fsm.PutSecret{Name: "key", Value: "sk-s3cret"},
		integration(`{"name":"m","type":"llm","configuration":{"url":"`+o.URL+`/v1","apiKey":"${workflow.secrets.key}",
			"model":"small","embeddingModel":"vectors","temperature":0.5,"maxTokens":99}}`))...))
}

var spoken = servertest.Said("Paris")

func TestAModelIsAskedAsItsAPIWantsIt(t *testing.T) {
	o := newOracle(t)
	o.Answer = spoken
	k := o.models(t, &fsm.PutVariable{Name: "greeter", Value: "Greet ${who} in ${tone}, ${unknown}."})
	for _, x := range []struct {
		typ         fsm.Queue
		input, want string
	}{
		{"LLM_CHAT_COMPLETE", `"messages":[{"role":"system","message":"Be brief."},{"role":"user","message":"${who}?"}],"promptVariables":{"who":"${tone}","tone":1}`,
			`{"model":"small","temperature":0.5,"max_tokens":99,"messages":[{"role":"system","content":"Be brief."},{"role":"user","content":"${tone}?"}]}`},
		{"LLM_CHAT_COMPLETE", `"model":"large","instructions":"greeter","userInput":"hi","promptVariables":{"who":["a"],"tone":"rhyme"},
			"temperature":"1","topP":0.2,"frequencyPenalty":-1,"presencePenalty":1,"maxTokens":"150","stopWords":"spam","reasoningEffort":"low","jsonOutput":"false"`,
			`{"model":"large","temperature":1,"top_p":0.2,"frequency_penalty":-1,"presence_penalty":1,"max_tokens":150,"stop":["spam"],"reasoning_effort":"low",
			"messages":[{"role":"system","content":"Greet [\"a\"] in rhyme, ${unknown}."},{"role":"user","content":"hi"}]}`},
		{"LLM_CHAT_COMPLETE", `"messages":[{"role":"user","message":"what?","media":["https://a/b.png","QUJD"],"mimeType":"image/gif"},{"role":"user","content":[]}]`,
			`{"model":"small","temperature":0.5,"max_tokens":99,"messages":[{"role":"user","content":[{"type":"text","text":"what?"},
			{"type":"image_url","image_url":{"url":"https://a/b.png"}},{"type":"image_url","image_url":{"url":"data:image/gif;base64,QUJD"}}]},{"role":"user","content":[]}]}`},
		{"LLM_CHAT_COMPLETE", `"tools":[{"name":"f","type":"HTTP","description":"d","inputSchema":{"type":"object"}},{"type":"function","function":{"name":"g"}}],
			"messages":[{"role":"tool_call","toolCalls":[{"taskReferenceName":"c1","name":"f","inputParameters":{"a":1}}]},
			{"role":"tool","toolCalls":[{"taskReferenceName":"c1","name":"f","output":{"b":2}}]}]`,
			`{"model":"small","temperature":0.5,"max_tokens":99,
			"tools":[{"type":"function","function":{"name":"f","description":"d","parameters":{"type":"object"}}},{"type":"function","function":{"name":"g"}}],
			"messages":[{"role":"assistant","content":null,"tool_calls":[{"id":"c1","type":"function","function":{"name":"f","arguments":"{\"a\":1}"}}]},
			{"role":"tool","tool_call_id":"c1","content":"{\"b\":2}"}]}`},
		{"LLM_TEXT_COMPLETE", `"prompt":"Say ${x}","promptVariables":{"x":"A"}`,
			`{"model":"small","temperature":0.5,"max_tokens":99,"messages":[{"role":"user","content":"Say A"}]}`},
		{"LLM_TEXT_COMPLETE", `"promptName":"greeter"`,
			`{"model":"small","temperature":0.5,"max_tokens":99,"messages":[{"role":"user","content":"Greet ${who} in ${tone}, ${unknown}."}]}`},
	} {
		wantDone(t, does(t, k, x.typ, `{"llmProvider":"m",`+x.input+`}`), `"result":"Paris"`, `"finishReason":"STOP"`, `"responseId":"r1"`,
			`"tokenUsed":33`, `"promptTokens":25`, `"completionTokens":8`, `"reasoningTokens":3`)
		var want map[string]any
		if err := json.Unmarshal([]byte(x.want), &want); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, o.Asked); diff != "" || o.Path != "/v1/chat/completions" || o.Key != "Bearer sk-s3cret" {
			t.Errorf("%s %s: %s, %s (-want +got):\n%s", x.typ, x.input, o.Path, o.Key, diff)
		}
	}
}

// A text that somebody has typed reaches the model as it is; what a definition or an
// operator has written gets its variables.
func TestPromptVariablesGoWhereTheDefinitionNamesThem(t *testing.T) {
	o := newOracle(t)
	o.Answer = spoken
	c := furnish(t, &fsm.PutVariable{Name: "greeter", Value: "Greet ${who}."}, integration(`{"name":"m","type":"llm","configuration":{"url":"`+o.URL+`","model":"small"}}`),
		&fsm.PutDefinition{Source: []byte(`{"name":"w","version":1,"tasks":[{"name":"a","taskReferenceName":"a","type":"LLM_CHAT_COMPLETE","inputParameters":{"llmProvider":"m",
			"instructions":"greeter","messages":[{"role":"user","message":"$${who} asks: ${workflow.input.q}"}],"promptVariables":{"who":"Ada"}}}]}`)},
		&fsm.StartExecution{Name: "w", Input: []byte(`{"q":"What is ${who}?"}`)})
	found, err := c.view.Search(fsm.Query{})
	if err != nil {
		t.Fatal(err)
	}
	l := fsm.Leased{Task: fsm.TaskID{Exec: found.Items[0].ID, Serial: 1}, Queue: "LLM_CHAT_COMPLETE"}
	task, _ := c.view.Task(l.Task)
	l.Input = task.Input
	if _, done := Models(loopback(t), newPool(t, 0), c).Do(t.Context(), l); !done {
		t.Fatal("no answer")
	}
	want := []any{
		map[string]any{"role": "system", "content": "Greet Ada."},
		map[string]any{"role": "user", "content": "Ada asks: What is ${who}?"},
	}
	if diff := cmp.Diff(want, o.Asked["messages"]); diff != "" {
		t.Errorf("asked otherwise (-want +got):\n%s", diff)
	}
}

// picky is a model that refuses options, as those that reason do.
type picky struct {
	*httptest.Server
	refuse map[string]string // an option, and what is said of it
	asked  []map[string]any
}

func newPicky(t *testing.T, refuse map[string]string) *picky {
	p := &picky{refuse: refuse}
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body map[string]any
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		p.asked = append(p.asked, body)
		for option, said := range refuse {
			if _, has := body[option]; has {
				w.WriteHeader(http.StatusBadRequest)
				_, _ = io.WriteString(w, said)
				return
			}
		}
		_, _ = io.WriteString(w, spoken)
	}))
	t.Cleanup(p.Close)
	return p
}

func TestOptionsThatAModelRefusesAreLeftOut(t *testing.T) {
	for _, x := range []struct {
		refuse map[string]string
		want   string // options of the last request
	}{
		{map[string]string{"temperature": `{"error":{"message":"Unsupported value: 'temperature' does not support 0.5 with this model.","param":"temperature"}}`},
			`{"max_tokens":99,"top_p":0.2}`},
		{map[string]string{"max_tokens": `{"error":{"message":"Unsupported parameter: 'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead."}}`,
			"top_p": `{"error":{"message":"Unsupported parameter: 'top_p' is not supported with this model."}}`, "temperature": `{"detail":"Unrecognized request argument supplied: temperature"}`},
			`{"max_completion_tokens":99}`},
		{map[string]string{"temperature": `{"error":{"message":"Invalid 'temperature': decimal above maximum value."}}`}, ""},
	} {
		p := newPicky(t, x.refuse)
		k := Models(loopback(t), newPool(t, 0), furnish(t, integration(`{"name":"m","type":"llm","configuration":{"url":"`+p.URL+`/v1","model":"small","temperature":0.5,"maxTokens":99}}`)))
		b := does(t, k, "LLM_CHAT_COMPLETE", `{"llmProvider":"m","userInput":"hi","topP":0.2}`)
		if x.want == "" {
			wantFailed(t, b, true, "decimal above maximum value")
			continue
		}
		wantDone(t, b, `"result":"Paris"`)
		last := p.asked[len(p.asked)-1]
		delete(last, "messages")
		delete(last, "model")
		if got := strings.TrimSpace(string(object(last))); got != x.want {
			t.Errorf("%v: asked with %s, want %s", x.refuse, got, x.want)
		}
	}
}

func TestTheLimitOfAnAnswerHasTheNameThatItsHostKnows(t *testing.T) {
	for host, want := range map[string]string{
		"api.openai.com": limitNow, "us.api.openai.com": limitNow, "EU.api.openai.com": limitNow, "x.openai.azure.com": limitNow,
		"x.services.ai.azure.com": limitNow, "x.cognitiveservices.azure.com": limitNow, "x.openai.azure.us": limitNow,
		"myapi.openai.com": limitBefore, "api.openai.com.example": limitBefore, "api.mistral.ai": limitBefore, "127.0.0.1": limitBefore,
	} {
		i := def.Integration{Configuration: object(map[string]any{"url": "https://" + host + ":443/v1"})}
		if got := tokenLimit(i); got != want {
			t.Errorf("%s: got %s, want %s", host, got, want)
		}
	}
}

func TestAModelThatIsToGiveJSONIsToldSo(t *testing.T) {
	o := newOracle(t)
	o.Answer = servertest.Said(`{"a":1}`)
	k := o.models(t)
	for input, want := range map[string]int{`"userInput":"hi"`: 2, `"userInput":"hi, as Json"`: 1, `"messages":[{"role":"user","content":[{"type":"text","text":"JSON"}]}]`: 1} {
		wantDone(t, does(t, k, "LLM_CHAT_COMPLETE", `{"llmProvider":"m","jsonOutput":true,`+input+`}`), `"result":{"a":1}`)
		if got := o.Asked["messages"].([]any); len(got) != want {
			t.Errorf("%s: got %v, want %d messages", input, got, want)
		}
	}
}

func TestAnswersOfModelsBecomeWhatClientsOfConductorRead(t *testing.T) {
	o := newOracle(t)
	k := o.models(t)
	for _, x := range []struct{ message, input, want string }{
		{`"content":"{\"method\": \"f\"}"`, ``, `"result":{"method":"f"}`},
		{"\"content\":\"```json\\n{\\\"a\\\": 1}\\n```\"", ``, `"result":{"a":1}`},
		{`"content":"[1, 2]"`, ``, `"result":"[1, 2]"`},
		{`"content":"[1, 2]"`, `,"jsonOutput":true`, `"result":[1,2]`},
		{`"content":"7"`, ``, `"result":"7"`},
		{`"content":[{"type":"thinking","thinking":"hm"},{"type":"text","text":"A"},{"type":"text","text":"B"}]`, ``, `"result":"AB"`},
		{`"content":null,"refusal":"no"`, ``, `"result":"no"`},
		{`"content":"x","reasoning_content":"hm"`, ``, `"reasoning":"hm"`},
		{`"tool_calls":[{"id":"c1","type":"function","function":{"name":"f","arguments":"{\"a\":1}"}}]`, `,"tools":[{"name":"f","type":"HTTP","integrationNames":{"X":"y"}}]`,
			`"toolCalls":[{"inputParameters":{"a":1,"method":"f"},"integrationNames":{"X":"y"},"name":"f","taskReferenceName":"c1","type":"HTTP"}]`},
		{`"tool_calls":[{"id":"c1","type":"function","function":{"name":"g","arguments":""}}]`, `,"tools":[{"name":"g"}]`,
			`"toolCalls":[{"inputParameters":{"method":"g"},"name":"g","taskReferenceName":"c1","type":"SIMPLE"}]`},
	} {
		o.Answer = `{"choices":[{"finish_reason":"tool_calls","message":{` + x.message + `}}]}`
		wantDone(t, does(t, k, "LLM_CHAT_COMPLETE", `{"llmProvider":"m","userInput":"hi"`+x.input+`}`), x.want, `"finishReason":"TOOL_CALLS"`)
	}
	o.Answer = spoken
	b := does(t, k, "LLM_CHAT_COMPLETE", `{"llmProvider":"m","userInput":"hi","jsonOutput":true}`)
	wantFailed(t, b, false, "jsonOutput: the model's response is not valid JSON")
	if out := string(b.(*fsm.FailTask).Output); !strings.Contains(out, `"result":"Paris"`) || !strings.Contains(out, `"tokenUsed":33`) {
		t.Errorf("got %s, want what the model said and used", out)
	}
	if o.Asked["response_format"].(map[string]any)["type"] != "json_object" {
		t.Errorf("got %v, want JSON asked for", o.Asked)
	}
}

func TestTextsBecomeVectors(t *testing.T) {
	o := newOracle(t)
	k := o.models(t)
	o.Answer = `{"object":"list","data":[{"object":"embedding","index":0,"embedding":[0.123456789012345678,-1]}],"usage":{"prompt_tokens":5,"total_tokens":5}}`
	wantDone(t, does(t, k, "LLM_GENERATE_EMBEDDINGS", `{"llmProvider":"m","text":"cats","dimensions":2}`),
		`"result":[0.123456789012345678,-1]`, `"tokenUsed":5`)
	want := map[string]any{"model": "vectors", "input": "cats", "dimensions": 2.0, "encoding_format": "float"}
	if diff := cmp.Diff(want, o.Asked); diff != "" || o.Path != "/v1/embeddings" {
		t.Errorf("%s (-want +got):\n%s", o.Path, diff)
	}
	wantFailed(t, does(t, k, "LLM_GENERATE_EMBEDDINGS", `{"llmProvider":"m","text":" "}`), true, "text: is required: a text to embed")
	o.Answer = `{"data":[]}`
	wantFailed(t, does(t, k, "LLM_GENERATE_EMBEDDINGS", `{"llmProvider":"m","text":"cats"}`), false, "the response has no embedding")
}

func TestWhatIsWrongWithAQuestionIsNamed(t *testing.T) {
	o := newOracle(t)
	k := o.models(t, integration(`{"name":"bare","type":"llm","configuration":{"url":"`+o.URL+`"}}`))
	for input, reason := range map[string]string{
		`"llmProvider":"bare","userInput":"hi"`:                          "model: is required: the name of a model, and the integration has no model",
		`"llmProvider":"m"`:                                              "messages: is required: a list of objects with role and message",
		`"llmProvider":"m","messages":"hi"`:                              `messages: "hi" is not a list`,
		`"llmProvider":"m","messages":[{"role":"robot","message":"hi"}]`: `messages[0].role: "robot" is not user, assistant, system, tool_call or tool`,
		`"llmProvider":"m","userInput":"hi","temperature":"warm"`:        `temperature: "warm" is not a number from 0 to 2`,
		`"llmProvider":"m","userInput":"hi","topP":1.5`:                  "topP: 1.5 is not a number from 0 to 1",
		`"llmProvider":"m","userInput":"hi","maxTokens":0`:               "maxTokens: 0 is not a whole number from 1",
		`"llmProvider":"m","userInput":"hi","readTimeOut":"soon"`:        `readTimeOut: "soon" is not a whole number`,
	} {
		wantFailed(t, does(t, k, "LLM_CHAT_COMPLETE", "{"+input+"}"), true, reason)
	}
	wantFailed(t, does(t, k, "LLM_TEXT_COMPLETE", `{"llmProvider":"m"}`), true, "prompt: is required: a prompt for the model")
	wantFailed(t, does(t, k, "LLM_TEXT_COMPLETE", `{"llmProvider":"m","promptName":"greeter"}`), true, `promptName: "greeter" is not the name of an environment variable`)
	if o.Asked != nil {
		t.Errorf("the model was asked %v", o.Asked)
	}
}

func TestRefusalsOfAModelAreRetriedWhereThatCanHelp(t *testing.T) {
	o := newOracle(t)
	k := o.models(t)
	const input = `{"llmProvider":"m","userInput":"hi"}`
	for _, x := range []struct {
		status int
		answer string
		final  bool
		reason string
	}{
		{401, `{"error":{"message":"Incorrect API key provided: sk-s3cret.","type":"invalid_request_error"}}`, true,
			`integration m: 401 Unauthorized: "Incorrect API key provided: ***."`},
		{400, `{"error":"no such model"}`, true, `400 Bad Request: "no such model"`},
		{404, ``, true, "404 Not Found"},
		{429, `{"message":"slow down"}`, false, `429 Too Many Requests: "slow down"`},
		{500, `<html>`, false, `500 Internal Server Error: "<html>"`},
		{200, `<html>`, false, `the response is not a valid model response: "<html>"`},
		{200, `{"choices":[]}`, false, "the model returned no choices"},
	} {
		o.Status, o.Answer = x.status, x.answer
		wantFailed(t, does(t, k, "LLM_CHAT_COMPLETE", input), x.final, x.reason)
	}
	o.Status, o.Header = 429, http.Header{"Retry-After": {"20"}}
	if p, ok := does(t, k, "LLM_CHAT_COMPLETE", input).(*fsm.ProgressTask); !ok || p.CallbackSeconds != 20 {
		t.Errorf("got %+v, want the task put off for 20 s", p)
	}
	answer, _ := k.Do(t.Context(), fsm.Leased{Queue: "LLM_CHAT_COMPLETE", Input: []byte(input), Scheduled: -fsm.Millis(maxPatience.Milliseconds()) + 19_000})
	wantFailed(t, answer, false, "429 Too Many Requests")
	o.Header = http.Header{"Retry-After": {"86400"}}
	wantFailed(t, does(t, k, "LLM_CHAT_COMPLETE", input), false, "429 Too Many Requests")
}

func TestAModelMayTakeItsTimeButNotForEver(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	defer s.Close()
	k := Models(loopback(t), newPool(t, 0), furnish(t, integration(`{"name":"m","type":"llm","configuration":{"url":"`+s.URL+`","model":"m"}}`)))
	wantFailed(t, does(t, k, "LLM_CHAT_COMPLETE", `{"llmProvider":"m","userInput":"hi","readTimeOut":50}`), false, "readTimeOut: no response within 50 ms")
}
