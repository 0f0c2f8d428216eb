package builtin

import (
	"compress/gzip"
	"context"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
)

// loopback is a client that may call the servers of tests.
func loopback(t *testing.T) *http.Client {
	t.Helper()
	p, err := web.ParsePolicy("127.0.0.0/8")
	if err != nil {
		t.Fatal(err)
	}
	c := web.Client(p)
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// calls does an HTTP step with an input and gives its answer.
func calls(t *testing.T, c *http.Client, input string) fsm.Body {
	t.Helper()
	var d desk
	l := fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: 3}, Lease: 7, Input: []byte(input), Index: 5}
	answer, done := HTTP(c, &d).Do(t.Context(), l)
	if !done {
		t.Fatal("the call has no answer")
	}
	return answer
}

// succeeds demands a response and gives it.
func succeeds(t *testing.T, c *http.Client, input string) httpResponse {
	t.Helper()
	b, ok := calls(t, c, input).(*fsm.CompleteTask)
	if !ok || b.Task.Serial != 3 || b.Lease != 7 {
		t.Fatalf("got %+v, want the task completed", calls(t, c, input))
	}
	return responseOf(t, b.Output)
}

func responseOf(t *testing.T, output []byte) httpResponse {
	t.Helper()
	var out struct{ Response httpResponse }
	if err := json.Unmarshal(output, &out); err != nil {
		t.Fatalf("output %s: %v", output, err)
	}
	return out.Response
}

// fails demands a failure whose reason has a text.
func fails(t *testing.T, c *http.Client, input, reason string) *fsm.FailTask {
	t.Helper()
	b, ok := calls(t, c, input).(*fsm.FailTask)
	if !ok || !strings.Contains(b.Reason, reason) {
		t.Fatalf("got %+v, want a failure because %q", b, reason)
	}
	if err := fsm.Validate(&fsm.Command{Body: b}); err != nil {
		t.Errorf("the failure is not taken: %v", err)
	}
	return b
}

func TestBodiesHaveTheTypesThatConductorGivesThem(t *testing.T) {
	var kind, body string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", kind)
		_, _ = io.WriteString(w, body)
	}))
	defer s.Close()
	c := loopback(t)
	for _, x := range []struct{ kind, body, want string }{
		{"application/json", ` {"b": 12345678901234567890, "a": [1.50]} `, `{"b":12345678901234567890,"a":[1.50]}`},
		{"text/plain", `[1, "<&>"]`, `[1,"<&>"]`},
		{"application/json", `42`, `42.0`},
		{"application/json", `"text"`, `"text"`},
		{"application/json", `true`, `"true"`},
		{"application/json", `null`, `"null"`},
		{"text/html", `<b>no JSON</b>`, `"<b>no JSON</b>"`},
		{"application/json", `{"half": `, `"{\"half\": "`},
		{"text/plain; charset=ISO-8859-1", "gr\xfc\xdfe", `"grüße"`},
		{"application/octet-stream", "a\xffb", "\"a\uFFFDb\""},
		{"text/plain", "", "null"},
	} {
		kind, body = x.kind, x.body
		r := succeeds(t, c, `{"uri": "`+s.URL+`", "method": "GET"}`)
		if string(r.Body) != x.want || r.StatusCode != 200 || r.ReasonPhrase != "OK" || r.Headers.Get("Content-Type") != x.kind {
			t.Errorf("%q: got %+v with body %s, want %s", x.body, r, r.Body, x.want)
		}
	}
}

