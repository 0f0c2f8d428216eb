package transport

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestLoopbackAnswersToItsOwnNamesOnly(t *testing.T) {
	s := serve(t)
	port := s.url[strings.LastIndexByte(s.url, ':'):]
	for host, want := range map[string]int{
		"localhost": 200, "localhost" + port: 200, "LocalHost": 200, "localhost.": 200, "localhost." + port: 200, "app.localhost": 200,
		"127.0.0.1": 200, "127.8.9.10" + port: 200, "127.1": 200, "0x7f000001": 200, "[::1]" + port: 200, "[::1]": 200, "[::ffff:127.0.0.1]": 200, "192.168.1.5": 200,
		"host.docker.internal" + port: 200, "host.containers.internal": 200,
		"evil.example": 403, "evil.example" + port: 403, "EVIL.example.": 403, "localhost.evil.example": 403, "127.0.0.1.evil.example": 403,
		"1.evil": 403, "notlocalhost": 403, "internal": 403, "host.docker.internal.evil.example": 403, "a.host.docker.internal": 403, "[evil]": 403,
	} {
		for _, door := range []string{"/api/secrets", "/api/workflow/search", "/api-docs", "/health", "/actuator/prometheus", "/swagger-ui/", "/livez", "/readyz?verbose", "/",
			"/pawl.api.v1.SettingService/ListSecrets?connect=v1&encoding=json&message=%7B%7D"} {
			got, answer := s.visit(t, "GET", door, "", "Host", host)
			if door == "/" && got == http.StatusNotFound {
				got = http.StatusOK // there is no such page, which is an answer too
			}
			if got != want || want == 403 && !strings.Contains(answer, "--allow-hosts") {
				t.Errorf("%s by the name %s: got %d %.200s, want %d", door, host, got, answer, want)
			}
		}
	}
	if got, _ := s.visit(t, "POST", "/webhooks/none", "{}", "Host", "abc.tunnel.example"); got != http.StatusUnauthorized {
		t.Errorf("a delivery through a tunnel: got %d, want 401 as its secret is wrong", got)
	}
}

func TestHostsThatPeopleUseAreAllowed(t *testing.T) {
	hosts, err := ParseHosts("Pawl.Example.org, *.corp.example", "me.example:8080")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"pawl.example.org": true, "pawl.example.org.": true, "a.b.corp.example": true, "me.example": true, "localhost": true, "10.0.0.1": true,
		"corp.example": false, "evilcorp.example": false, "x.pawl.example.org": false,
	} {
		for _, address := range []string{name, name + ":80", strings.ToUpper(name)} {
			if err := hosts.check(&http.Request{Host: address}); (err == nil) != want {
				t.Errorf("%s on another address than loopback: got %v, want allowed %v", address, err, want)
			}
		}
	}
	if none, err := ParseHosts("", "me.example:8080"); err != nil || none.check(&http.Request{Host: "any.example"}) != nil {
		t.Errorf("without names any is right on other addresses than loopback: %v", err)
	}
	if any, err := ParseHosts("*"); err != nil || any.check(&http.Request{Host: "any.example"}) != nil {
		t.Errorf("*: %v", err)
	}
	for _, bad := range []string{"http://x.example", "x.example:8080", "a.*.example", "x/y", "[::1]"} {
		if _, err := ParseHosts(bad); err == nil {
			t.Errorf("%s was taken for the name of a host", bad)
		}
	}
}

const browser = "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/16.1 Safari/605.1.15"

