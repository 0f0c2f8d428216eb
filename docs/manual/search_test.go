package manual

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

var resultLink = regexp.MustCompile(`<h2><a href="([^"]*)"`)

// find returns the page of results for a query, and the addresses of the results in order.
func find(t *testing.T, m *Manual, query string) (body string, addresses []string) {
	t.Helper()
	w := get(m, "/docs/?q="+url.QueryEscape(query), "")
	if w.Code != http.StatusOK {
		t.Fatalf("%q: got status %d, want 200", query, w.Code)
	}
	for _, link := range resultLink.FindAllStringSubmatch(w.Body.String(), -1) {
		addresses = append(addresses, link[1])
	}
	return w.Body.String(), addresses
}

func TestSearchRanksAndHighlightsSections(t *testing.T) {
	m := New(fstest.MapFS{
		"README.md": {Data: []byte("# All\n\nA rate has a limit.\n")},
		"a.md": {Data: []byte("# Tasks\n\nAn accurate limit.\n\n## Rate limits\n\nThey apply to\nall workers.\n\n" +
			"### Flags\n\n| a | b |\n|---|---|\n| left | right |\n\n```sh\npawl --dry-run <b>\n```\n")},
		"long.md": {Data: []byte("# Long\n\n" + strings.Repeat("größe ", 99) + "needle " + strings.Repeat("größe ", 99) + "\n" +
			strings.Repeat("\n## Many\n", maxResults+1))},
	})
	for _, c := range []struct{ query, addresses, shows string }{
		{"Rate LIMITS", "/docs/a#rate-limits /docs/", "A <mark>rate</mark> has a <mark>limit</mark>."},
		{"to all", "/docs/a#rate-limits", "apply <mark>to</mark> <mark>all</mark> workers"},
		{"right", "/docs/a#flags", "left <mark>right</mark>"},
		{"--dry-run", "/docs/a#flags", "<mark>run</mark> &lt;b&gt;"},
		{"needle", "/docs/long", "<p>… größe "},
		{"rate needle", "", "No section contains"},
		{"???", "", "No section contains"},
		{`"><script>`, "", `value="&#34;&gt;&lt;script&gt;"`},
		{strings.Repeat("x", 5000), "", `value="` + strings.Repeat("x", maxQueryBytes) + `"`},
	} {
		body, addresses := find(t, m, c.query)
		if got := strings.Join(addresses, " "); got != c.addresses || !strings.Contains(body, c.shows) {
			t.Errorf("%.40q: got %q, want %q and %s in\n%s", c.query, got, c.addresses, c.shows, body)
		}
	}
	if body, addresses := find(t, m, "many"); len(addresses) != maxResults || !strings.Contains(body, "best 30 of 31") {
		t.Errorf("got %d results, want %d and the total in\n%s", len(addresses), maxResults, body)
	}
	if body, _ := find(t, m, " "); !strings.Contains(body, ">All</h1>") {
		t.Errorf("an empty query: got\n%s\nwant the contents", body)
	}
}

func TestSearchFindsTheUsualTerms(t *testing.T) {
	m := embedded
	for _, query := range []string{
		"throughput", "latency", "failover", "quorum", "leader election", "high availability", "disk space", "CPU",
		"rolling upgrade", "backpressure", "troubleshooting", "authentication", "compensation", "circuit breaker",
		"dead letter", "throttle", "rate limit", "tenant", "namespace", "tracing", "OpenTelemetry", "child workflow",
		"continue-as-new", "exactly-once", "heartbeat", "Grafana", "Temporal",
	} {
		if _, addresses := find(t, m, query); len(addresses) == 0 {
			t.Errorf("got no result for %q", query)
		}
	}
}

// A passing mention does not count: the first result must be the section or the page that answers the query.
func TestSearchAnswersApplicationDevelopers(t *testing.T) {
	m := embedded
	for query, want := range map[string]string{
		"determinism":          "functions#determinism",
		"dependency injection": "steps#dependency-injection",
		"middleware":           "steps#middleware",
		"Sentry":               "steps#middleware",
		"heartbeat":            "steps#checkpoints-and-heartbeats",
		"delayed start":        "clients#delayed-start",
		"virtual object":       "entities",
		"request reply":        "requests",
		"callback":             "callbacks",
		"serverless":           "serverless",
		"KEDA":                 "autoscaling",
		"pydantic-ai":          "agents",
		"inline step":          "steps#inline-steps",
		"debugger":             "recordings",
		"LangGraph":            "recipes#other-agent-frameworks",
		"Vercel":               "frameworks#nextjs",
		"Vercel AI SDK":        "agents",
		"Celery":               "from-temporal#coming-from-celery-or-inngest",
		"Inngest":              "from-temporal#coming-from-celery-or-inngest",
		"_scheduledTime":       "schedules#schedules-as-documents",
		"transaction":          "transactions",
		"outbox":               "transactions#",
		"Django":               "frameworks#django",
	} {
		if _, got := find(t, m, query); len(got) == 0 || !strings.HasPrefix(got[0], root+want) {
			t.Errorf("%q: got %q, want %s first", query, got[:min(len(got), 3)], root+want)
		}
	}
}
