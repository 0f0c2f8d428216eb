// Package mcp lists and calls the tools of a server that speaks the Model Context
// Protocol over streamable HTTP.
//
// The official SDK runs the session: it builds the requests and their protocol headers, performs the handshake, and
// closes the session. This package sends those requests within the task's limits, and reads the responses.
// The older HTTP+SSE transport is not supported.
package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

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
	// Meta is sent as the _meta of tool calls.
	Meta map[string]any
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
	defer s.close()
	return s.tools(ctx)
}

func (s *session) tools(ctx context.Context) ([]json.RawMessage, error) {
	c := s.transport.client
	var all []json.RawMessage
	var page struct {
		Tools      []json.RawMessage `json:"tools"`
		NextCursor string            `json:"nextCursor"`
	}
	size := 0
	for range maxPages {
		result, err := s.listPage(ctx, page.NextCursor)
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
	defer s.close()
	result, err := s.call(ctx, tool, arguments)
	if refused := (*Error)(nil); errors.As(err, &refused) && refused.Code == sdk.CodeHeaderMismatch {
		// The server checks the headers before it runs the tool, so a second request is safe.
		if s.transport.mirrored, err = s.mirror(ctx, tool, arguments); err != nil {
			return nil, err
		}
		result, err = s.call(ctx, tool, arguments)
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