// pages are requests that a web page can make a browser send.
var pages = map[string][]string{
	"an image":                        {"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "no-cors"},
	"a link":                          {"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate"},
	"a page on another port":          {"Sec-Fetch-Site", "same-site", "Origin", "http://localhost:3000"},
	"a page of an old browser":        {"Origin", "http://evil.example"},
	"a page without an origin":        {"Origin", "null"},
	"a socket":                        {"Origin", "http://evil.example", "Connection", "Upgrade", "Upgrade", "websocket"},
	"an image of an old browser":      {"Referer", "http://evil.example/page", "User-Agent", browser},
	"an image that hides its page":    {"User-Agent", browser},
	"a form that looks like its text": {"Referer", "http://localhost.evil.example/", "Content-Type", "text/plain"},
}

// others are requests of programs, and of pages that the server itself gave.
var others = map[string][]string{
	"curl":                   {"User-Agent", "curl/8.5.0", "Content-Type", "application/x-www-form-urlencoded"},
	"node":                   {"User-Agent", "node", "Sec-Fetch-Mode", "cors", "Accept-Language", "*"},
	"PowerShell":             {"User-Agent", "Mozilla/5.0 (Windows NT; Windows NT 10.0; de-DE) WindowsPowerShell/5.1.19041.1"},
	"a page of the server":   {"Sec-Fetch-Site", "same-origin", "User-Agent", browser},
	"an address typed in":    {"Sec-Fetch-Site", "none", "User-Agent", browser},
	"an old browser at home": {"Host", "localhost:8080", "Origin", "http://localhost:8080", "User-Agent", browser},
}

func TestNoPageOfAnotherSiteChangesAnything(t *testing.T) {
	seed.SkipIfShort(t)
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	s.start(t, c, "greet")
	for _, source := range []string{`{"name":"x","cronExpression":"0 0 0 1 1 *","startWorkflowRequest":{"name":"hold"}}`, `{"name":"y","paused":true,"cronExpression":"0 0 0 1 1 *","startWorkflowRequest":{"name":"hold"}}`} {
		if _, err := c.schedules.Put(t.Context(), &apiv1.PutScheduleRequest{Source: source}); err != nil {
			t.Fatal(err)
		}
	}
	quick := `{"name":"x","version":1,"schemaVersion":2,"tasks":[{"name":"v","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{"a":1}}]}`
	if _, err := c.definitions.Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: quick}); err != nil {
		t.Fatal(err)
	}
	before, _ := s.Stale()
	requests := doors(t, s)
	for from, header := range pages {
		for _, r := range requests {
			method, path, _ := strings.Cut(r, " ")
			status, answer := s.visit(t, method, path, "{}", header...)
			if now, _ := s.Stale(); now.Index() != before.Index() {
				t.Fatalf("%s, asked by %s, changed something: %d %s", r, from, status, answer)
			}
			if method != "GET" && status != http.StatusForbidden {
				t.Errorf("%s, asked by %s: got %d %.200s, want 403", r, from, status, answer)
			}
		}
	}
	for from, header := range others {
		for _, r := range []string{"POST /api/workflow/greet", "GET /api/tasks/poll/mail", "GET /api/workflow/execute/x"} {
			method, path, _ := strings.Cut(r, " ")
			if status, answer := s.visit(t, method, path, "{}", header...); status != http.StatusOK {
				t.Errorf("%s, asked by %s: got %d %s, want 200", r, from, status, answer)
			}
		}
	}
}

// doors lists requests to all that the client port answers, with names that are there.
func doors(t *testing.T, s *site) (requests []string) {
	t.Helper()
	_, raw := s.visit(t, "GET", "/api-docs", "")
	var document struct {
		Paths map[string]map[string]any
	}
	if err := json.Unmarshal([]byte(raw), &document); err != nil || len(document.Paths) < 100 {
		t.Fatalf("%d paths, %v", len(document.Paths), err)
	}
	parameter := regexp.MustCompile(`\{[^}]*\}`)
	for path, methods := range document.Paths {
		for method := range methods {
			for _, name := range []string{"x", "y", "mail"} {
				query := "?taskType=mail&tag=a:b&cronExpression=" + url.QueryEscape("0 0 0 1 1 *")
				requests = append(requests, strings.ToUpper(method)+" "+parameter.ReplaceAllString(path, name)+query)
			}
		}
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("pawl.api.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			service := f.Services().Get(i)
			for j := range service.Methods().Len() {
				path := "/" + string(service.FullName()) + "/" + string(service.Methods().Get(j).Name())
				requests = append(requests, "POST "+path, "GET "+path+"?connect=v1&encoding=json&message=%7B%7D")
			}
		}
		return true
	})
	return requests
}

func TestConsoleWorksBehindAProxyThatReplacesTheHost(t *testing.T) {
	hosts, err := ParseHosts("pawl.example.org")
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		origin, console, site string
		allowed               bool
	}{
		{"http://pawl.example.org", "1", "", true},
		{"http://127.0.0.2:8000", "1", "", true},
		{"http://pawl.example.org", "", "", false},
		{"http://other.example.org", "1", "", false},
		{"null", "1", "", false},
		{"http://pawl.example.org", "1", "cross-site", false},
	} {
		r := &http.Request{Host: "127.0.0.1:8080", Header: http.Header{"Origin": {x.origin}, consoleHeader: {x.console}, "Sec-Fetch-Site": {x.site}}}
		if hostErr, pageErr := hosts.check(r), checkPage(r); (hostErr == nil && pageErr == nil) != x.allowed {
			t.Errorf("%+v: got %v and %v", x, hostErr, pageErr)
		}
	}
}
