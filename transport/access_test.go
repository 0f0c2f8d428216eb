package transport

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/service"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	accessRPC = "POST /pawl.api.v1.AccessService/"
	auditRPC  = "POST /pawl.api.v1.AuditService/"
)

func (s *secureSite) accessClient(token string) apiv1connect.AccessServiceClient {
	return apiv1connect.NewAccessServiceClient(&http.Client{Transport: withToken{token, s.h2.Transport}}, s.url)
}

// groupLogin returns the login token of user:sso/ann, whose group sso/ops has the role viewer.
func (s *secureSite) groupLogin() string {
	token, credential := randomToken()
	group := access.GroupSubject("sso", "ops")
	s.commit(&fsm.PutProvider{Provider: access.Provider{Name: "sso", Issuer: "https://127.0.0.1", ClientID: "pawl", Algorithms: []string{"RS256"}}},
		&fsm.PutBinding{Binding: access.Binding{Subject: group, Role: access.RoleViewer}},
		&fsm.IssueToken{LifetimeMillis: 3_600_000, Token: access.Token{
			Credential: credential, Subject: access.UserSubject("sso", "ann"), Groups: []access.Subject{group}, Description: "Ann"}})
	return token
}

func TestOnlyTheIssuingResponseContainsAToken(t *testing.T) {
	s := serveEnforced(t)
	admin := s.account("admin", access.RoleAdmin)
	issued, err := s.accessClient(admin).IssueToken(t.Context(), &apiv1.IssueTokenRequest{Account: "admin"})
	if err != nil {
		t.Fatal(err)
	}
	token := issued.Token
	if lifetime := token.Expires.AsTime().Sub(token.Created.AsTime()); lifetime != service.DefaultTokenLifetime || token.CreatedBy != "account:admin" ||
		access.JoinToken(token.Id, issued.ConductorSecret) != issued.Secret {
		t.Errorf("got %v, want a token of 365 days by account:admin", token)
	}
	all := s.expect(t, issued.Secret, accessRPC+"PutAccount", `{"name":"admin"}`, 200, `"tokenCount":2`)
	for _, call := range []string{accessRPC + "WhoAmI", accessRPC + "ListTokens", auditRPC + "List"} {
		all += s.expect(t, issued.Secret, call, "{}", 200, token.Id)
	}
	all += s.expect(t, admin, accessRPC+"ListAccounts", "{}", 200) + s.expect(t, admin, accessRPC+"RevokeToken", `{"id":"`+issued.Secret+`"}`, 400)
	credential, _ := access.ParseToken(issued.Secret)
	for _, secret := range []string{issued.ConductorSecret, hex.EncodeToString(credential.Hash[:]), base64.RawStdEncoding.EncodeToString(credential.Hash[:])} {
		if strings.Contains(all+s.logged.String(), secret) {
			t.Errorf("got %s, want no %s in it", all, secret)
		}
	}
}

