package work

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// MaxBridgedCalls limits the requests in flight. The bridge stops reading its input at that number.
	MaxBridgedCalls = 256
	// maxBridgedBytes limits one message. A result contains its payload twice, and once with escapes.
	maxBridgedBytes = 16 * fsm.MaxPayload
	// maxToolWait is the longest time for which a node waits for a result.
	maxToolWait = time.Minute
)

// NewMCP returns the command "pawl mcp".
func NewMCP(g *cli.Globals) *cobra.Command {
	var wait time.Duration
	c := &cobra.Command{
		Use: "mcp", Short: "Serve the cluster's MCP tools on standard input and output",
		Long: `Forward Model Context Protocol messages between standard input and output and the
cluster's /mcp endpoint. Configure this command as a stdio server in an MCP
client. It uses the same address, namespace and credentials as other commands.

If a node is unreachable, the command uses the next address. It never repeats a
tool call that a node may have received. It exits after its input has ended, and
running executions continue.`,
		Example: "  pawl mcp --context production\n  pawl mcp --wait 5s", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			path := "/mcp"
			if wait < 0 || wait > maxToolWait {
				return cli.Usagef("wait: must be from 0 to 60s")
			} else if cmd.Flags().Changed("wait") {
				path += "?wait=" + url.QueryEscape(wait.String())
			}
			client, err := g.NodeClient()
			if err = cmp.Or(g.Unaddressed, err); err != nil {
				return err
			}
			defer client.CloseIdleConnections()
			b := &mcpBridge{client: client, timeout: g.Timeout, out: cli.Unfiltered(cmd.OutOrStdout())}
			for node := range strings.SplitSeq(g.Address, ",") {
				if node = strings.TrimRight(strings.TrimSpace(node), "/"); !strings.Contains(node, "://") {
					node = "http://" + node // the client upgrades the scheme if the address needs TLS
				}
				b.urls = append(b.urls, node+path)
			}
			done := make(chan error, 1)
			go func() { done <- b.run(cmd.Context(), cmd.InOrStdin()) }()
			select {
			case err = <-done:
			case <-cmd.Context().Done(): // only the exit of the process can interrupt a read of standard input
			}
			return err
		},
	}
	c.Flags().DurationVar(&wait, "wait", 0, "time to wait for a result before a call returns a handle or a task, at most 60s (default 25s, or 2s for a task)")
	return c
}

// mcpBridge forwards messages unchanged. The SDK's client is not used, because it would negotiate its own protocol
// version and capabilities, and because it drops the text of HTTP errors.
type mcpBridge struct {
	client  *http.Client
	urls    []string
	timeout time.Duration
	current atomic.Int32 // the index of the URL to try first
	version atomic.Value // the protocol version from the result of initialize
	cancels sync.Map     // the context.CancelFunc of each request in flight, by id

	mu  sync.Mutex
	out io.Writer
}

// run forwards requests until the input ends, and then waits for their responses.
func (b *mcpBridge) run(ctx context.Context, in io.Reader) error {
	var running sync.WaitGroup
	defer running.Wait()
	lines, slots := bufio.NewScanner(in), make(chan struct{}, MaxBridgedCalls)
	for lines.Buffer(nil, maxBridgedBytes); lines.Scan(); {
		line := bytes.Clone(bytes.TrimSpace(lines.Bytes()))
		message, err := jsonrpc.DecodeMessage(line)
		switch req, _ := message.(*jsonrpc.Request); {
		case len(line) == 0:
		case err != nil:
			b.write(&jsonrpc.Response{Error: &jsonrpc.Error{Code: jsonrpc.CodeParseError, Message: "each line must be one JSON-RPC message: " + err.Error()}})
		case req == nil: // a response, although the server sends no requests
		case req.IsCall():
			slots <- struct{}{}
			call, cancel := context.WithCancel(ctx)
			id, _ := expr.Get(line, "id")
			b.cancels.Store(string(id), cancel)
			running.Go(func() {
				defer func() { cancel(); <-slots }()
				messages := b.forward(call, req, line)
				if b.cancels.Delete(string(id)); call.Err() == nil {
					b.write(messages...)
				}
			})
		case req.Method == "notifications/cancelled": // other notifications mean nothing to a server without sessions
			id, _ := expr.Get(req.Params, "requestId")
			if cancel, ok := b.cancels.Load(string(id)); ok {
				cancel.(context.CancelFunc)()
			}
		}
	}
	return lines.Err()
}

