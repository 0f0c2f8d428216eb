package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

// Models is the kind of steps that ask a model: LLM_CHAT_COMPLETE, LLM_TEXT_COMPLETE and
// LLM_GENERATE_EMBEDDINGS. They go to integrations of type llm, which speak as OpenAI's
// API does. The pool validates the arguments of tool calls.
func Models(client *http.Client, pool *Pool, views Views) Kind {
	m := &models{client: client, pool: pool}
	m.integrated = integrated{typ: "llm", field: "llmProvider", views: views, ask: m.answer}
	return m.kind()
}

type models struct {
	integrated
	client *http.Client
	pool   *Pool
}

func (m *models) answer(ctx context.Context, v fsm.View, i def.Integration, l fsm.Leased) (map[string]any, error) {
	f := readFields(l.Input)
	if l.Queue == "LLM_GENERATE_EMBEDDINGS" {
		return m.embed(ctx, i, f, l.Context)
	}
	p := prompts{view: v, variables: f.within("promptVariables").of, said: v.Prompted(l.Task.Exec)}
	c, err := readChat(p, i, f, l.Queue == "LLM_TEXT_COMPLETE")
	if err != nil {
		return nil, &setback{why: err.Error(), final: true}
	}
	var a chatAnswer
	if err := m.post(ctx, i, f, l.Context, "chat/completions", c, &a); err != nil {
		return nil, err
	}
	if err := m.checkToolCalls(ctx, &a, f, checksToolNames(f, v.WouldRetry(l.Task) || v.MayRunTasksByName(l.Task))); err != nil {
		return a.Usage.output(), err
	}
	return a.output(f)
}

// usage counts tokens.
type usage struct {
	Prompt     int `json:"prompt_tokens"`
	Completion int `json:"completion_tokens"`
	Total      int `json:"total_tokens"`
	Details    struct {
		Reasoning int `json:"reasoning_tokens"`
	} `json:"completion_tokens_details"`
}

func (u *usage) output() map[string]any {
	out := map[string]any{"tokenUsed": u.Total, "promptTokens": u.Prompt, "completionTokens": u.Completion}
	if u.Details.Reasoning > 0 {
		out["reasoningTokens"] = u.Details.Reasoning
	}
	return out
}

func (m *models) embed(ctx context.Context, i def.Integration, f *fields, trace fsm.SpanContext) (map[string]any, error) {
	body := map[string]any{"model": modelOf(i, f, "embeddingModel"), "input": f.text("text"), "encoding_format": "float"}
	if n := f.number("dimensions", 0, 1, 1<<20); n > 0 {
		body["dimensions"] = n
	}
	if strings.TrimSpace(f.text("text")) == "" {
		f.missing("text", "a text to embed")
	}
	if *f.wrong != nil {
		return nil, &setback{why: (*f.wrong).Error(), final: true}
	}
	var a struct {
		Data []struct {
			Embedding json.RawMessage `json:"embedding"`
		} `json:"data"`
		Usage usage `json:"usage"`
	}
	if err := m.post(ctx, i, f, trace, "embeddings", body, &a); err != nil {
		return nil, err
	}
	if len(a.Data) == 0 || a.Data[0].Embedding == nil {
		return nil, errors.New("the response has no embedding")
	}
	out := a.Usage.output()
	delete(out, "completionTokens") // there are none
	out["result"] = a.Data[0].Embedding
	return out, nil
}

// modelOf gives the model that a step names, or the one that its integration has.
func modelOf(i def.Integration, f *fields, due string) string {
	name := f.text("model")
	if name == "" {
		name = i.Configuration.Text(due)
	}
	if name == "" {
		f.missing("model", "the name of a model, and the integration has no "+due)
	}
	return name
}

// post sends JSON to a path of an integration, and reads the answer.
func (m *models) post(ctx context.Context, i def.Integration, f *fields, trace fsm.SpanContext, path string, body map[string]any, answer any) error {
	r, err := m.request(i, f, path)
	if err != nil {
		return err
	}
	addTraceHeaders(r.Header, trace)
	if *f.wrong != nil {
		return &setback{why: (*f.wrong).Error(), final: true}
	}
	r.Method = http.MethodPost
	var got *web.Response
	for range len(preferences) + 3 { // each option is given up once
		r.Body = object(body)
		if got, err = r.Do(ctx, m.client); err != nil {
			return err
		}
		if !yield(body, got.Status, got.Body) {
			break
		}
	}
	if got.Status < 200 || got.Status > 299 {
		return refusal(got.Status, got.Header, complaint(got.Body))
	}
	if body := readFields(got.Body); body.text("error") != "" && len(body.list("choices"))+len(body.list("data")) == 0 {
		return &setback{why: "the provider returned an error", said: complaint(got.Body)}
	}
	if err := json.Unmarshal(got.Body, answer); err != nil {
		return &setback{why: "the response is not a valid model response", said: string(got.Body)}
	}
	return nil
}

// complaint finds the message in the body of a refusal.
func complaint(body []byte) string {
	f := readFields(body)
	for _, text := range []string{f.within("error").text("message"), f.text("error"), f.text("message"), f.text("detail")} {
		if text != "" {
			return text
		}
	}
	return string(body)
}