func TestInvalidAccessRequestNamesItsField(t *testing.T) {
	s := serveEnforced(t)
	admin := s.account("admin", access.RoleAdmin)
	s.commit(&fsm.PutIntegration{Source: []byte(`{"name":"hook","type":"webhook","configuration":{"url":"http://127.0.0.1:1"}}`)})
	for _, c := range [][3]string{
		{accessRPC + "IssueToken", `{}`, "account"},
		{accessRPC + "IssueToken", `{"account":"admin","ttlSeconds":-1}`, "ttlSeconds"},
		{accessRPC + "IssueToken", `{"account":"admin","ttlSeconds":"9223372036854775807"}`, "ttlSeconds"},
		{accessRPC + "IssueToken", `{"account":"admin","ttlSeconds":1,"noExpiry":true}`, "ttlSeconds"},
		{accessRPC + "RevokeToken", `{}`, "id"},
		{accessRPC + "RevokeToken", `{"id":"x","subject":"account:admin"}`, "id"},
		{accessRPC + "ListTokens", `{"subject":"admin"}`, "subject"},
		{accessRPC + "PutBinding", `{}`, "binding"},
		{accessRPC + "PutBinding", `{"binding":{"subject":"account:admin","role":"viewer","namespace":"billing"}}`, "binding.namespace"},
		{accessRPC + "SetMode", `{}`, "mode"},
		{accessRPC + "Can", `{"permission":"all"}`, "permission"},
		{accessRPC + "Can", `{"permission":"audit.read","name":"x"}`, "name"},
		{accessRPC + "Can", `{"permission":"audit.read","groups":["group:sso/ops"]}`, "groups"},
		{accessRPC + "Can", `{"permission":"audit.read","subject":"user:sso/ann","groups":["account:admin"]}`, "groups"},
		{auditRPC + "SetSink", `{"sink":"kafka:hook:topic"}`, "sink"},
	} {
		s.expect(t, admin, c[0], c[1], 400, `"`+c[2]+": ")
	}
	s.expect(t, admin, accessRPC+"PutAccount", `{"name":"gone","updateOnly":true}`, 404)
}

func TestPutAccountKeepsTagsAndBindings(t *testing.T) {
	s, tags := serveEnforced(t), []access.Tag{{Key: "team", Value: "a"}}
	s.commit(&fsm.PutAccount{Account: access.Account{Name: "app", Tags: tags}, Roles: []string{access.RoleWorker}})
	s.expect(t, s.rootToken(), accessRPC+"PutAccount", `{"name":"app","disabled":true}`, 200, `"role":"worker"`)
	if a, _ := s.latest().AccessRules().Account("app"); !a.Disabled || !slices.Equal(a.Tags, tags) {
		t.Errorf("got %+v, want a disabled account with its tags", a)
	}
}

func TestWhoAmIAndLoginOptionsWorkWithoutALeader(t *testing.T) {
	s := serveEnforced(t)
	ann, worker := s.groupLogin(), s.account("mailer", access.RoleWorker, "mail*")
	s.expect(t, ann, accessRPC+"WhoAmI", "{}", 200)
	s.replica.noQuorum.Store(true)
	s.expect(t, "", accessRPC+"GetLoginOptions", "{}", 200, "ACCESS_MODE_ENFORCED", `"displayName":"sso"`)
	me, err := s.accessClient(ann).WhoAmI(t.Context(), &apiv1.WhoAmIRequest{})
	if err != nil || me.Name != "Ann" || !slices.Equal(me.Roles, []string{"viewer"}) || len(me.Permissions) != 2 ||
		me.DeniedProcedures[apiv1connect.ExecutionServiceTerminateProcedure] != "execution.operate" {
		t.Errorf("got %v, %v; want Ann with the role of her group", me, err)
	}
	me, err = s.accessClient(worker).WhoAmI(t.Context(), &apiv1.WhoAmIRequest{})
	if err != nil || len(me.Permissions) != 1 || !slices.Equal(me.Permissions[0].Patterns, []string{"mail*"}) {
		t.Errorf("got %v, %v; want only task.work for mail*", me, err)
	}
}

func TestNodeWithoutAKeyReportsTheOpenMode(t *testing.T) {
	s := &secureSite{site: serve(t)}
	s.expect(t, "", accessRPC+"GetLoginOptions", "{}", 200, "ACCESS_MODE_OPEN")
	if me := s.expect(t, "", accessRPC+"WhoAmI", "{}", 200, "anonymous", `"permission":"definition.write"`); strings.Contains(me, `"permission":"access.manage"`) {
		t.Errorf("got %s, want no access.manage", me)
	}
	s.expect(t, "", accessRPC+"Logout", "{}", 200)
}

