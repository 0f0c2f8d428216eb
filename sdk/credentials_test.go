package pawl

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// tokenNode is a fake node that accepts one token.
type tokenNode struct {
	*fakeNode
	*desk
	valid    atomic.Value // string
	refusals atomic.Int32
	log      syncBuffer
}

type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

var unauthenticated = &apiv1.ErrorDetail{Code: codeUnauthenticated, Message: "the token is not valid", Definite: true}

func newTokenNode(t *testing.T, token string) *tokenNode {
	n := &tokenNode{desk: newDesk()}
	n.valid.Store(token)
	n.fakeNode = newNetwork().node(t, "127.0.0.1:1", func(f *fakeNode) {
		f.work = n.desk.work
		f.authorize = func(r *http.Request) error {
			if r.Header.Get("Authorization") == "Bearer "+n.valid.Load().(string) {
				return nil
			}
			n.refusals.Add(1)
			return apiError(connect.CodeUnauthenticated, unauthenticated)
		}
	})
	return n
}

func (n *tokenNode) dial(t *testing.T, opts ...Option) (*Client, error) {
	c, err := Dial(t.Context(), append(opts, WithAddresses(n.addr), WithDialer(n.net.dial), WithLogger(slog.New(slog.NewTextHandler(&n.log, nil))))...)
	if err == nil {
		t.Cleanup(c.Close)
	}
	return c, err
}

// revoke replaces the valid token and ends all streams.
func (n *tokenNode) revoke(next string) {
	n.valid.Store(next)
	n.cut()
}

// runWorker starts a worker whose handler "wait" blocks until it is canceled.
func (n *tokenNode) runWorker(t *testing.T, credential Option) (ended <-chan error) {
	c, err := n.dial(t, credential)
	if err != nil {
		t.Fatal(err)
	}
	w := NewWorker(c)
	Handle(w, "double", double)
	Handle(w, "wait", func(ctx context.Context, _ *Task[stock]) (stock, error) { <-ctx.Done(); return stock{}, ctx.Err() })
	result := make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() { result <- w.Run(t.Context()) })
	t.Cleanup(running.Wait)
	synctest.Wait()
	return result
}

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTokenComesFromOptionsOrTheEnvironment(t *testing.T) {
	file := writeFile(t, filepath.Join(t.TempDir(), "token"), "\uFEFFpawl_file\r\n")
	for _, c := range []struct {
		variable, file string
		opts           []Option
		want           string
	}{
		{"pawl_env", file, nil, "Bearer pawl_env"},
		{"a.b.c", "", nil, "Bearer a.b.c"},
		{"JOINTOKEN", "", nil, ""},
		{"JOINTOKEN", file, nil, "Bearer pawl_file"},
		{"pawl_env", "", []Option{WithTokenFile(file)}, "Bearer pawl_file"},
		{"pawl_env", file, []Option{WithToken("")}, ""},
	} {
		t.Setenv("PAWL_TOKEN", c.variable)
		t.Setenv("PAWL_TOKEN_FILE", c.file)
		if client, err := newClient(c.opts); err != nil || client.credentials.get().authorization != c.want {
			t.Errorf("%+v: got %v, want the header %q", c, err, c.want)
		}
	}
	for want, option := range map[string]Option{
		"one word": WithToken("pawl_s3cret\nx"), "token: open": WithTokenFile(file + "x"), "is empty": WithTokenFile(os.DevNull),
		"no PEM certificate": WithCAFile(file), "set both": WithClientCertificate(file, ""),
	} {
		if _, err := Dial(t.Context(), option); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("got %v, want %q and no token", err, want)
		}
	}
}

func TestTokenIsNeverSentInPlainTextByDefault(t *testing.T) {
	token, ca := security{token: true}, security{tlsFiles: true}
	for _, c := range []struct {
		security            security
		given, want         string
		discovered, wantToo string
	}{
		{security{}, "10.0.0.1:1", "http", "10.0.0.2:1", "http"},
		{token, "10.0.0.1:1", "https", "10.0.0.2:1", "https"},
		{token, "localhost.example:1", "https", "127.0.0.1:2", "https"},
		{token, "http://10.0.0.1:1", "http", "10.0.0.2:1", "http"},
		{token, "localhost:1", "http", "[::1]:2", "http"},
		{token, "127.0.0.1:1", "http", "10.0.0.2:1", "https"},
		{token, "http://127.0.0.1:1", "http", "10.0.0.2:1", "https"},
		{ca, "127.0.0.1:1", "https", "127.0.0.1:2", "https"},
		{ca, "http://10.0.0.1:1", "http", "10.0.0.2:1", "http"},
	} {
		ns, err := newNodes([]string{c.given}, c.security)
		if err != nil {
			t.Fatal(err)
		}
		ns.learn(c.discovered)
		if ns.all[0].scheme != c.want || ns.leader.scheme != c.wantToo {
			t.Errorf("%+v: got %s and %s", c, ns.all[0].scheme, ns.leader.scheme)
		}
	}
}

