package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/builtin/web"
)

const (
	// handshakeVersion is the protocol version that the client offers first. The next version lets a server close a
	// stream before the response, and expects the client to resume it.
	handshakeVersion = "2025-06-18"
	// statelessVersion is the first protocol version without a handshake.
	statelessVersion = "2026-07-28"
)

// versionErrors are the codes with which a server rejects the handshake or its protocol version.
var versionErrors = []int{jsonrpc.CodeMethodNotFound, jsonrpc.CodeInvalidParams, sdk.CodeHeaderMismatch, sdk.CodeUnsupportedProtocolVersion}

// session is an SDK session that returns results as raw JSON. It runs one request at a time.
type session struct {
	sdk       *sdk.ClientSession
	transport *transport
}

// open tries the handshake first. The SDK would start with server/discover, which older servers do not expect.
func (c *Client) open(ctx context.Context) (*session, error) {
	s, err := c.connect(ctx, handshakeVersion)
	refused, ok := errors.AsType[*Error](err)
	if !ok || !slices.Contains(versionErrors, refused.Code) {
		return s, err
	}
	if len(refused.Revisions) == 0 {
		return c.connect(ctx, statelessVersion)
	}
	return c.connect(ctx, min(slices.Max(refused.Revisions), statelessVersion))
}

func (c *Client) connect(ctx context.Context, version string) (*session, error) {
	client := sdk.NewClient(&sdk.Implementation{Name: "pawl", Version: "1"}, &sdk.ClientOptions{
		Capabilities:   &sdk.ClientCapabilities{},
		MultiRoundTrip: &sdk.MultiRoundTripOptions{Disabled: true}, // it would resend tool calls
	})
	t := &transport{client: c}
	connected, err := client.Connect(ctx, &sdk.StreamableClientTransport{
		Endpoint:   "/", // only the transport has the URL, which may contain secrets
		HTTPClient: &http.Client{Transport: t}, MaxRetries: -1, DisableStandaloneSSE: true,
	}, &sdk.ClientSessionOptions{ProtocolVersion: version})
	if err != nil {
		return nil, web.Cause(err)
	}
	return &session{sdk: connected, transport: t}, nil
}

// close ignores errors, because a server may refuse to delete a session.
func (s *session) close() { _ = s.sdk.Close() }

func (s *session) listPage(ctx context.Context, cursor string) (json.RawMessage, error) {
	if _, err := s.sdk.ListTools(ctx, &sdk.ListToolsParams{Cursor: cursor}); err != nil {
		return nil, web.Cause(err)
	}
	return s.transport.result, nil
}

// call sends exactly one tools/call request.
func (s *session) call(ctx context.Context, tool string, arguments json.RawMessage) (json.RawMessage, error) {
	if _, err := s.sdk.CallTool(ctx, &sdk.CallToolParams{Meta: maps.Clone(s.transport.client.Meta), Name: tool, Arguments: arguments}); err != nil {
		return nil, web.Cause(err)
	}
	return s.transport.result, nil
}
