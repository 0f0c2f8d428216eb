package manual

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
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
		if _, addresses := find(t, m, query); !slices.ContainsFunc(addresses, func(at string) bool { return !strings.HasPrefix(at, sdkRoot) }) {
			t.Errorf("got no result outside the SDK reference for %q", query)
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
		"LangGraph":            "agents#langgraph",
		"get_event":            "from-dbos#replacing",
		"stale signal":         "from-temporal#discarding-a-stale-signal",
		"Vercel":               "frameworks#nextjs",
		"Vercel AI SDK":        "agents",
		"Celery":               "from-temporal#coming-from-celery-or-inngest",
		"Inngest":              "from-temporal#coming-from-celery-or-inngest",
		"_scheduledTime":       "schedules#schedules-as-documents",
		"transaction":          "transactions",
		"outbox":               "transactions#",
		"troubleshooting":      "troubleshooting",
		"execution stuck":      "stuck",
		"Django":               "frameworks#django",
	} {
		if _, got := find(t, m, query); len(got) == 0 || !strings.HasPrefix(got[0], root+want) {
			t.Errorf("%q: got %q, want %s first", query, got[:min(len(got), 3)], root+want)
		}
	}
}

func TestSearchOrdersGuidesAndReferences(t *testing.T) {
	const rotation = "# Page\n\n## Rotate the key\n\nA node retries it.\n"
	m := New(fstest.MapFS{
		"README.md":      {Data: []byte("# All\n")},
		"keys.md":        {Data: []byte(rotation)},
		"commands.md":    {Data: []byte(rotation)},
		"internals/a.md": {Data: []byte(rotation)},
		"waits.md":       {Data: []byte("# Waits\n\n## Sleep and wait_for\n\nThe status is in a key.\n")},
		"sdk/python.md":  {Data: []byte("# API\n\n## `sleep()`\n\n## `wait_for()`\n\n### `Client.wait_for()`\n")},
	})
	const rotations = "keys#rotate-the-key commands#rotate-the-key internals/a#rotate-the-key"
	for query, want := range map[string]string{
		"key rotation":                     rotations,
		"retrying":                         rotations,
		"How do I rotate a forgotten key?": rotations,
		"does the server retry forever":    rotations,
		"state":                            "",
		"sleep":                            "waits#sleep-and-wait_for sdk/python#sleep",
		"pawl.sleep()":                     "sdk/python#sleep waits#sleep-and-wait_for",
		"wait_for":                         "sdk/python#wait_for sdk/python#clientwait_for waits#sleep-and-wait_for",
		"client.wait_for":                  "sdk/python#clientwait_for",
	} {
		_, addresses := find(t, m, query)
		if got := strings.ReplaceAll(strings.Join(addresses, " "), root, ""); got != want {
			t.Errorf("%q: got %q, want %q", query, got, want)
		}
	}
}

func TestSearchFindsSDKEntriesByName(t *testing.T) {
	for query, want := range map[string]string{
		"continue_with":        "python#continue_with",
		"Execution.wait_for":   "python#executionwait_for",
		"pawl.testing.Sandbox": "python-testing#sandbox",
		"PawlDurability":       "python-pydantic-ai#pawldurability",
		"continueWith":         "typescript#continuewith",
		"testKit":              "typescript-testing#testkit",
		"durableAgent()":       "typescript-ai#durableagent",
		"pawl.RemoteStep":      "go#remotestep",
	} {
		if _, got := find(t, embedded, query); len(got) == 0 || got[0] != sdkRoot+want {
			t.Errorf("%q: got %q, want %s first", query, got[:min(len(got), 3)], sdkRoot+want)
		}
	}
}
