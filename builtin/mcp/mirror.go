package mcp

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// property is a parameter of a tool, as its schema describes it.
type property struct {
	Header     string              `json:"x-mcp-header"`
	Properties map[string]property `json:"properties"`
}

// mirror gives the headers in which a tool wants some of its arguments repeated, so that
// whoever passes the call on need not read its body.
// The SDK's own mirroring omits fractions, integers above 2^53 and nullable parameters.
func (s *session) mirror(ctx context.Context, tool string, arguments json.RawMessage) (http.Header, error) {
	all, err := s.tools(ctx)
	if err != nil {
		return nil, err
	}
	h := http.Header{}
	for _, raw := range all {
		var t struct {
			Name        string   `json:"name"`
			InputSchema property `json:"inputSchema"`
		}
		if json.Unmarshal(raw, &t) == nil && t.Name == tool {
			t.InputSchema.mirror(h, arguments)
			return h, nil
		}
	}
	return nil, fmt.Errorf("the MCP server requires headers for the tool %q, but does not list that tool", tool)
}

// mirror adds the headers for a value and for what is in it. Those that are absent or
// null have none.
func (p property) mirror(h http.Header, value json.RawMessage) {
	if p.Header != "" && len(value) > 0 && string(value) != "null" {
		text := string(value)
		if json.Unmarshal(value, &text) != nil {
			text = strings.TrimSuffix(string(value), ".0") // a whole number
		}
		h.Set("Mcp-Param-"+p.Header, headerValue(text))
	}
	var members map[string]json.RawMessage
	if len(p.Properties) == 0 || json.Unmarshal(value, &members) != nil {
		return
	}
	for name, inner := range p.Properties {
		inner.mirror(h, members[name])
	}
}

// headerValue encodes a value with Base64 if a header cannot contain it.
func headerValue(text string) string {
	plain := text == strings.Trim(text, " \t") && !strings.HasPrefix(text, "=?base64?")
	for _, c := range []byte(text) {
		plain = plain && (c >= ' ' && c < 0x7f || c == '\t')
	}
	if plain {
		return text
	}
	return "=?base64?" + base64.StdEncoding.EncodeToString([]byte(text)) + "?="
}
