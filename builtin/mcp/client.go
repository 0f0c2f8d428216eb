// Package mcp lists and calls the tools of a server that speaks the Model Context
// Protocol over streamable HTTP.
//
// It begins with the handshake of the revisions up to 2025-11-25. A server that has only
// the later ones, which know no handshake, is asked without one. The older transport of
// two addresses, one of them for events, is not spoken.
package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/pawlhq/pawl/builtin/web"
)

// maxPages bounds the pages of a list of tools: a server may name a next one for ever.
const maxPages = 100

// Client asks one server. Each method is a session of its own, and may be called at the
// same time as others. Errors hold no URL; they may repeat what the server said.
type Client struct {
	HTTP *http.Client
	// Request has the URL, the headers and the bounds of each call. MaxBody bounds a
	// list of tools as a whole.
	Request web.Request
}

// Error is what a server answered instead of a result.
type Error struct {
	Status  int // of HTTP
	Code    int // of JSON-RPC, 0 when the answer was none of it
	Message string
	Header  http.Header
	// Revisions are those of the protocol that the server has, where it says so.
	Revisions []string
}

// Error gives the code that says most, and the message.
func (e *Error) Error() string {
	if e.Code == 0 {
		return fmt.Sprintf("%d %s: %s", e.Status, http.StatusText(e.Status), e.Message)
	}
	return fmt.Sprintf("error %d: %s", e.Code, e.Message)
}

// Tools gives the tools of the server as it describes them.
func (c *Client) Tools(ctx context.Context) ([]json.RawMessage, error) {
	s, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	defer s.close(ctx)
	return s.tools(ctx)
}

func (s *session) tools(ctx context.Context) ([]json.RawMessage, error) {
	c := s.client
	var all []json.RawMessage
	var page struct {
		Tools      []json.RawMessage `json:"tools"`
		NextCursor string            `json:"nextCursor"`
	}
	size := 0
	for range maxPages {
		params := map[string]any{}
		if page.NextCursor != "" {
			params["cursor"] = page.NextCursor
		}
		result, err := s.ask(ctx, "tools/list", params)
		if err != nil {
			return nil, err
		}
		if size += len(result); size > c.Request.MaxBody {
			return nil, &web.TooLargeError{Limit: c.Request.MaxBody}
		}
		page.Tools, page.NextCursor = nil, ""
		if err := json.Unmarshal(result, &page); err != nil {
			return nil, fmt.Errorf("cannot parse the tool list: %w", err)
		}
		all = append(all, page.Tools...)
		if page.NextCursor == "" {
			return all, nil
		}
	}
	return nil, fmt.Errorf("the list of tools has more than %d pages", maxPages)
}

// Call calls a tool with a JSON object of arguments, and gives its result, which may say
// that the tool has failed.
func (c *Client) Call(ctx context.Context, tool string, arguments json.RawMessage) (json.RawMessage, error) {
	s, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	defer s.close(ctx)
	call := map[string]any{"name": tool, "arguments": arguments}
	result, err := s.ask(ctx, "tools/call", call)
	if refused := (*Error)(nil); errors.As(err, &refused) && refused.Code == codeHeaders {
		if s.mirrored, err = s.mirror(ctx, tool, arguments); err != nil {
			return nil, err
		}
		result, err = s.ask(ctx, "tools/call", call)
	}
	if err != nil {
		return nil, err
	}
	var kind struct {
		ResultType string `json:"resultType"`
	}
	if err := json.Unmarshal(result, &kind); err != nil {
		return nil, fmt.Errorf("cannot parse the result: %w", err)
	}
	if kind.ResultType != "" && kind.ResultType != "complete" {
		return nil, errors.New("the MCP server requested additional input, which is not supported: " + kind.ResultType)
	}
	return result, nil
}