func TestARequestIsMadeOfAllInputs(t *testing.T) {
	var got *http.Request
	var body string
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		raw, _ := io.ReadAll(r.Body)
		got, body = r, string(raw)
	}))
	defer s.Close()
	c := loopback(t)
	for _, x := range []struct {
		input, uri, body string
		headers          http.Header
	}{
		{`"method": "GET", "uri": "/a b?q=ü&r=%20"`, "/a%20b?q=%C3%BC&r=%20", "", http.Header{"Accept": {"application/json"}}},
		{`"method": "get", "encode": "false", "uri": "/a%2Fb"`, "/a%2Fb", "", nil},
		{`"method": "POST", "uri": "/", "body": {"a": [1, null]}`, "/", `{"a": [1, null]}`, http.Header{"Content-Type": {"application/json"}}},
		{`"method": "POST", "uri": "/", "body": "a\nb", "contentType": "text/plain"`, "/", "a\nb", http.Header{"Content-Type": {"text/plain"}}},
		{`"method": "POST", "uri": "/", "body": {"a": "x y", "b": [1, 2]}, "contentType": "application/x-www-form-urlencoded"`, "/", "a=x+y&b=1&b=2", nil},
		{`"method": "DELETE", "uri": "/", "accept": ["a/b", "c/d"], "headers": {"X-One": 1, "X-Two": ["a", "b"], "X-Null": null, "accept-language": "de"}`, "/", "",
			http.Header{"Accept": {"a/b, c/d"}, "X-One": {"1"}, "X-Two": {"a", "b"}, "X-Null": nil, "Accept-Language": {"de"}}},
		{`"method": "PUT", "uri": "/", "ConnectionTimeOut": "1000", "readTimeOut": 1000.0, "headers": {"traceparent": "mine"}`, "/", "", http.Header{"Traceparent": {"mine"}}},
		{`"method": "PATCH", "uri": "/"`, "/", "", http.Header{"Traceparent": {"00-00000000000000018c7654ecfd7b0b62-0000000000000007-01"}}},
	} {
		input := strings.Replace(x.input, `"uri": "`, `"uri": "`+s.URL, 1)
		for _, whole := range []string{"{" + input + "}", `{"method": "none", "http_request": {` + input + `}}`} {
			succeeds(t, c, whole)
			if got.RequestURI != x.uri || body != x.body {
				t.Errorf("%s: got %s with %q, want %s with %q", whole, got.RequestURI, body, x.uri, x.body)
			}
			for name, want := range x.headers {
				if diff := cmp.Diff(want, got.Header[name]); diff != "" {
					t.Errorf("%s: header %s (-want +got):\n%s", whole, name, diff)
				}
			}
		}
	}
}

func TestRequestCarriesTheIdempotencyKey(t *testing.T) {
	key := fsm.TaskKey{First: fsm.TaskID{Exec: someExec, Serial: 1}}
	for _, x := range []struct{ input, header, want string }{
		{``, "Pawl-Idempotency-Key", key.String()},
		{``, "Idempotency-Key", ""},
		{`, "idempotencyHeader": "Idempotency-Key"`, "Idempotency-Key", key.String()},
		{`, "idempotencyHeader": "Idempotency-Key", "headers": {"idempotency-key": "mine"}`, "Idempotency-Key", "mine"},
	} {
		r, err := readRequest(fsm.Leased{Key: key, Input: []byte(`{"method": "POST", "uri": "http://127.0.0.1/"` + x.input + `}`)})
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Header.Get(x.header); got != x.want {
			t.Errorf("%s: got %s: %q, want %q", x.input, x.header, got, x.want)
		}
	}
}

func TestAnswersThatAreAskedForInOtherFormsAreRead(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			t.Errorf("asked for %q", r.Header.Get("Accept-Encoding"))
		}
		w.Header().Set("Content-Type", "application/json; charset=ISO-8859-1")
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		_, _ = io.WriteString(z, "{\"name\":\"M\xfcller\"}")
		_ = z.Close()
	}))
	defer s.Close()
	r := succeeds(t, loopback(t), `{"uri": "`+s.URL+`", "method": "GET", "headers": {"Accept-Encoding": "gzip, deflate, br"}}`)
	if string(r.Body) != `{"name":"Müller"}` {
		t.Errorf("got %s", r.Body)
	}
}

// TestTracesDifferWhereSamplersLook takes the ids of executions that follow each other.
func TestTracesDifferWhereSamplersLook(t *testing.T) {
	seen := map[byte]bool{}
	for n := range uint64(256) {
		id := httpContext(fsm.Leased{Task: fsm.TaskID{Exec: fsm.ExecID{Hi: n<<16 | 0x8000, Lo: 0x8000 << 48}}, Lease: 1}).Traceparent()
		if again := httpContext(fsm.Leased{Task: fsm.TaskID{Exec: fsm.ExecID{Hi: n<<16 | 0x8000, Lo: 0x8000 << 48}}, Lease: 2}).Traceparent(); again[:35] != id[:35] {
			t.Errorf("the attempts at a task are in the traces %s and %s", id, again)
		}
		raw, err := hex.DecodeString(id[21:23])
		if err != nil {
			t.Fatal(err)
		}
		seen[raw[0]] = true
	}
	if len(seen) < 100 {
		t.Errorf("the half of the id that samplers use begins in %d ways", len(seen))
	}
}

