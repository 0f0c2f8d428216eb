package transport

import (
	"net/http"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestHandlerDecidesByWhatIsInAForm(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	setUpHandler(t, c, "webhook:plain")
	if _, err := c.events.PutWebhook(t.Context(), &apiv1.PutWebhookRequest{
		Source: `{"name":"plain","verifier":"header","header":"X-Key","secret":"KEY","idHeader":"X-Delivery"}`}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.settings.PutSecret(t.Context(), &apiv1.PutSecretRequest{Name: "KEY", Value: "s3cret"}); err != nil {
		t.Fatal(err)
	}
	for id, body := range map[string]string{"d1": "payload=%7B%22total%22%3A20%7D"} {
		got := s.send(t, "plain", body, "X-Key", "s3cret", "X-Delivery", id, "Content-Type", "application/x-www-form-urlencoded")
		if got != http.StatusNoContent {
			t.Errorf("%s: got %d", body, got)
		}
	}
	wantHandled(t, c, &apiv1.ListHandledRequest{}, "d1_0 COMPLETED")
}
