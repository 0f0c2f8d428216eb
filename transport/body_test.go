package transport

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// pipes is a listener whose connections live in the time of a test.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	c, ok := <-p
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

// ask sends text to a server of h and gives the status of the answer and when it came.
func ask(t *testing.T, h http.HandlerFunc, text string) (status int, after time.Duration) {
	t.Helper()
	l := make(pipes)
	server := &http.Server{Handler: (&Server{uploads: wire.NewBodyBudget(wire.UploadShare)}).bodies(h), ReadHeaderTimeout: headerTime}
	go func() { _ = server.Serve(l) }() // it ends with the listener
	defer server.Close()
	client, theirs := net.Pipe()
	defer client.Close()
	l <- theirs
	began := time.Now()
	if _, err := io.WriteString(client, text); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(client), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	return answer.StatusCode, time.Since(began)
}

func TestABodyHasItsTimeAndAnAnswerHasMore(t *testing.T) {
	const head = "POST /x HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\n"
	wait := func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.ReadFull(r.Body, make([]byte, 4)); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		select {
		case <-r.Context().Done(): // the client is taken for gone
			w.WriteHeader(http.StatusGone)
		case <-time.After(wire.MaxWait):
		}
	}
	synctest.Test(t, func(t *testing.T) {
		if status, after := ask(t, wait, head+"ha"); status != http.StatusBadRequest || after != wire.BodyTime {
			t.Errorf("half a body: status %d after %v, want 400 after %v", status, after, wire.BodyTime)
		}
		if status, after := ask(t, wait, head+"half"); status != http.StatusOK || after != wire.MaxWait {
			t.Errorf("a whole body: status %d after %v, want 200 after %v", status, after, wire.MaxWait)
		}
	})
}

// upload sends a request whose body does not end, and gives the connection.
func upload(t *testing.T, s *site, path string, announced, sent int) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n{\"x\":\"", path, announced)
	if _, err := io.WriteString(conn, head+strings.Repeat("x", sent)); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestSlowUploadsLeaveRoomForOthers(t *testing.T) {
	seed.SkipIfShort(t)
	s := serve(t)
	s.apply(t, s.clients(s.h2))
	const limit = 16 << 20
	s.server.uploads.SetLimit(limit)
	doors := []string{"/api/workflow/hold", apiv1connect.ExecutionServiceStartProcedure, "/webhooks/none"}
	var slow []net.Conn
	for i := range 60 {
		slow = append(slow, upload(t, s, doors[i%len(doors)], 4_000_000, 900_000))
	}
	until(t, "the room is taken", func() bool {
		used, _ := s.server.uploads.Usage()
		if used > limit {
			t.Fatalf("%d bytes are held, more than the %d there are", used, limit)
		}
		return used > limit/2
	})
	for _, size := range []int{10, 10_000, 900_000} {
		input := `{"x":"` + strings.Repeat("x", size) + `"}`
		until(t, "a start is taken beside slow uploads", func() bool { // those that are new are not slow yet
			status, answer := s.visit(t, "POST", "/api/workflow/hold", input)
			if status != http.StatusOK && status != http.StatusTooManyRequests {
				t.Fatalf("%d bytes: %d %s", size, status, answer)
			}
			return status == http.StatusOK
		})
	}
	cut := 0
	for _, conn := range slow {
		_ = conn.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			continue // it still has its room
		}
		answer.Body.Close()
		if cut++; answer.StatusCode != http.StatusTooManyRequests || answer.Header.Get("Retry-After") == "" {
			t.Errorf("cut off with %d, Retry-After %q, want 429 and a time", answer.StatusCode, answer.Header.Get("Retry-After"))
		}
	}
	if cut == 0 {
		t.Error("no upload was cut off")
	}
	for _, conn := range slow {
		conn.Close()
	}
	until(t, "all room is free again", func() bool {
		used, incomplete := s.server.uploads.Usage()
		return used == 0 && incomplete == 0
	})
}