func TestWhatIsWrongWithARequestIsNamed(t *testing.T) {
	c := loopback(t)
	for input, reason := range map[string]string{
		`{"method": "GET"}`:                                                          "Missing HTTP URI.  See documentation for HttpTask",
		`{"uri": "http://a"}`:                                                        "No HTTP method specified",
		`{"uri": "http://a", "method": "BREW"}`:                                      `method: "BREW" is not one of GET, HEAD`,
		`{"uri": "ftp://a", "method": "GET"}`:                                        "uri: must start with http",
		`{"uri": "a/b", "method": "GET"}`:                                            "uri: must start with http",
		`{"uri": "http://a", "method": "GET", "readTimeOut": "soon"}`:                "readTimeOut: \"soon\" is not a whole number from 1 to 86400000",
		`{"uri": "http://a", "method": "GET", "acceptedStatusCodes": ["4x"]}`:        "acceptedStatusCodes: 4x is not a status code",
		`{"uri": "http://a", "method": "GET", "hedgingConfig": {"maxAttempts": 99}}`: "maxAttempts: 99 is not a whole number from 1 to 10",
		`{"uri": "http://a", "method": "GET", "encode": "maybe"}`:                    "encode: \"maybe\" is not true or false",
		`{"uri": "http://nobody.invalid/", "method": "GET"}`:                         "Failed to invoke HTTP task due to: no such host: nobody.invalid",
		`{"uri": "http://[::1]:1/", "method": "GET"}`:                                "Failed to invoke HTTP task due to: dial tcp [::1]:1: address ::1 is not allowed (loopback)",
	} {
		fails(t, c, input, reason)
	}
}

func TestAFailedCallKeepsItsResponse(t *testing.T) {
	status := 503
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		if status != 404 {
			_, _ = io.WriteString(w, `{"why": "busy"}`)
		}
	}))
	defer s.Close()
	c := loopback(t)
	f := fails(t, c, `{"uri": "`+s.URL+`", "method": "GET"}`, `Failed to invoke HTTP task due to: 503 Service Unavailable: "{"why": "busy"}"`)
	if r := responseOf(t, f.Output); r.StatusCode != 503 || string(r.Body) != `{"why":"busy"}` || f.Terminal {
		t.Errorf("got %+v, %s", f, f.Output)
	}
	status = 404
	fails(t, c, `{"uri": "`+s.URL+`", "method": "GET", "acceptedStatusCodes": ["5xx"]}`, "404 Not Found: [no body]")
	f = fails(t, c, `{"uri": "http://127.0.0.1:1/", "method": "GET"}`, "Failed to invoke HTTP task due to: dial tcp 127.0.0.1:1: ")
	if out := string(f.Output); !strings.HasPrefix(out, `{"response":"dial tcp 127.0.0.1:1: `) {
		t.Errorf("where nobody answers the output is %s, want why", out)
	}
	if r := succeeds(t, c, `{"uri": "`+s.URL+`", "method": "GET", "acceptedStatusCodes": "404"}`); r.StatusCode != 404 {
		t.Errorf("got %+v, want the 404 that is accepted", r)
	}
}

func TestRedirectsAreFollowedUnlessTheyAreTheAnswer(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			http.Redirect(w, r, "/there", http.StatusFound)
		}
	}))
	defer s.Close()
	c := loopback(t)
	if r := succeeds(t, c, `{"uri": "`+s.URL+`", "method": "GET"}`); r.StatusCode != 200 {
		t.Errorf("got %d, want the redirect followed", r.StatusCode)
	}
	if r := succeeds(t, c, `{"uri": "`+s.URL+`", "method": "GET", "acceptedStatusCodes": ["3xx"]}`); r.StatusCode != 302 || r.Headers.Get("Location") != "/there" {
		t.Errorf("got %+v, want the redirect itself", r)
	}
}

func TestResponsesAreCutOffAtTheLimit(t *testing.T) {
	sized := false
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sized {
			w.Header().Set("Content-Length", fmt.Sprint(maxBody+1))
		}
		for part := strings.Repeat("x", 64<<10); r.Context().Err() == nil; { // without end
			if _, err := io.WriteString(w, part); err != nil {
				return
			}
		}
	}))
	defer s.Close()
	for _, sized = range []bool{false, true} {
		f := fails(t, loopback(t), `{"uri": "`+s.URL+`", "method": "GET"}`, fmt.Sprintf("the response body is larger than the limit of %d bytes", maxBody))
		if r := responseOf(t, f.Output); r.StatusCode != 200 || string(r.Body) != "null" {
			t.Errorf("got %s, want the status without the body", f.Output)
		}
	}
}

