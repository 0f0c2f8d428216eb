package transport

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

// openCall starts a long call on a waiting execution, and returns its error when it ends.
type openCall func(t *testing.T, s *secureSite, token, execution string) error

func receiveAll[T any](stream *connect.ServerStreamForClient[T], err error) error {
	if err != nil {
		return err
	}
	for stream.Receive() {
	}
	return stream.Err()
}

func restError(t *testing.T, s *secureSite, token, method, path string) error {
	status, answer := s.visit(t, method, path, "{}", "X-Authorization", token)
	code := map[int]connect.Code{http.StatusUnauthorized: connect.CodeUnauthenticated, http.StatusForbidden: connect.CodePermissionDenied}[status]
	return connect.NewError(code, errors.New(answer))
}

var openCalls = map[string]openCall{
	"Work": func(t *testing.T, s *secureSite, token, _ string) error {
		return openDesk(t, s.as(token), &apiv1.WorkRequest{Hello: &apiv1.Hello{Queues: []string{"mail"}}, Credit: 1}).nextError()
	},
	"Poll": func(t *testing.T, s *secureSite, token, _ string) error {
		return errorOf(s.as(token).tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Types: []string{"mail"}, TimeoutMillis: 20_000}))
	},
	"REST poll": func(t *testing.T, s *secureSite, token, _ string) error {
		return restError(t, s, token, "GET", "/api/tasks/poll/batch/mail?timeout=5000")
	},
	"Session": func(t *testing.T, s *secureSite, token, id string) error {
		session := openSession(t, s.as(token))
		session.send(&apiv1.SessionRequest{Waits: []*apiv1.SessionWait{{Call: 1, ExecutionId: id}}})
		return errorOf(session.stream.Receive())
	},
	"Wait": func(t *testing.T, s *secureSite, token, id string) error {
		return errorOf(s.as(token).executions.Wait(t.Context(), &apiv1.WaitExecutionRequest{ExecutionId: id}))
	},
	"REST execute": func(t *testing.T, s *secureSite, token, _ string) error {
		return restError(t, s, token, "POST", "/api/workflow/execute/greet/1?waitForSeconds=20")
	},
	"Stream": func(t *testing.T, s *secureSite, token, id string) error {
		return receiveAll(s.as(token).executions.Stream(t.Context(), &apiv1.StreamExecutionRequest{ExecutionId: id}))
	},
	"Watch": func(t *testing.T, s *secureSite, token, id string) error {
		return receiveAll(s.as(token).executions.Watch(t.Context(), &apiv1.WatchExecutionRequest{ExecutionId: id}))
	},
}

// isWaiting reports whether a call is parked, waits for an execution, or watches one.
func (s *secureSite) isWaiting() bool {
	ws := s.server.node.Waiters
	return ws.Count()+ws.Watchers.Count()+s.free() > 0
}

func TestOpenCallsEndWithTheirPermission(t *testing.T) {
	ends := map[string]connect.Code{"revoked": connect.CodeUnauthenticated, "expired": connect.CodeUnauthenticated, "unbound": connect.CodePermissionDenied}
	for name, call := range openCalls {
		for end, want := range ends {
			t.Run(name+" "+end, func(t *testing.T) {
				s := serveEnforced(t)
				id, _ := s.run("hold")
				token := s.account("dev", access.RoleDeveloper)
				if end == "expired" { // the call's timer is then short, but the token stays valid until the next skip
					s.skipped.Store(testTokenLifetime.Milliseconds() - 20)
				}
				ended := make(chan error, 1)
				go func() { ended <- call(t, s, token, id) }()
				until(t, "the call waits", s.isWaiting)
				switch end {
				case "revoked":
					s.revoke(token)
				case "expired":
					s.skipped.Add(20)
				case "unbound":
					s.commit(&fsm.DeleteBinding{Binding: access.Binding{Subject: "account:dev", Role: access.RoleDeveloper}})
				}
				select {
				case err := <-ended:
					wantCode(t, err, want)
				case <-time.After(gate.RevalidateEvery - time.Second):
					t.Fatal("the call is still open")
				}
				until(t, "the call releases its slots and watchers", func() bool { return !s.isWaiting() })
			})
		}
	}
}

func TestTaskOfARevokedWorkerReturnsToItsQueue(t *testing.T) {
	for _, name := range []string{"Work", "Poll", "REST poll"} {
		t.Run(name, func(t *testing.T) {
			// The node learns of the revocation together with the lease, and nothing wakes the call before.
			s := serveEnforced(t, func(s *secureSite, d *Deps) {
				d.Access = func() (*access.Rules, fsm.Version, <-chan struct{}) {
					rules, version, _ := s.replica.access()
					return rules, version, nil
				}
			})
			token := s.account("mailer", access.RoleWorker, "mail", "sms")
			ended := make(chan error, 1)
			if name == "Work" {
				openDesk(t, s.as(token), &apiv1.WorkRequest{Hello: &apiv1.Hello{Queues: []string{"mail"}}, Credit: 1}).stream.ResponseHeader()
			} else {
				go func() { ended <- openCalls[name](t, s, token, "") }()
			}
			until(t, "the worker is parked", s.isWaiting)
			s.commit(&fsm.PutBinding{Binding: access.Binding{Subject: "account:mailer", Role: access.RoleWorker, Patterns: []string{"sms"}}})
			s.run("greet")
			until(t, "the task is ready again", func() bool { q, _ := s.latest().Queue("mail"); return q.Ready == 1 && q.Leased == 0 })
			if name != "Work" { // the stream's reader needs the wake-up that this test withholds
				wantCode(t, <-ended, connect.CodePermissionDenied, "task.work")
			}
		})
	}
}

func TestBackupEndsWhenItsTokenIsRevoked(t *testing.T) {
	var token atomic.Value
	s := serveEnforced(t, func(s *secureSite, d *Deps) {
		d.Backup = func(w io.Writer, _ fsm.View) error {
			_, _ = io.WriteString(w, "first")
			s.revoke(token.Load().(string))
			_, err := io.WriteString(w, "second")
			return err
		}
	})
	token.Store(s.account("admin", access.RoleAdmin))
	stream, err := s.as(token.Load().(string)).cluster.Backup(t.Context(), &apiv1.BackupRequest{})
	if err != nil || !stream.Receive() || stream.Receive() {
		t.Fatalf("got %v and %q, want only the first chunk", err, stream.Msg().GetData())
	}
	wantCode(t, stream.Err(), connect.CodeUnauthenticated)
}

func TestOpenCallsSurviveUnrelatedChangesButNotEnforcing(t *testing.T) {
	s := serveSecure(t, &fsm.RequireKey{})
	hello := &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"mail"}}, Credit: 1}
	stranger, worker := openDesk(t, s.as(""), hello), openDesk(t, s.as(s.account("mailer", access.RoleWorker)), hello)
	until(t, "both workers are parked", func() bool { return s.free() == 2 })
	s.revoke(s.account("unrelated", access.RoleWorker))
	s.commit(&fsm.SetAccessMode{Enforced: true})
	wantCode(t, stranger.nextError(), connect.CodeUnauthenticated)
	until(t, "the anonymous worker has left", func() bool { return s.free() == 1 })
	s.mu.Lock()
	for _, p := range s.parked {
		if p.spec.Owner != "account:mailer" {
			t.Errorf("the stream has the owner %q, want account:mailer", p.spec.Owner)
		}
	}
	s.mu.Unlock()
	s.run("greet")
	worker.receive(func() bool { return len(worker.tasks) == 1 })
}