func TestCanAgreesWithTheRules(t *testing.T) {
	s := serveEnforced(t)
	s.groupLogin()
	worker := s.account("mailer", access.RoleWorker, "mail*")
	p, root := s.latest().AccessRules(), s.accessClient(s.rootToken())
	for _, c := range []access.Caller{{Subject: "account:mailer"}, {Subject: "user:sso/bob"}, {Subject: "user:sso/bob", Groups: []access.Subject{"group:sso/ops"}}} {
		for _, q := range [][2]string{{"task.work", ""}, {"task.work", "mail1"}, {"task.work", "mail:x"}, {"execution.read", ""}} {
			res, err := root.Can(t.Context(), &apiv1.CanRequest{Permission: q[0], Name: q[1], Subject: string(c.Subject), Groups: service.ConvertTexts[string](c.Groups)})
			want := p.AllowsName(&c, access.Permission(q[0]), q[1]) || q[1] == "" && p.Allows(&c, access.Permission(q[0]))
			if err != nil || res.Allowed != want || res.Reason == "" {
				t.Errorf("%v, %v: got %v, %v; want %t with a reason", c, q, res, err, want)
			}
		}
	}
	s.expect(t, worker, accessRPC+"Can", `{"permission":"task.work"}`, 200, `"allowed":true`)
	s.commit(&fsm.PutAccount{Account: access.Account{Name: "mailer", Disabled: true}})
	s.expect(t, s.rootToken(), accessRPC+"Can", `{"permission":"task.work","subject":"account:mailer"}`, 200, "is disabled")
}

func TestCanForAnotherSubjectNeedsAccessManage(t *testing.T) {
	s := serveEnforced(t)
	developer := s.account("dev", access.RoleDeveloper)
	s.expect(t, developer, accessRPC+"Can", `{"permission":"task.work","subject":"account:unknown"}`, 403, "access.manage")
}

func TestLogoutRevokesALoginButNotAnAccountToken(t *testing.T) {
	s := serveEnforced(t)
	for token, after := range map[string]int{s.groupLogin(): 401, s.account("shared", ""): 200} {
		ctx, call := connect.NewClientContext(t.Context())
		_, err := s.accessClient(token).Logout(ctx, &apiv1.LogoutRequest{})
		cookie, _ := http.ParseSetCookie(call.ResponseHeader().Get("Set-Cookie"))
		if err != nil || cookie == nil || cookie.Name != "__Host-pawl" || cookie.MaxAge >= 0 || !cookie.Secure || cookie.Path != "/" {
			t.Errorf("got cookie %v and %v, want the session cookie deleted", cookie, err)
		}
		s.expect(t, token, accessRPC+"WhoAmI", "{}", after)
	}
}

func TestEnforcingIsRefusedWhileItWouldBreakACaller(t *testing.T) {
	s := serveSecure(t, &fsm.RequireKey{})
	admin := s.account("admin", access.RoleAdmin)
	setMode := func(fields string, status int, wantEnforced bool, parts ...string) {
		t.Helper()
		s.expect(t, admin, accessRPC+"SetMode", `{"mode":"ACCESS_MODE_`+fields+`}`, status, parts...)
		if got := s.latest().AccessSettings().Enforced; got != wantEnforced {
			t.Errorf("%s: got enforced %t, want %t", fields, got, wantEnforced)
		}
	}
	setMode(`ENFORCED","dryRun":true`, 200, false)
	setMode(`ENFORCED"`, 200, true)
	setMode(`OPEN"`, 200, false)
	s.expect(t, "", "GET /api/metadata/workflow", "", 200)
	setMode(`ENFORCED","dryRun":true`, 400, false, "GET /api/metadata/workflow by anonymous")
	setMode(`ENFORCED"`, 400, false, "GET /api/metadata/workflow by anonymous")
	setMode(`ENFORCED","force":true`, 200, true)
	setMode(`ENFORCED"`, 200, true)

	for report, blocks := range map[*apiv1.AccessReportResponse]bool{
		{Findings: []*apiv1.AccessFinding{{Problem: gate.ProblemNoTLS}}}:        false,
		{Findings: []*apiv1.AccessFinding{{Problem: gate.ProblemNoPermission}}}: true,
		{UnreachedNodes: []string{"n2"}}:                                        true,
		{Truncated: true}:                                                       true,
	} {
		if got := service.EnforcementObstacle(report); (got != "") != blocks {
			t.Errorf("%v: got %q, want an obstacle: %t", report, got, blocks)
		}
	}
}