func TestTheLargestBodyIsTaken(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, strings.Repeat("x", maxBody))
	}))
	defer s.Close()
	if err := fsm.Validate(&fsm.Command{Body: calls(t, loopback(t), `{"uri": "`+s.URL+`", "method": "GET"}`)}); err != nil {
		t.Error(err)
	}
}

func TestTimeOutsAreNamed(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/half" {
			_, _ = io.WriteString(w, "half")
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	}))
	defer s.Close()
	for _, path := range []string{"/", "/half"} {
		fails(t, loopback(t), `{"uri": "`+s.URL+path+`", "method": "GET", "readTimeOut": 50}`, "readTimeOut: no response within 50 ms")
	}
	mute, err := net.Listen("tcp", "127.0.0.1:0") // takes connections and never speaks of encryption
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	fails(t, loopback(t), `{"uri": "https://`+mute.Addr().String()+`", "method": "GET", "connectionTimeOut": 50}`, "connectionTimeOut: no connection within 50 ms")
}

func TestASlowUploadOrDownloadIsNoSilence(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for range 10 {
			_, _ = io.WriteString(w, "x")
			_ = http.NewResponseController(w).Flush()
			<-time.After(40 * time.Millisecond)
		}
	}))
	defer s.Close()
	if r := succeeds(t, loopback(t), `{"uri": "`+s.URL+`", "method": "GET", "readTimeOut": 250}`); string(r.Body) != `"xxxxxxxxxx"` {
		t.Errorf("got %s", r.Body)
	}
}

func TestSecretsAreSentAndNeverKept(t *testing.T) {
	status, sent := 200, ""
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent = r.Header.Get("Authorization")
		w.Header().Set("X-Echo", sent)
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, `{"you sent": %q, "query": %q}`, sent, r.URL.RawQuery)
	}))
	defer s.Close()
	input := `{"uri": "` + s.URL + `?key=\u0024{workflow.secrets.key\u007d", "method": "GET", "headers": {"Authorization": "Bearer \u0024{workflow.secrets.key\u007d"}}`
	for _, status = range []int{200, 500} {
		var output []byte
		var reason string
		switch b := calls(t, loopback(t), input).(type) {
		case *fsm.CompleteTask:
			output = b.Output
		case *fsm.FailTask:
			output, reason = b.Output, b.Reason
		}
		if sent != "Bearer "+deskSecret {
			t.Errorf("sent %q, want the secret", sent)
		}
		if kept := string(output) + reason; strings.Contains(kept, deskSecret) || !strings.Contains(kept, "Bearer ***") {
			t.Errorf("status %d: kept %s", status, kept)
		}
	}
	gone := strings.Replace(input, s.URL, "http://127.0.0.1:1/", 1)
	if f := fails(t, loopback(t), gone, "Failed to invoke HTTP task due to: "); strings.Contains(f.Reason, deskSecret) {
		t.Errorf("the reason tells a secret: %s", f.Reason)
	}
}

func TestAHedgedCallTakesTheFirstGoodAnswer(t *testing.T) {
	var mu sync.Mutex
	requests := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		requests++
		n := requests
		mu.Unlock()
		switch n {
		case 1:
			<-r.Context().Done() // until another has won
		case 2:
			w.WriteHeader(500)
		}
	}))
	defer s.Close()
	succeeds(t, loopback(t), `{"uri": "`+s.URL+`", "method": "GET", "hedgingConfig": {"maxAttempts": 3}}`)
	if requests != 3 {
		t.Errorf("got %d requests, want 3", requests)
	}
}

func TestCallsOverTLSCheckWhoAnswers(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Proto) }))
	s.EnableHTTP2 = true
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.StartTLS()
	defer s.Close()
	input := `{"uri": "` + s.URL + `", "method": "GET", "connectionTimeOut": 600000}` // Loading the system's certificates can be slow.
	fails(t, loopback(t), input, "certificate")
	c := loopback(t)
	c.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: s.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}
	if r := succeeds(t, c, input); string(r.Body) != `"HTTP/2.0"` {
		t.Errorf("got %s, want an answer over HTTP/2", r.Body)
	}
}

func TestACallWhoseLeaseIsLostSaysNothing(t *testing.T) {
	arrived := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(arrived)
		<-r.Context().Done()
	}))
	defer s.Close()
	ctx, lose := context.WithCancel(t.Context())
	go func() { <-arrived; lose() }()
	l := fsm.Leased{Input: []byte(`{"uri": "` + s.URL + `", "method": "GET", "readTimeOut": 60000}`)}
	if answer, done := HTTP(loopback(t), &desk{}).Do(ctx, l); done {
		t.Errorf("got %+v, want nothing", answer)
	}
}