func (b *mcpBridge) write(messages ...jsonrpc.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, message := range messages {
		if line, err := jsonrpc.EncodeMessage(message); err == nil {
			_, _ = b.out.Write(append(line, '\n')) // the client may have exited
		}
	}
}

// forward tries each node at most once. The last returned message is the response.
func (b *mcpBridge) forward(ctx context.Context, req *jsonrpc.Request, body []byte) []jsonrpc.Message {
	var failures []error
	first := int(b.current.Load())
	for i := range b.urls {
		node := (first + i) % len(b.urls)
		messages, unprocessed, err := b.post(ctx, b.urls[node], req, body)
		if ctx.Err() == nil && (err != nil || b.observe(req, messages[len(messages)-1])) {
			b.current.Store(int32((node + 1) % len(b.urls)))
		}
		if err == nil {
			return messages
		}
		if failures = append(failures, err); !unprocessed && startsExecution(req) {
			failures = append(failures, errors.New("the call may have started; repeat it only if it has an idempotencyKey"))
			break
		}
	}
	return []jsonrpc.Message{&jsonrpc.Response{ID: req.ID, Error: &jsonrpc.Error{Code: jsonrpc.CodeInternalError, Message: errors.Join(failures...).Error()}}}
}

func startsExecution(req *jsonrpc.Request) bool {
	name := stringMember(req.Params, "name")
	return req.Method == "tools/call" && name != def.ResultTool && name != def.CancelTool
}

// observe records the negotiated protocol version, and reports whether the response shows a failure of the node.
func (b *mcpBridge) observe(req *jsonrpc.Request, last jsonrpc.Message) (nodeFailed bool) {
	res, ok := last.(*jsonrpc.Response)
	if !ok {
		return true
	}
	if req.Method == "initialize" {
		b.version.Store(stringMember(res.Result, "protocolVersion"))
	}
	e, failed := errors.AsType[*jsonrpc.Error](res.Error)
	return failed && e.Code == jsonrpc.CodeInternalError
}

// post sends one request. After an error, unprocessed means that the node has certainly not acted on it.
func (b *mcpBridge) post(ctx context.Context, to string, req *jsonrpc.Request, body []byte) (messages []jsonrpc.Message, unprocessed bool, err error) {
	timeout := b.timeout
	if req.Method == "tools/call" {
		timeout += maxToolWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(body))
	if err != nil {
		return nil, true, err
	}
	r.Header = b.headers(req)
	res, err := b.client.Do(r)
	if err != nil {
		op, ok := errors.AsType[*net.OpError](err)
		unsent, isOfClient := errors.AsType[*pawl.Error](err) // The TLS handshake or the check of the namespace has failed.
		return nil, ok && op.Op == "dial" || isOfClient && unsent.Definite, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxBridgedBytes))
	if err != nil {
		return nil, false, fmt.Errorf("read the response of %s: %w", to, err)
	}
	for line := range bytes.Lines(text) { // a node sends one line of JSON, or a short stream of events
		if message, err := jsonrpc.DecodeMessage(bytes.TrimPrefix(line, []byte("data:"))); err == nil {
			messages = append(messages, message)
		}
	}
	if len(messages) == 0 {
		return nil, res.StatusCode/100 == 4, fmt.Errorf("%s responded with %s: %.1000s", to, res.Status, bytes.TrimSpace(text))
	}
	return messages, false, nil
}

// headers returns the headers that the Streamable HTTP transport derives from a message.
func (b *mcpBridge) headers(req *jsonrpc.Request) http.Header {
	h := http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}, "Mcp-Method": {req.Method}}
	meta, _ := expr.Get(req.Params, "_meta")
	negotiated, _ := b.version.Load().(string)
	if version := cmp.Or(stringMember(meta, mcp.MetaKeyProtocolVersion), negotiated); version != "" {
		h.Set("Mcp-Protocol-Version", version)
	}
	if name := cmp.Or(stringMember(req.Params, "name"), stringMember(req.Params, "taskId")); name != "" {
		h.Set("Mcp-Name", url.PathEscape(name)) // changes no valid name
	}
	return h
}

// stringMember returns a string member of a JSON object, or "".
func stringMember(object []byte, name string) string {
	raw, _ := expr.Get(object, name)
	text, _ := expr.Unquote(raw)
	return text
}