// TestRefusalsOfWhatIsTooLargeArrive has a client that reads nothing before it has sent all.
func TestRefusalsOfWhatIsTooLargeArrive(t *testing.T) {
	s := serve(t)
	const size = 40_000_000
	text := "{" + strings.Repeat(" ", size-2) + "}"
	var small bytes.Buffer
	w := gzip.NewWriter(&small)
	_, _ = io.WriteString(w, text) // memory takes all
	_ = w.Close()
	for path, want := range map[string]string{
		"/api/workflow/hold":                         "has 40000000 bytes; at most 11534336 are allowed",
		"/api/metadata/workflow":                     "has 40000000 bytes; at most 11534336 are allowed",
		apiv1connect.ExecutionServiceStartProcedure:  "has 40000000 bytes; at most 12582912 are allowed",
		apiv1connect.DefinitionServiceApplyProcedure: "has 40000000 bytes; at most 1048576 are allowed",
		"/webhooks/none":                             "has 40000000 bytes; at most 1048576 are allowed",
		"/api/none":                                  "No such endpoint",
		"/none":                                      "1048576",
	} {
		for how, head := range map[string]string{"length": "Content-Length: 40000000\r\n\r\n" + text,
			"chunks": "Transfer-Encoding: chunked\r\n\r\n" + fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", size, text),
			"gzip":   fmt.Sprintf("Content-Encoding: gzip\r\nContent-Length: %d\r\n\r\n%s", small.Len(), small.String()),
		} {
			if how == "gzip" && strings.HasPrefix(path, "/webhooks") {
				continue // it is as large as it was sent
			}
			conn, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(conn, "POST "+path+" HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"+head); err != nil {
				t.Errorf("%s with %s: the client could not send it: %v", path, how, err)
			}
			answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Errorf("%s with %s: no answer: %v", path, how, err)
				continue
			}
			raw, _ := io.ReadAll(answer.Body)
			conn.Close()
			if answer.StatusCode/100 != 4 || answer.StatusCode == http.StatusTooManyRequests || !strings.Contains(string(raw), want) {
				t.Errorf("%s with %s: got %d %s, want %s", path, how, answer.StatusCode, raw, want)
			}
		}
	}
}

func TestBodiesAreReadInTheEncodingThatTheyHave(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	setUpHandler(t, c, "webhook:hub")
	if _, err := c.events.PutWebhook(t.Context(), &apiv1.PutWebhookRequest{Source: `{"name":"hub","verifier":"header","header":"X-Key","secret":"HUB"}`}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.settings.PutSecret(t.Context(), &apiv1.PutSecretRequest{Name: "HUB", Value: "s3cret"}); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		"/api/workflow/hold":                        `{"name": "für"}`,
		"/api/workflow":                             `{"name": "hold", "input": {"name": "für"}}`,
		apiv1connect.ExecutionServiceStartProcedure: `{"name": "hold", "input": "{\"name\": \"für\"}"}`,
		"/webhooks/hub":                             `{"total": 20, "name": "für"}`,
	} {
		var wide []byte
		for _, r := range "\uFEFF" + text {
			wide = binary.LittleEndian.AppendUint16(wide, uint16(r)) //nolint:gosec // no letter is longer
		}
		for how, body := range map[string]string{"with a mark": "\uFEFF" + text, "in UTF-16": string(wide)} {
			if status, answer := s.visit(t, "POST", path, body, "Content-Type", "application/json", "X-Key", "s3cret"); status/100 != 2 {
				t.Errorf("%s, a body %s: %d %s", path, how, status, answer)
			}
		}
		ansi := strings.ReplaceAll(text, "ü", "\xFC")
		if status, answer := s.visit(t, "POST", path, ansi, "Content-Type", "application/json", "X-Key", "s3cret"); status != http.StatusBadRequest || !strings.Contains(answer, "line 1: the byte 0xFC") {
			t.Errorf("%s, a body in Windows-1252: %d %s", path, status, answer)
		}
	}
	found, err := c.executions.List(t.Context(), &apiv1.ListExecutionsRequest{Text: "für"})
	if err != nil || len(found.Executions) != 6 {
		t.Errorf("got %v, %v, want the executions of six bodies", found, err)
	}
}

func TestFullRequestBufferDoesNotBlockResults(t *testing.T) {
	s := serve(t)
	s.apply(t, s.clients(s.h2))
	_, id := s.visit(t, "POST", "/api/workflow/hold", "{}")
	// A complete body keeps its share while its command waits, and is never evicted.
	s.server.uploads.Exhaust()
	payload := `{"x":"` + strings.Repeat("x", 200<<10) + `"}`
	if status, answer := s.visit(t, "POST", "/api/workflow/hold", payload); status != http.StatusTooManyRequests {
		t.Errorf("start: got %d %s, want 429", status, answer)
	}
	if status, answer := s.visit(t, "POST", "/api/tasks/"+id+"/w/COMPLETED", payload); status != http.StatusOK {
		t.Errorf("result: got %d %s, want 200", status, answer)
	}
}
