package builtin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// chatNumbers are the inputs that are passed on as numbers, with their bounds.
var chatNumbers = []struct {
	input, option string
	least, most   float64
}{
	{"temperature", "temperature", 0, 2},
	{"topP", "top_p", 0, 1},
	{"frequencyPenalty", "frequency_penalty", -2, 2},
	{"presencePenalty", "presence_penalty", -2, 2},
}

// readChat makes the request of a step: a conversation, or a single prompt.
func readChat(p prompts, i def.Integration, f *fields, single bool) (map[string]any, error) {
	c := map[string]any{"model": modelOf(i, f, "model")}
	if t := i.Configuration.Text("temperature"); t != "" {
		c["temperature"] = json.Number(t)
	}
	for _, n := range chatNumbers {
		if x, ok := f.decimal(n.input, n.least, n.most); ok {
			c[n.option] = x
		}
	}
	if n := f.number("maxTokens", int(i.Configuration.Int("maxTokens")), 1, 1<<30); n > 0 {
		c[tokenLimit(i)] = n
	}
	if stop := append(f.texts("stopWords"), f.texts("stopSequences")...); len(stop) > 0 {
		c["stop"] = stop
	}
	if effort := f.text("reasoningEffort"); effort != "" {
		c["reasoning_effort"] = effort
	}
	if f.flag("jsonOutput", false) {
		c["response_format"] = map[string]string{"type": "json_object"}
	}
	if single {
		c["messages"] = askedForJSON(f, p.single(f))
	} else {
		c["messages"] = askedForJSON(f, p.conversation(f))
		if tools := f.list("tools"); len(tools) > 0 {
			c["tools"] = toolSpecs(tools)
			checksToolNames(f, false) // rejects invalid values of its options before the request
		}
	}
	return c, *f.wrong
}

// tokenLimit is what the limit of an answer is called. OpenAI's newer models refuse the
// name that others have kept.
func tokenLimit(i def.Integration) string {
	u, _ := url.Parse(i.Configuration.Text("url"))
	if u != nil && newerModels.MatchString(strings.ToLower(u.Hostname())) {
		return limitNow
	}
	return limitBefore
}

const limitNow, limitBefore = "max_completion_tokens", "max_tokens"

// newerModels are the hosts of OpenAI, in all regions, and of its models at Azure.
var newerModels = regexp.MustCompile(`(^|\.)api\.openai\.com$|\.(openai|cognitiveservices|services\.ai)\.azure\.(com|us|cn)$`)

// preferences are the options without which a model gives an answer all the same.
var preferences = []string{"temperature", "top_p", "frequency_penalty", "presence_penalty"}

// refusing are the words with which models refuse an option as such, and not its value.
var refusing = regexp.MustCompile(`(?i)unsupported|not support|unrecogni[sz]ed|unknown|unexpected|extra|deprecated|not (permitted|allowed)|use '`)

// yield changes a request as a refusal asks for: without a preference that the model does
// not know, or with the other name for the limit of its answer. It says whether there is
// something new to ask.
func yield(c map[string]any, status int, body []byte) bool {
	said := readFields(body).within("error").text("param") + " " + complaint(body)
	if status != http.StatusBadRequest && status != http.StatusUnprocessableEntity || !refusing.MatchString(said) {
		return false
	}
	// Some models accept tools only with reasoning turned off.
	if c["tools"] != nil && c["reasoning_effort"] != "none" && strings.Contains(said, "reasoning_effort") && strings.Contains(said, "tools") {
		c["reasoning_effort"] = "none"
		return true
	}
	for _, name := range preferences {
		if _, has := c[name]; has && strings.Contains(said, name) {
			delete(c, name)
			return true
		}
	}
	for name, other := range map[string]string{limitNow: limitBefore, limitBefore: limitNow} {
		if limit, has := c[name]; has && strings.Contains(said, name) {
			delete(c, name)
			c[other] = limit
			return true
		}
	}
	return false
}

// askedForJSON tells a model to answer with JSON where no message speaks of it: some
// refuse jsonOutput then, and others give blanks without end.
func askedForJSON(f *fields, messages []any) []any {
	if !f.flag("jsonOutput", false) || bytes.Contains(bytes.ToLower(object(map[string]any{"": messages})), []byte("json")) {
		return messages
	}
	return append([]any{turn("system", "Answer with a JSON object.")}, messages...)
}

// prompts writes the texts that go to a model.
type prompts struct {
	view      fsm.View
	variables map[string]json.RawMessage
	said      bool // the texts of the step have their variables, and all else in them is data
}

func turn(role, text string) map[string]any { return map[string]any{"role": role, "content": text} }

// single is the conversation of one prompt, which a variable of the environment may keep.
func (p *prompts) single(f *fields) []any {
	text := p.own(f.text("prompt"))
	if name := f.text("promptName"); name != "" {
		kept, ok := p.view.Variable(name)
		if !ok {
			f.fail("promptName", []byte(strconv.Quote(name)), "the name of an environment variable that holds the prompt; alternatively, set prompt")
		}
		text = p.fill(kept.Value)
	}
	if text == "" {
		f.missing("prompt", "a prompt for the model")
	}
	return []any{turn("user", text)}
}

// conversation gives the messages as the API of models has them, instructions first.
func (p *prompts) conversation(f *fields) []any {
	var all []any
	if text := f.text("instructions"); text != "" {
		if kept, ok := p.view.Variable(text); ok {
			text = p.fill(kept.Value)
		} else {
			text = p.own(text)
		}
		all = append(all, turn("system", text))
	}
	list := f.list("messages")
	for n, raw := range list {
		m := readFields(raw)
		m.wrong = f.wrong
		all = append(all, p.message(m, raw, fmt.Sprintf("messages[%d].", n))...)
	}
	if text := f.text("userInput"); text != "" && len(list) == 0 {
		all = append(all, turn("user", p.own(text)))
	}
	if len(all) == 0 {
		f.missing("messages", "a list of objects with role and message")
	}
	return all
}

