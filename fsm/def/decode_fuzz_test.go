package def

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/expr"
)

// FuzzOtherDocuments covers the documents that Sniff does not detect. Each is accepted or has a problem.
func FuzzOtherDocuments(f *testing.F) {
	f.Add([]byte(`{"name":"pay","verifier":"HMAC_BASED","header":"X-Signature","secret":"key","receiverWorkflowNamesToVersions":{"order":1}}`))
	f.Add([]byte(`{"name":"audit","sink":"kafka:main:audit","statuses":["FAILED"]}`))
	f.Add([]byte(`{"__humanTaskDefinition":{"displayName":"Approve","assignments":[{"assignee":{"user":"ada"},"slaMinutes":5}]}}`))
	f.Add([]byte(`{"name":null,"receiverWorkflowNamesToVersions":{"":1e99}}`))
	f.Fuzz(func(t *testing.T, src []byte) {
		if webhook, problems := ParseWebhook(src); (webhook == nil) != (len(problems) > 0) {
			t.Errorf("got the webhook %v with the problems %v", webhook, problems)
		}
		if listener, problems := ParseListener(src); (listener == nil) != (len(problems) > 0) {
			t.Errorf("got the listener %v with the problems %v", listener, problems)
		}
		if expr.Check(src) == nil { // The input of a task is always JSON.
			ReadHumanTask(src)
		}
	})
}

// FuzzTimes checks the durations and times that a WAIT step takes from a payload.
func FuzzTimes(f *testing.F) {
	for _, seed := range []string{"2 days 3 hrs", "1h30m", "99999999999999999999d", "2027-01-31 18:30 GMT+04:00", "2027-02-30", "2027-01-31T18:30:00.000+02:00", "2027-01-31 18:30 Asia/Tokyo"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if millis, ok := ParseDuration(text); ok && millis < 0 {
			t.Errorf("got the duration %d", millis)
		}
		if _, ok, needsZone := ParseUntil(text); ok && needsZone {
			t.Error("the time was parsed, although it needs a time zone database")
		}
		ParseInstant(text)
	})
}
