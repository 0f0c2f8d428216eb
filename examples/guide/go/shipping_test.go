package guide

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

type smsRecipient struct {
	Customer string `json:"customer"`
}

var smsCount atomic.Int32

var sendSMS = pawl.NewStep("send_sms", func(_ context.Context, to smsRecipient) (string, error) {
	smsCount.Add(1)
	return "sent to " + to.Customer, nil
})

func remindBySMS(c *pawl.Context, to smsRecipient) (string, error) { return sendSMS.Call(c, to) }

func markPaid(_ *pawl.Context, in struct{ Order string }) (string, error) {
	return in.Order + " is paid", nil
}

var textCustomer = pawl.NewDurable("text_customer", remindBySMS, pawl.Tool("Sends a reminder."))

var confirmPayment = pawl.NewDurable("confirm_payment", markPaid,
	pawl.OnEvent("paid", "webhook:shop", pawl.EventKey("paid-${order}")))

func TestPolicyLimitsEachCustomer(t *testing.T) {
	smsCount.Store(0)
	cluster := serve(t, sdktest.Only(textCustomer, sendSMS))
	ctx, client := t.Context(), cluster.Client
	err := client.Apply(ctx, []byte(`
policy: customers
taskTypes: [send_sms]
key: ${workflow.input.customer}
rate: {limit: 1, seconds: 60}
`))
	if err != nil {
		t.Fatal(err)
	}
	for _, customer := range []string{"ada", "ada", "bob"} {
		sdktest.Begin(cluster, textCustomer, smsRecipient{customer})
	}
	cluster.Skip(0)
	first := smsCount.Load()
	cluster.Skip(2 * time.Minute)
	if all := smsCount.Load(); first != 2 || all != 3 {
		t.Errorf("got %d and then %d messages, want 2 and then 3", first, all)
	}
}

func TestEventStartsAFunction(t *testing.T) {
	cluster := serve(t, sdktest.Only(confirmPayment), sdktest.WithTriggers())
	cluster.Skip(0)
	must(cluster.Client.Events().Publish(t.Context(), &apiv1.PublishRequest{Event: "webhook:shop", Payload: `{"order": "A1"}`}))
	cluster.Skip(0)
	run := must(confirmPayment.Find(t.Context(), cluster.Client, "paid-A1"))
	if got, err := sdktest.Wait(cluster, run); got != "A1 is paid" {
		t.Errorf("got %q and %v, want a paid order", got, err)
	}
}

func TestFunctionIsATool(t *testing.T) {
	cluster := serve(t, sdktest.Only(textCustomer, sendSMS))
	cluster.Skip(0)
	const call = `{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "text_customer", "arguments": {"customer": "ada"}}}`
	request := must(http.NewRequestWithContext(t.Context(), http.MethodPost, cluster.URL(cluster.Leader())+"/mcp", strings.NewReader(call)))
	request.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}}
	response := must(cluster.HTTPClient("").Do(request))
	defer response.Body.Close()
	if got := string(must(io.ReadAll(response.Body))); !strings.Contains(got, "sent to ada") {
		t.Errorf("got %s, want the function's result", got)
	}
}
