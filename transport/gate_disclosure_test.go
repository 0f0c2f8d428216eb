package transport

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

func TestRepeatedRequestIDShowsNoResultOfAnotherDefinition(t *testing.T) {
	s := serveEnforced(t)
	s.commit(&fsm.PutDefinition{Source: []byte(echoDefinition)})
	// With these correlation ids, both starts have the same 32-bit content hash, so State treats them as one request.
	for _, colliding := range [][2]string{{"echo", "53326"}, {"hold", "142591"}} {
		definition := colliding[0]
		start := &apiv1.StartExecutionRequest{Name: definition, Correlation: colliding[1], Input: `{"shown":"RESULT"}`, RequestId: "order-17"}
		c, mayRead := s.as(s.account(definition, access.RoleStarter, definition)), definition == "echo"
		if _, err := c.executions.Start(t.Context(), start); err != nil {
			t.Fatal(err)
		}
		session := openSession(t, c)
		session.send(&apiv1.SessionRequest{Starts: []*apiv1.SessionStart{{Call: 1, Wait: true, Start: start}}})
		session.receive(func() bool { return len(session.ended) == 1 })
		if got := session.ended[1]; strings.Contains(got.Output, "RESULT") != mayRead {
			t.Errorf("the session of the starter of %s got %v", definition, got)
		}
		request := &apiv1.StartAndWaitRequest{RequestId: start.RequestId, Start: start}
		start.RequestId = ""
		got, err := c.executions.StartAndWait(t.Context(), request)
		if err != nil || !got.Existing || strings.Contains(got.String(), "RESULT") != mayRead {
			t.Errorf("StartAndWait by the starter of %s got %v and %v", definition, got, err)
		}
	}
}

func TestUnknownDefinitionIsCorrectedOnlyForReaders(t *testing.T) {
	s := serveEnforced(t)
	for role, patterns := range map[string][]string{access.RoleStarter: {"gold*"}, access.RoleOperator: nil} {
		token := s.account(role, role, patterns...)
		session := openSession(t, s.as(token))
		session.send(&apiv1.SessionRequest{Starts: []*apiv1.SessionStart{{Call: 1, Start: &apiv1.StartExecutionRequest{Name: "gold"}}}})
		session.receive(func() bool { return len(session.started) == 1 })
		unary := s.expect(t, token, "POST "+apiv1connect.ExecutionServiceStartProcedure, `{"name":"gold"}`, 404)
		for _, message := range []string{unary, session.started[1].GetError().GetMessage()} {
			if !strings.Contains(message, "is not registered") || strings.Contains(message, "hold") != (role == access.RoleOperator) {
				t.Errorf("the role %s got %s", role, message)
			}
		}
	}
}

func TestOnlyAdmittedCallersLearnTheLeaderAddress(t *testing.T) {
	s := serveEnforced(t)
	for procedure, token := range map[string]string{
		apiv1connect.AccessServiceGetLoginOptionsProcedure: "", apiv1connect.AccessServiceWhoAmIProcedure: s.account("ann", ""),
	} {
		client := *s.h1
		client.Transport = withToken{token, client.Transport}
		resp, err := client.Post(s.url+procedure, "application/json", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if got := resp.Header.Get(leaderHeader); resp.StatusCode != 200 || (got == "") != (token == "") {
			t.Errorf("%s: got status %d and the leader %q", procedure, resp.StatusCode, got)
		}
	}
}

// idleEraser has no members.
type idleEraser struct{}

func (idleEraser) Start(context.Context) (uint64, error)                           { return 1, nil }
func (idleEraser) Await(context.Context, uint64, time.Duration) []node.NodeErasure { return nil }

func TestErasuresAreAuditedWithoutFloodingTheLog(t *testing.T) {
	s := serveEnforced(t, func(_ *secureSite, d *Deps) { d.Eraser, d.History = idleEraser{}, emptyHistory{} })
	ann, bob := s.account("ann", access.RoleDeveloper), s.account("bob", access.RoleDeveloper)
	erase, before := "POST "+apiv1connect.RetentionServiceEraseProcedure, len(s.auditRecords(access.ChainAccess))
	s.expect(t, bob, erase, `{"dryRun":true}`, 200)
	if err := receiveAll(s.as(ann).executions.Export(t.Context(), &apiv1.ExportExecutionsRequest{})); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		s.expect(t, ann, erase, `{"position":"`+wire.Position(s.latest()).String()+`"}`, 200) // any position erases
		s.expect(t, bob, erase, `{}`, 200)
	}
	var got []string
	for _, r := range s.auditRecords(access.ChainAccess)[before:] {
		got = append(got, string(r.Subject)+" "+r.Action)
	}
	if want := "account:ann execution.export, account:ann execution.erase, account:bob execution.erase"; strings.Join(got, ", ") != want {
		t.Errorf("got the records %q, want %s", got, want)
	}
}

func TestStreamEndsWhenItsJWTLosesAGroup(t *testing.T) {
	s := serveEnforced(t, func(_ *secureSite, d *Deps) {
		d.VerifyJWT = func(_ context.Context, p *access.Rules, _ string) (*access.Caller, error) {
			caller := &access.Caller{Subject: "user:sso/job"}
			if provider, _ := p.Provider("sso"); provider.GroupsClaim == "teams" {
				caller.Groups = []access.Subject{"group:sso/ops"}
			}
			return caller, nil
		}
	})
	provider := access.Provider{Name: "sso", Issuer: "https://issuer.test", Audiences: []string{"pawl"}, GroupsClaim: "teams"}
	s.commit(&fsm.PutProvider{Provider: provider}, &fsm.PutBinding{Binding: access.Binding{Subject: "group:sso/ops", Role: access.RoleViewer}})
	id, _ := s.run("hold")
	watch, err := s.as("a.valid.jwt").executions.Watch(t.Context(), &apiv1.WatchExecutionRequest{ExecutionId: id})
	if err != nil || !watch.Receive() {
		t.Fatal(errors.Join(err, watch.Err()))
	}
	provider.GroupsClaim = "roles"
	execution, _ := fsm.ParseExecID(id)
	s.commit(&fsm.PutProvider{Provider: provider}, &fsm.PauseExecution{Exec: execution})
	if watch.Receive() {
		t.Fatalf("the stream continues with %v", watch.Msg())
	}
	wantCode(t, watch.Err(), connect.CodeUnavailable, "identity provider has changed")
	s.expect(t, "a.valid.jwt", listDefinitions, "", 403)
}
