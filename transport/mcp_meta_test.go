package transport

import (
	"encoding/json"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/fsm"
)

func TestMCPUsesTheClientsKeyUnlessTheArgumentsHaveOne(t *testing.T) {
	s := serveTools(t)
	c := s.toolClient(t, s.rootToken(), "?wait=0")
	handle := func(key any, arguments string) any {
		res, err := c.CallTool(t.Context(), &mcp.CallToolParams{Meta: mcp.Meta{"pawl/idempotencyKey": key}, Name: "pay", Arguments: json.RawMessage(arguments)})
		if err != nil {
			t.Fatal(err)
		}
		return res.Meta["pawl/handle"]
	}
	const plain, keyed = `{"cents":5}`, `{"cents":5,"idempotencyKey":"k"}`
	first, explicit := handle("a", plain), handle("a", keyed)
	if first == nil || handle("a", plain) != first || handle("b", plain) == first {
		t.Error("want one execution for each key in _meta")
	}
	if explicit == nil || explicit == first || handle("c", keyed) != explicit {
		t.Error("want the argument to override the key in _meta")
	}
	if got := handle(7, plain); got != nil {
		t.Errorf("a numeric key started %v", got)
	}
}

func TestMCPPublishesItemsForATuple(t *testing.T) {
	s := serveEnforced(t)
	s.commit(&fsm.RegisterFunction{Name: "f", Version: 1, Tool: &fsm.ToolDeclaration{Enabled: true,
		InputSchema: `{"type":"object","properties":{"pair":{"type":"array","prefixItems":[{},{}]}}}`}})
	s.withTasks(t, s.rootToken(), "tools/list", `{}`, `"items":{}`)
}