// message gives what becomes of one message. Conductor's have a message and toolCalls;
// one with content is as the API of models wants it, and is passed on.
func (p *prompts) message(m *fields, raw json.RawMessage, at string) []any {
	if _, ok := m.get("content"); ok {
		return []any{raw}
	}
	role := m.text("role")
	switch role {
	case "system", "assistant":
	case "user":
		if media := m.texts("media"); len(media) > 0 {
			return []any{map[string]any{"role": role, "content": p.withImages(p.own(m.text("message")), media, m.text("mimeType"))}}
		}
	case "tool_call":
		return []any{askedCalls(m.list("toolCalls"))}
	case "tool":
		return toolResults(m.list("toolCalls"))
	default:
		m.fail(at+"role", []byte(strconv.Quote(role)), "user, assistant, system, tool_call or tool")
	}
	return []any{turn(role, p.own(m.text("message")))}
}

// withImages puts pictures beside a text: addresses, or base64 of a type.
func (p *prompts) withImages(text string, media []string, mimeType string) []any {
	parts := []any{map[string]any{"type": "text", "text": text}}
	for _, image := range media {
		if !strings.Contains(image, "://") && !strings.HasPrefix(image, "data:") {
			image = "data:" + cmp.Or(mimeType, "image/png") + ";base64," + image
		}
		parts = append(parts, map[string]any{"type": "image_url", "image_url": map[string]string{"url": image}})
	}
	return parts
}

// own is a text of the step itself.
func (p *prompts) own(text string) string {
	if p.said {
		return text
	}
	return p.fill(text)
}

// fill puts the variables of a prompt where it names them as ${name}. What it does not
// know stays, and what a variable holds is not looked at again.
func (p *prompts) fill(text string) string {
	var b strings.Builder
	for {
		before, rest, found := strings.Cut(text, "${")
		name, after, closed := strings.Cut(rest, "}")
		if !found || !closed {
			b.WriteString(text)
			return b.String()
		}
		b.WriteString(before)
		if value, ok := p.variables[name]; ok && string(value) != "null" {
			b.WriteString(textOf(value))
		} else {
			b.WriteString("${" + name + "}")
		}
		text = after
	}
}

// content is the text of an answer. Some models give it in parts, with their thoughts
// among them, which are left out.
type content string

// UnmarshalJSON takes a text, a list of parts, or null.
func (c *content) UnmarshalJSON(raw []byte) error {
	if raw[0] != '[' {
		return json.Unmarshal(raw, (*string)(c))
	}
	var parts []struct {
		Type string `json:"type"`
		Text string `json:"text"`
	}
	err := json.Unmarshal(raw, &parts)
	for _, p := range parts {
		if p.Type == "text" {
			*c += content(p.Text)
		}
	}
	return err
}

// chatAnswer is the answer of a model to a conversation.
type chatAnswer struct {
	ID      string `json:"id"`
	Choices []struct {
		FinishReason string          `json:"finish_reason"`
		Error        json.RawMessage `json:"error"`
		Message      struct {
			Content   content      `json:"content"`
			Refusal   string       `json:"refusal"`
			Reasoning *string      `json:"reasoning_content"`
			ToolCalls []modelsCall `json:"tool_calls"`
		} `json:"message"`
	} `json:"choices"`
	Usage usage `json:"usage"`
}

// output gives an answer as Conductor's clients read it. With an error it is what the
// model used in vain.
func (a *chatAnswer) output(f *fields) (map[string]any, error) {
	out := a.Usage.output()
	if len(a.Choices) == 0 {
		return out, errors.New("the model returned no choices")
	}
	first := &a.Choices[0]
	out["finishReason"] = strings.ToUpper(cmp.Or(first.FinishReason, "stop"))
	if a.ID != "" {
		out["responseId"] = a.ID
	}
	if strings.EqualFold(first.FinishReason, "error") {
		return out, &setback{why: "the model failed before it finished its response", said: complaint(first.Error)}
	}
	if r := first.Message.Reasoning; r != nil && *r != "" {
		out["reasoning"] = *r
	}
	if calls := first.Message.ToolCalls; len(calls) > 0 {
		out["toolCalls"] = wantedCalls(calls, first.Message.Reasoning, f.list("tools"))
		if text := string(first.Message.Content); text != "" {
			out["result"] = text
		}
		return out, nil
	}
	text := cmp.Or(string(first.Message.Content), first.Message.Refusal)
	value, isObject := embeddedJSON(text)
	if value != nil && (isObject || f.flag("jsonOutput", false)) {
		out["result"] = value
		return out, nil
	}
	out["result"] = text
	if f.flag("jsonOutput", false) {
		return out, errors.New("jsonOutput: the model's response is not valid JSON")
	}
	return out, nil
}

// embeddedJSON finds the JSON that a text is, alone or in a block of Markdown.
func embeddedJSON(text string) (value json.RawMessage, isObject bool) {
	text = strings.TrimSpace(text)
	if inner, ok := strings.CutPrefix(text, "```json"); ok {
		text = strings.TrimSpace(strings.TrimSuffix(inner, "```"))
	}
	if text == "" || expr.Check([]byte(text)) != nil {
		return nil, false
	}
	return json.RawMessage(text), text[0] == '{'
}
