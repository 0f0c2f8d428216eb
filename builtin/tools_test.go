package builtin

import (
	"net/http/httptest"
	"testing"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/fsm"
)

// toolbox is an MCP server that wants to see a key.
func toolbox(t *testing.T) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(&servertest.Tools{Authorization: "Bearer s3cret"})
	t.Cleanup(s.Close)
	return s
}

func TestToolsAreUsedByNameAndByAddress(t *testing.T) {
	s := toolbox(t)
	k := Tools(loopback(t), furnish(t, &fsm.PutSecret{Name: "key", Value: "s3cret"},
		integration(`{"name":"box","type":"mcp","configuration":{"url":"`+s.URL+`","headers":{"Authorization":"Bearer ${workflow.secrets.key}"}}}`),
		integration(`{"name":"plain","type":"mcp","configuration":{"url":"`+s.URL+`","headers":{"authorization":"Bearer s3cret"}}}`)))
	for _, server := range []string{
		`"mcpServer":"box","headers":{"X-Tenant":"t1"}`, `"mcpServer":"plain","headers":{"X-Tenant":"t1"}`,
		`"mcpServer":"` + s.URL + `","headers":{"Authorization":"Bearer \u0024{workflow.secrets.key\u007d","X-Tenant":"t1"}`,
	} {
		wantDone(t, does(t, k, "LIST_MCP_TOOLS", "{"+server+"}"), `{"tools":[{"description":"d","inputSchema":{"type":"object"},"name":"echo"}]}`)
		for _, input := range []string{`"arguments":{"city":"Ulm"}`, `"city":"Ulm","readTimeOut":1000`, `"city":"Ulm","pawlReturnHandle":true`} {
			wantDone(t, does(t, k, "CALL_MCP_TOOL", "{"+server+`,"method":"echo",`+input+"}"), `"isError":false`, `"structuredContent":{"n":1}`,
				`{"type":"text","text":"{\"city\":\"Ulm\"}","parsed":{"city":"Ulm"}}`, `"text":"Bearer *** t1"`)
		}
		wantDone(t, does(t, k, "CALL_MCP_TOOL", "{"+server+`,"method":"break"}`), `"isError":true`, `"text":"broken"`)
	}
}

func TestFailuresOfToolsAreRetriedWhereThatCanHelp(t *testing.T) {
	s := toolbox(t)
	k := Tools(loopback(t), furnish(t, integration(`{"name":"box","type":"mcp","configuration":{"url":"`+s.URL+`","headers":{"Authorization":"Bearer s3cret"}}}`)))
	for _, x := range []struct {
		input  string
		final  bool
		reason string
	}{
		{`"mcpServer":"box"`, true, "method: is required: the name of a tool"},
		{`"mcpServer":"box","method":"echo","arguments":"x"`, true, `arguments: "x" is not an object`},
		{`"mcpServer":"` + s.URL + `","method":"echo"`, true, "401 Unauthorized"},
		{`"mcpServer":"http://[::1]:1/","method":"echo"`, true, "address ::1 is not allowed"},
		{`"mcpServer":"ftp://a/","method":"echo"`, true, "must start with http"},
	} {
		wantFailed(t, does(t, k, "CALL_MCP_TOOL", "{"+x.input+"}"), x.final, x.reason)
	}
	for code, final := range map[string]bool{"-32602": true, "-32601": true, "-32603": false, "-32000": false} {
		b := does(t, k, "CALL_MCP_TOOL", `{"mcpServer":"box","method":"fail","code":`+code+`}`)
		wantFailed(t, b, final, "integration box: error "+code+`: "for ***"`)
	}
}
