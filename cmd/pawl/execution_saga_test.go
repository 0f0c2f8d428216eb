package main

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

const sagaDefinition = `{"name":"checkout","tasks":[
 {"name":"charge","taskReferenceName":"pay","pawl":{"compensation":{"name":"refund","inputParameters":{"id":"${pay.output.id}"}}}},
 {"name":"ok","taskReferenceName":"ok","type":"WAIT","pawl":{"keepSignals":true}},
 {"name":"packed","taskReferenceName":"packed","type":"WAIT","pawl":{"keepSignals":true}},
 {"name":"sent","taskReferenceName":"sent","type":"WAIT","pawl":{"keepSignals":true}},
 {"name":"ship","taskReferenceName":"ship"}]}`

func TestCommandsAndRoutesForSagas(t *testing.T) {
	d := newDesk(t)
	route := func(method, path, want string) {
		t.Helper()
		req, _ := http.NewRequestWithContext(t.Context(), method, "http://"+d.cluster.Address(0)+path, strings.NewReader(`{}`))
		req.Header.Set("Content-Type", "application/json")
		res, err := d.cluster.HTTPClient("").Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if body, _ := io.ReadAll(res.Body); !strings.Contains(string(body), want) {
			t.Errorf("%s %s: got %d %.2000s, want %q", method, path, res.StatusCode, body, want)
		}
	}
	if err := d.cluster.Client.Apply(t.Context(), []byte(sagaDefinition)); err != nil {
		t.Fatal(err)
	}
	id := strings.TrimSpace(d.want(0, "execution start checkout").out)
	d.want(0, "execution signal "+id+" --ref ok --dry-run", `keep the signal until step "ok" starts`)
	d.want(0, "execution signal "+id+" --ref ok -o json", `"kept":true`)
	d.want(cli.ExitRefused, "execution signal "+id+" --ref ok", "already has one")
	d.want(0, "task update --execution "+id+" --ref packed --status COMPLETED --dry-run", `keep the result until step "packed" starts`)
	d.want(0, "task update --execution "+id+" --ref packed --status COMPLETED", `kept until the execution waits for "packed"`)
	route("POST", "/api/tasks/"+id+"/sent/COMPLETED", "kept")
	d.want(0, "execution why "+id, "3 early signals for ok, packed, sent")
	d.want(0, "execution get --messages "+id, "3 unread", " packed {}")

	d.want(0, "task update --execution "+id+` --ref pay --status COMPLETED --result '{"id":7}'`)
	d.want(0, "task update --execution "+id+" --ref ship --status FAILED_WITH_TERMINAL_ERROR --reason 'sold out'")
	d.want(0, "execution get --tasks "+id, "RUNNING, compensating", "sold out", "pay_compensation")
	d.want(0, "execution why "+id, "compensating", "pay_compensation")
	route("GET", "/api/workflow/"+id, `"taskReferenceName":"pay_compensation"`)
	d.want(0, "task update --execution "+id+" --ref pay_compensation --status FAILED_WITH_TERMINAL_ERROR --reason 'account closed'")
	d.want(0, "execution get "+id, "FAILED", "Step ship failed: sold out", "pawl.failed_compensations", "account closed")
	d.want(0, "execution get -o json "+id, `"compensated":true`, "pawl execution why")
	d.want(0, "execution history --waterfall "+id, "pay_compensation")
	d.want(cli.ExitRefused, "execution retry "+id, "restart it")
	route("GET", "/metrics", "\npawl_compensations_failed_total 1\n")

	d.want(0, "execution get "+id, "not undone  1 compensation")
	d.want(0, "execution compensate --dry-run "+id, "would run 1 compensation")
	d.want(0, "execution compensate --dry-run -o json "+id, `"nextCommands":["pawl execution compensate --output=json `+id)
	d.want(0, "execution compensate "+id+" --reason 'the account is open again'", "running 1 compensation")
	d.want(cli.ExitRefused, "execution compensate "+id, "still RUNNING")
	d.want(0, "execution terminate "+id)
	route("GET", "/metrics", "\npawl_compensations_failed_total 2\n")
	d.want(0, "execution compensate --query 'failedCompensations > 0'", id, "compensating")
	d.want(0, "task update --execution "+id+" --ref pay_compensation_8 --status COMPLETED")
	d.want(cli.ExitRefused, "execution compensate "+id, "no failed or remaining compensation")
	d.want(cli.ExitRefused, "execution compensate --dry-run "+id, "no failed or remaining compensation")
	d.want(0, "execution restart "+id)
	d.want(0, "execution trace "+id, "the account is open again", "refund ended as COMPLETED")
}