func TestRefusedCallFailsAtOnceUnlessTheTokenFileHasChanged(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n, file := newTokenNode(t, "pawl_1"), filepath.Join(t.TempDir(), "token")
		if _, err := n.dial(t, WithToken("pawl_0")); !errors.Is(err, ErrUnauthenticated) || errors.Is(err, ErrUnknownOutcome) || n.refusals.Load() != 1 {
			t.Errorf("got %v after %d attempts, want ErrUnauthenticated after one", err, n.refusals.Load())
		}
		c, err := n.dial(t, WithTokenFile(writeFile(t, file, "pawl_1")))
		if err != nil {
			t.Fatal(err)
		}
		n.valid.Store("pawl_2")
		writeFile(t, file, "pawl_2")
		if err := c.locate(t.Context()); err != nil {
			t.Errorf("after a rotation: %v", err)
		}
		writeFile(t, file, "")
		pass(2 * reloadInterval)
		if err := c.locate(t.Context()); err != nil || !strings.Contains(n.log.String(), "failed to reload") {
			t.Errorf("with a truncated file: got %v and the log %q, want the previous token and a warning", err, n.log.String())
		}
	})
}

func TestRefusalAfterALostResponseLeavesTheOutcomeUnknown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newTokenNode(t, "pawl_1")
		n.start = func(int, *apiv1.StartExecutionRequest) (*apiv1.StartExecutionResponse, error) {
			n.revoke("pawl_2")
			return &apiv1.StartExecutionResponse{}, nil
		}
		c, _ := n.dial(t, WithToken("pawl_1"))
		if _, err := c.Executions().Start(t.Context(), &apiv1.StartExecutionRequest{}); !errors.Is(err, ErrUnauthenticated) || !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("got %v, want ErrUnauthenticated with an unknown outcome", err)
		}
	})
}

func TestWorkerWithARevokedTokenStopsAndCancelsItsHandlers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newTokenNode(t, "pawl_1")
		ended := n.runWorker(t, WithToken("pawl_1"))
		n.hand(leasedTask("t1", "wait", `{}`))
		synctest.Wait()
		began := time.Now()
		n.revoke("pawl_2")
		if err := <-ended; !errors.Is(err, ErrUnauthenticated) || time.Since(began) > reconnectMost {
			t.Errorf("got %v after %s, want ErrUnauthenticated at once", err, time.Since(began))
		}
	})
}

func TestWorkerWaitsForANewTokenFileForALimitedTime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n, file := newTokenNode(t, "pawl_1"), filepath.Join(t.TempDir(), "token")
		ended := n.runWorker(t, WithTokenFile(writeFile(t, file, "pawl_1")))
		n.revoke("pawl_2")
		pass(credentialWait - time.Minute)
		if log := n.log.String(); strings.Count(log, "level=ERROR") != 1 || !strings.Contains(log, unauthenticated.Message) {
			t.Errorf("got the log %q, want the refusal once", log)
		}
		writeFile(t, file, "pawl_2")
		n.hand(leasedTask("t1", "double", `{"count":21}`))
		pass(2 * credentialWait)
		if got := n.heard(); len(got) != 1 || len(ended) != 0 {
			t.Fatalf("got the reports %v, want a worker that has recovered", got)
		}
		began := time.Now()
		n.revoke("pawl_3")
		if err := <-ended; !errors.Is(err, ErrUnauthenticated) || time.Since(began).Round(time.Minute) != credentialWait {
			t.Errorf("got %v after %s, want ErrUnauthenticated after %s", err, time.Since(began), credentialWait)
		}
	})
}

// A result that is rejected for its content fails the task permanently. A refused credential must not.
func TestRefusedCredentialDoesNotFailTheTask(t *testing.T) {
	for code, want := range map[string]int{codeUnauthenticated: 2, codePermissionDenied: 1} {
		bubble(t, func(t *testing.T) {
			b, refused := newBench(t), false
			b.answer = func(*apiv1.Report) *apiv1.ErrorDetail {
				if refused {
					return nil
				}
				refused = true
				return &apiv1.ErrorDetail{Code: code, Definite: true}
			}
			Handle(b.w, "double", double)
			b.run(t)
			b.hand(leasedTask("t1", "double", `{"count":21}`))
			pass(time.Minute)
			if got := b.saidAll(); b.end() != nil || len(got) != want || got[0] != got[want-1] {
				t.Errorf("%s: got the reports %q, want the completion %d times", code, got, want)
			}
		})
	}
}

func TestSessionEndsWhenItsTokenIsRevoked(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newTokenNode(t, "pawl_1")
		n.session = func(ctx context.Context, _ *connect.BidiStream[apiv1.SessionRequest, apiv1.SessionResponse]) error {
			<-ctx.Done()
			return nil
		}
		c, _ := n.dial(t, WithToken("pawl_1"))
		s, err := c.Session(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		p, _ := s.Start(t.Context(), "order", 1, nil)
		synctest.Wait()
		n.revoke("pawl_2")
		if _, err := p.Started(t.Context()); !errors.Is(err, ErrUnauthenticated) {
			t.Errorf("got %v, want ErrUnauthenticated", err)
		}
	})
}
