package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/sdk/sdktest"
)

// runBridge runs "pawl mcp" in this process until its input ends.
func runBridge(t *testing.T, in io.Reader, out io.Writer, args ...string) {
	root := newRoot()
	root.SetArgs(append([]string{"mcp"}, args...))
	root.SetIn(in)
	root.SetOut(out)
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestMCPBridgeMovesToTheNextNode(t *testing.T) {
	c := sdktest.StartSecure(t, 3, `{"name":"hold","pawl":{"tool":true},"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	t.Setenv("PAWL_TOKEN", c.Token("agent", "starter", "hold"))
	t.Setenv("PAWL_CA_FILE", c.CAFile())
	leader, done := c.Leader(), make(chan struct{})
	in, requests := io.Pipe()
	responses, out := io.Pipe()
	go func() {
		defer close(done)
		defer out.Close()
		defer in.Close()
		runBridge(t, in, out, "--wait", "0", "--address", c.URL(leader)+","+c.URL((leader+1)%3))
	}()
	defer func() { _ = requests.Close(); <-done }()
	session, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(t.Context(), &mcp.IOTransport{Reader: responses, Writer: requests}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	call := func(name string, arguments any, want string) any {
		t.Helper()
		res, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: name, Arguments: arguments})
		if err != nil || !strings.Contains(res.Content[0].(*mcp.TextContent).Text, want) {
			t.Fatalf("%s: got %+v and %v, want %s", name, res, err, want)
		}
		return res.StructuredContent
	}
	handle := call("hold", nil, "RUNNING")
	c.Kill(leader)
	call("pawl_cancel", handle, "TERMINATED")
}

func TestMCPBridgeNeverRepeatsACallThatMayHaveStarted(t *testing.T) {
	for _, x := range []struct {
		status   int
		name     string
		attempts int32
		want     string
	}{{502, "pay", 1, "may have started"}, {502, "pawl_result", 2, "the reason"}, {401, "pay", 2, "the reason"}} {
		var attempts atomic.Int32
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			attempts.Add(1)
			http.Error(w, "the reason", x.status)
		}))
		var out strings.Builder
		runBridge(t, strings.NewReader("not JSON\n\n"+`{"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"`+x.name+`"}}`), &out, "--address", node.URL+","+node.URL)
		node.Close()
		lines := strings.Split(out.String(), "\n")
		if attempts.Load() != x.attempts || len(lines) != 3 || !strings.Contains(lines[0], "-32700") || !strings.Contains(lines[1], x.want) {
			t.Errorf("got %d attempts and %q, want a parse error and %+v", attempts.Load(), lines, x)
		}
	}
}
