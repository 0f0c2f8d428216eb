package def

import "testing"

func TestParseWebhook(t *testing.T) {
	w, problems := ParseWebhook([]byte(`{"name":"github","verifier":"hmac-sha256","header":"X-Hub-Signature-256","secret":"GITHUB","idHeader":"X-GitHub-Delivery"}`))
	if len(problems) > 0 || w.Name != "github" || w.Verifier != ByHMAC || w.Header != "X-Hub-Signature-256" || w.Secret != "GITHUB" || w.IDHeader != "X-GitHub-Delivery" {
		t.Errorf("got %+v, %v", w, problems)
	}
	if !w.Receives("any", 7) {
		t.Error("a webhook without receivers is for all definitions")
	}
	w, _ = ParseWebhook([]byte(`{"name":"w","verifier":"header","header":"h","secret":"s","receiverWorkflowNamesToVersions":{"a":2,"b":null}}`))
	if !w.Receives("a", 2) || w.Receives("a", 1) || !w.Receives("b", 9) || w.Receives("c", 1) {
		t.Errorf("receivers %v", w.receivers)
	}
	for src, want := range map[string]Problem{
		`{"name":"w","header":"h","secret":"s"}`:                    {Path: "verifier", Message: `found "", allowed are header and hmac-sha256`},
		`{"name":"w","verifier":"header","header":"h"}`:             {Path: "secret", Message: "is required"},
		`{"name":"w","verifier":"header","secret":"s"}`:             {Path: "header", Message: "is required"},
		`{"verifier":"header","header":"h","secret":"s"}`:           {Path: "name", Message: "is required"},
		`{"name":"w","verifier":"header","header":1,"secrett":"s"}`: {Path: "secrett", Message: `the nearest known one is "secret"`},
		`{"name":"w","receiverWorkflowNamesToVersions":{"a":"x"}}`:  {Path: "receiverWorkflowNamesToVersions.a", Message: "allowed is a version, or null for any"},
		`[]`: {Path: "", Message: "allowed is an object"},
	} {
		if w, problems := ParseWebhook([]byte(src)); w != nil || !mentions(problems, want) {
			t.Errorf("%s: got %v, want %v", src, problems, want)
		}
	}
}