// laggingCluster has one other member, which reports an applied index.
type laggingCluster struct {
	node.Cluster
	alive   bool
	applied atomic.Uint64
}

func (c *laggingCluster) Status() node.ClusterStatus {
	return node.ClusterStatus{Members: []node.Member{{Name: "n1", Self: true, Alive: true}, {Name: "n2", Alive: c.alive, Applied: c.applied.Load()}}}
}

func TestReductionWaitsForTheOtherMembers(t *testing.T) {
	for name, c := range map[string]struct {
		alive                       bool
		appliesAfter, deadline, max time.Duration
		pending                     int
	}{
		"catches up":     {true, time.Second, time.Minute, time.Second + service.PropagationPoll, 0},
		"lags":           {true, time.Hour, time.Minute, service.PropagationTimeout, 1},
		"short deadline": {true, time.Hour, time.Second, time.Second - wire.AnswerTime, 1},
		"down":           {false, time.Hour, time.Minute, 0, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, cluster, start := newMachine(), &laggingCluster{alive: c.alive}, time.Now()
			out, _ := m.Propose(t.Context(), &fsm.Command{Body: &fsm.RequireKey{}})
			defer time.AfterFunc(c.appliesAfter, func() { cluster.applied.Store(out.Position.Index) }).Stop()
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			pending := service.AwaitMembers(ctx, buildNode(&Deps{Cluster: cluster, Views: m}), out.Position.Index)
			if took := time.Since(start); len(pending) != c.pending || took > c.max || took < c.max-service.PropagationPoll {
				t.Errorf("%s: got %v after %s, want %d pending nodes after %s", name, pending, took, c.pending, c.max)
			}
		})
	}
}

func TestReductionNamesAMemberThatHasNotAppliedIt(t *testing.T) {
	s := serveEnforced(t, func(_ *secureSite, d *Deps) { d.Cluster = &laggingCluster{Cluster: d.Cluster} })
	s.account("app", access.RoleWorker)
	for _, c := range [][2]string{
		{"PutAccount", `{"name":"app","disabled":true}`}, {"RevokeToken", `{"subject":"account:app"}`},
		{"PutRole", `{"name":"r","permissions":["audit.read"]}`}, {"PutBinding", `{"binding":{"subject":"account:app","role":"r"}}`},
		{"DeleteBinding", `{"subject":"account:app","role":"r"}`}, {"DeleteRole", `{"name":"r"}`}, {"DeleteAccount", `{"name":"app"}`},
	} {
		s.expect(t, s.rootToken(), accessRPC+c[0], c[1], 200, `"pendingNodes":["n2"]`)
	}
}

func TestExpiringTokenIsCountedAndHiddenFromRestrictedCallers(t *testing.T) {
	s := serveEnforced(t)
	worker := s.account("app", access.RoleWorker)
	s.expect(t, s.rootToken(), accessRPC+"IssueToken", `{"account":"app","ttlSeconds":864000}`, 200)
	s.expect(t, s.rootToken(), "GET /metrics", "", 200, "pawl_tokens_expiring 1\n", `pawl_audit_backlog_records{chain="access"} 0`)
	const status = "POST /pawl.api.v1.ClusterService/Status"
	s.expect(t, s.rootToken(), status, "{}", 200, "of account:app expires")
	if got := s.expect(t, worker, status, "{}", 200); strings.Contains(got, "expires") {
		t.Errorf("got %s, want no warning for a caller without cluster.read", got)
	}
}
