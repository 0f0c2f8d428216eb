package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	listDefinitions = "GET /api/metadata/workflow"
	listAccounts    = "POST " + apiv1connect.AccessServiceListAccountsProcedure
	clusterStatus   = "POST " + apiv1connect.ClusterServiceStatusProcedure
)

func TestRefusalsNameTheirReason(t *testing.T) {
	s := serveEnforced(t)
	expired := s.account("old", access.RoleViewer)
	s.skipped.Store(testTokenLifetime.Milliseconds())
	worker, credential := randomToken()
	s.commit(&fsm.PutAccount{Account: access.Account{Name: "mailer"}, Roles: []string{access.RoleWorker}},
		&fsm.IssueToken{Token: access.Token{Credential: credential, Subject: "account:mailer"}})
	unknown, _ := randomToken()
	s.expect(t, "", listDefinitions, "", 401, `"code":"unauthenticated"`, `"error":"INVALID_TOKEN"`, "needs a credential")
	s.expect(t, "open", listDefinitions, "", 401, `"error":"INVALID_TOKEN"`, "malformed")
	s.expect(t, unknown, listDefinitions, "", 401, `"error":"INVALID_TOKEN"`, idOf(unknown).String())
	s.expect(t, worker[:len(worker)-8]+"00000000", listDefinitions, "", 401, `"error":"INVALID_TOKEN"`)
	s.expect(t, expired, listDefinitions, "", 401, `"error":"EXPIRED_TOKEN"`)
	s.expect(t, keyring.Generate().RootToken(time.Now()), listDefinitions, "", 401, `"error":"INVALID_TOKEN"`)
	s.expect(t, s.ring.RootToken(time.Now().Add(-time.Hour)), listDefinitions, "", 401, `"error":"EXPIRED_TOKEN"`)
	s.expect(t, worker, listDefinitions, "", 403, `"error":"ACCESS_DENIED"`, "account:mailer", credential.ID.String(), "definition.read")
	s.expect(t, s.rootToken(), listDefinitions, "", 200)
	for _, token := range []string{worker, expired, unknown} {
		if _, secret, _ := access.SplitToken(token); strings.Contains(s.logged.String(), secret) {
			t.Errorf("the log contains a token's secret:\n%s", s.logged.String())
		}
	}
}

func TestCallerIsRefusedBeforeItsBodyIsRead(t *testing.T) {
	s := serveEnforced(t)
	for _, path := range []string{"/api/workflow", apiv1connect.ExecutionServiceStartProcedure} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(wire.BodyTime / 2))
		fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 1000\r\n\r\n", path)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || resp.StatusCode != 401 || resp.Header.Get("WWW-Authenticate") == "" {
			t.Fatalf("%s: got %+v and %v, want 401 with a challenge before the body is sent", path, resp, err)
		}
		resp.Body.Close()
	}
}

func TestNodeWithoutAKeyRefusesOnlyAccessManagement(t *testing.T) {
	s := &secureSite{site: serve(t)}
	unknown, _ := randomToken()
	s.expect(t, unknown, "POST /api/metadata/workflow", waitDefinition, 200)
	s.expect(t, "", listAccounts, "{}", 400, "failed_precondition", "pawl init")
	s.expect(t, "", clusterStatus, "{}", 200, `"open"`, `"term"`)
	s.mu.Lock()
	s.instead = func(c *fsm.Command) (fsm.Outcome, bool) {
		if c.Principal != "" || c.Stamp.RulesAt != 0 || c.Stamp.Source != "" {
			t.Errorf("%T has the principal %q and the stamp %+v, want neither", c.Body, c.Principal, c.Stamp)
		}
		return fsm.Outcome{}, false
	}
	s.mu.Unlock()
	s.expect(t, "", "POST /api/workflow/hold", "{}", 200)
}

func TestOpenModeAllowsEverythingButAccessManagement(t *testing.T) {
	s := serveSecure(t, &fsm.RequireKey{})
	monitor := s.account("monitor", access.RoleMonitor)
	unknown, _ := randomToken()
	for _, token := range []string{"", "open", "a.proxy.jwt", monitor} {
		s.expect(t, token, "POST /api/workflow/hold", "{}", 200)
	}
	s.expect(t, unknown, listDefinitions, "", 401)
	s.expect(t, "", listAccounts, "{}", 401)
	s.expect(t, "", "POST "+apiv1connect.AuditServiceListProcedure, "{}", 401)
	s.expect(t, "", "POST "+apiv1connect.AccessServiceSetModeProcedure, "{}", 401)
	s.expect(t, monitor, listAccounts, "{}", 403, "access.manage")
}

func TestNodeThatHasNotCaughtUpServesOnlyPublicOperationsAndRoot(t *testing.T) {
	// The node's State looks like that of an open cluster, and it cannot learn better.
	s := serveSecure(t, &fsm.RequireKey{}, func(s *secureSite, d *Deps) {
		s.replica.noQuorum.Store(true)
		d.Checks = []Check{{Name: "cluster", Run: func(context.Context) error { return errors.New("10.0.0.2 is down") }}}
	})
	staleRead := "POST " + apiv1connect.DefinitionServiceListProcedure
	s.expect(t, "", staleRead, `{"read":{"consistency":"STALE"}}`, 503, "unavailable")
	s.expect(t, "", clusterStatus, "{}", 503)
	s.expect(t, "", "GET /metrics", "", 503)
	if answer := s.expect(t, "pawl_unchecked", "GET /metrics", "", 200, "pawl_build_info", "pawl_node_ready 0"); strings.Count(answer, "# TYPE") != 2 {
		t.Errorf("a caller with an unchecked token got more than the version and the readiness: %s", answer)
	}
	s.expect(t, "", "GET /livez", "", 200)
	if answer := s.expect(t, "", "GET /readyz?verbose", "", 503); strings.Contains(answer, "10.0.0.2") {
		t.Errorf("an anonymous caller got the details %q", answer)
	}
	s.expect(t, s.rootToken(), clusterStatus, "{}", 200, `"term"`)
	s.expect(t, s.rootToken(), "GET /readyz", "", 503, "10.0.0.2")
	s.replica.noQuorum.Store(false)
	s.expect(t, "", staleRead, "{}", 200)
}

func TestNodeIsNotReadyUntilItCanCheckCredentials(t *testing.T) {
	s := serveSecure(t, &fsm.RequireKey{}, func(s *secureSite, _ *Deps) { s.replica.noQuorum.Store(true) })
	s.expect(t, s.rootToken(), "GET /readyz", "", 503, "[-] access", "cannot check credentials")
	s.replica.noQuorum.Store(false)
	s.expect(t, "", "GET /readyz", "", 200)
	s.replica.noQuorum.Store(true)
	s.expect(t, "", clusterStatus, "{}", 200)
}

func TestNewClusterIsNeverOpen(t *testing.T) {
	s := serveSecure(t, nil)
	until(t, "the first read round", s.server.node.Gate.HasCaughtUp)
	before := s.replica.rounds.Load()
	var calling sync.WaitGroup
	calling.Go(func() { s.expect(t, "", clusterStatus, "{}", 401) })
	until(t, "the call waits for the rules", func() bool { return s.replica.rounds.Load() > before })
	s.commit(&fsm.RequireKey{Enforce: true})
	calling.Wait()
}

func TestClusterReadShowsDetailsEvenWithoutALeader(t *testing.T) {
	s := serveEnforced(t, func(_ *secureSite, d *Deps) {
		d.Checks = []Check{{Name: "cluster", Run: func(context.Context) error { return errors.New("10.0.0.2 is down") }}}
	})
	monitor, worker := s.account("monitor", access.RoleMonitor), s.account("worker", access.RoleWorker)
	s.expect(t, monitor, "GET /metrics", "", 200)
	s.replica.noQuorum.Store(true)
	s.replica.age.Store(int64(time.Hour))
	s.expect(t, monitor, clusterStatus, "{}", 200, `"enforced"`, `"digest"`)
	s.expect(t, monitor, "GET /metrics", "", 200)
	s.expect(t, worker, "GET /metrics", "", 403, "cluster.read")
	if answer := s.expect(t, worker, clusterStatus, "{}", 200, `"restricted"`, "10.0.0.1:8080", `"leaderId"`); strings.Contains(answer, "digest") || strings.Contains(answer, "term") {
		t.Errorf("a worker got the status %s", answer)
	}
	for _, probe := range []string{"GET /readyz", "GET /health"} {
		s.expect(t, monitor, probe, "", 503, "10.0.0.2")
		for _, token := range []string{"", worker, "pawl_wrong"} {
			if answer := s.expect(t, token, probe, "", 503); strings.Contains(answer, "10.0.0.2") {
				t.Errorf("%s shows the details %q without cluster.read", probe, answer)
			}
		}
	}
	for path, want := range map[string]int{"/metrics": 200, "/api/metadata/workflow": 404} {
		w := httptest.NewRecorder()
		if s.server.MetricsHandler().ServeHTTP(w, httptest.NewRequest("GET", "http://127.0.0.1"+path, nil)); w.Code != want {
			t.Errorf("%s on the metrics port: got %d, want %d", path, w.Code, want)
		}
	}
}

func TestNewTokensAndGrantsWorkAtALaggingNode(t *testing.T) {
	s := serveEnforced(t)
	s.expect(t, "", listDefinitions, "", 401)
	s.replica.lag()
	token := s.account("late", "")
	s.expect(t, token, clusterStatus, "{}", 200)
	s.commit(&fsm.PutBinding{Binding: access.Binding{Subject: "account:late", Role: access.RoleMonitor}})
	s.expect(t, token, "GET /metrics", "", 200)
	s.replica.noQuorum.Store(true)
	s.expect(t, s.account("later", access.RoleMonitor), "GET /metrics", "", 503, "no_leader")
}

func TestUnknownTokensShareRateLimitedReadRounds(t *testing.T) {
	s := serveEnforced(t)
	s.expect(t, "", listDefinitions, "", 401)
	before, begun := s.replica.rounds.Load(), time.Now()
	var calling sync.WaitGroup
	for range 500 {
		calling.Go(func() {
			token, _ := randomToken()
			if _, err := s.server.node.Gate.Authenticate(t.Context(), token); !errors.Is(err, access.ErrUnknownToken) {
				t.Errorf("got %v, want an unknown token", err)
			}
		})
	}
	calling.Wait()
	if got, most := s.replica.rounds.Load()-before, int64(time.Since(begun)/gate.RoundInterval)+2; got == 0 || got > most {
		t.Errorf("500 unknown tokens cost %d read rounds, want 1 to %d", got, most)
	}
}

func TestRevocationHoldsAtALaggingNode(t *testing.T) {
	for name, revoke := range map[string]func(token string) fsm.Body{
		"revoked": func(token string) fsm.Body { return &fsm.RevokeTokens{ID: idOf(token)} },
		"unbound": func(string) fsm.Body {
			return &fsm.DeleteBinding{Binding: access.Binding{Subject: "account:ops", Role: access.RoleAdmin}}
		},
	} {
		want := map[string]int{"revoked": 401, "unbound": 403}[name]
		for _, call := range []string{"POST /api/workflow/hold", listDefinitions, "POST " + apiv1connect.ClusterServiceCreateTokenProcedure} {
			s := serveEnforced(t)
			token := s.account("ops", access.RoleAdmin)
			s.expect(t, token, clusterStatus, "{}", 200)
			s.replica.lag()
			s.commit(revoke(token))
			s.expect(t, token, call, "{}", want)
			if n := s.latest().Count(0, ""); n != 0 {
				t.Errorf("%s: %d executions were started after the revocation", name, n)
			}
		}
	}
}

func TestEnforcingHoldsAtALaggingNode(t *testing.T) {
	s := serveSecure(t, &fsm.RequireKey{})
	s.expect(t, "", listDefinitions, "", 200)
	s.replica.lag()
	s.commit(&fsm.SetAccessMode{Enforced: true})
	s.expect(t, "", "POST /api/workflow/hold", "{}", 401)
}

func TestIsolatedNodeStopsServingData(t *testing.T) {
	s := serveEnforced(t)
	viewer := s.account("viewer", access.RoleViewer)
	id, _ := s.run("hold")
	s.expect(t, viewer, listDefinitions, "", 200)
	s.replica.noQuorum.Store(true)
	reads := map[string]string{
		`{"read":{"consistency":"STALE"}}`:                                  apiv1connect.DefinitionServiceListProcedure,
		`{"read":{"atLeast":"` + wire.Position(s.latest()).String() + `"}}`: apiv1connect.DefinitionServiceListProcedure,
		`{"executionId":"` + id + `","timeoutMillis":1}`:                    apiv1connect.ExecutionServiceWaitProcedure,
	}
	for body, procedure := range reads {
		s.replica.age.Store(int64(gate.MaxStaleness - time.Second))
		s.expect(t, viewer, "POST "+procedure, body, 200)
		s.replica.age.Store(int64(gate.MaxStaleness + time.Second))
		s.expect(t, viewer, "POST "+procedure, body, 503, "no contact")
		s.expect(t, s.rootToken(), "POST "+procedure, body, 200)
	}
}

func TestCookieCountsOnlyOnRPCsFromTheConsole(t *testing.T) {
	s := serveEnforced(t)
	cookie := gate.SessionCookie + "=" + s.account("person", access.RoleAdmin)
	list := apiv1connect.DefinitionServiceListProcedure
	for name, c := range map[string]struct {
		method, path, site string
		want               int
	}{
		"the console":            {"POST", list, "same-origin", 200},
		"another site":           {"POST", list, "cross-site", 403},
		"another port":           {"POST", list, "same-site", 403},
		"a link to an RPC":       {"GET", list + "?encoding=json&message=%7B%7D", "cross-site", 401},
		"a read on the REST API": {"GET", "/api/metadata/workflow", "same-origin", 401},
		"a REST start":           {"POST", "/api/workflow/hold", "same-origin", 401},
	} {
		if got, answer := s.visit(t, c.method, c.path, "{}", "Cookie", cookie, "Sec-Fetch-Site", c.site, "Content-Type", "application/json"); got != c.want {
			t.Errorf("%s: got %d %s, want %d", name, got, answer, c.want)
		}
	}
	s.commit(&fsm.DeleteAccount{Name: "person"})
	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", list, strings.NewReader("{}"))
	r.Header.Set("Cookie", cookie)
	if s.server.Handler().ServeHTTP(w, r); w.Code != 401 || !strings.Contains(w.Header().Get("Set-Cookie"), "Max-Age=0") {
		t.Errorf("got %d with the headers %v, want 401 and a deleted cookie", w.Code, w.Header())
	}
}

func TestIssuedTokenWinsOverTheCredentialOfAProxy(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("viewer", access.RoleViewer)
	for _, header := range [][]string{
		{"Authorization", "bearer " + token},
		{"Authorization", "Bearer a.proxy.jwt", "X-Authorization", token},
		{"Authorization", "Basic dXNlcjpwdw==", "X-Authorization", "Bearer " + token},
	} {
		if got, answer := s.visit(t, "GET", "/api/metadata/workflow", "", header...); got != 200 {
			t.Errorf("%q: got %d %s, want 200", header[1], got, answer)
		}
	}
}

func TestClientCertificateIdentifiesACaller(t *testing.T) {
	s := serveEnforced(t)
	s.commit(&fsm.PutBinding{Binding: access.Binding{Subject: "cert:billing.test", Role: access.RoleViewer}})
	certificate := func(name string, life time.Duration) []*x509.Certificate {
		return []*x509.Certificate{{DNSNames: []string{name}, NotAfter: time.Now().Add(life)}}
	}
	for name, c := range map[string]struct {
		state tls.ConnectionState
		want  int
	}{
		"bound":      {tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{certificate("billing.test", time.Hour)}}, 200},
		"unbound":    {tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{certificate("other.test", time.Hour)}}, 403},
		"expired":    {tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{certificate("billing.test", -time.Second)}}, 401},
		"unverified": {tls.ConnectionState{PeerCertificates: certificate("billing.test", time.Hour)}, 401},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/api/metadata/workflow", nil)
		r.TLS = &c.state
		if s.server.Handler().ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%s: got %d %s, want %d", name, w.Code, w.Body, c.want)
		}
	}
}

func TestJWTIsVerifiedAgainWhenTheRulesChange(t *testing.T) {
	s := serveEnforced(t, func(_ *secureSite, d *Deps) {
		d.VerifyJWT = func(_ context.Context, p *access.Rules, token string) (*access.Caller, error) {
			provider, _ := p.Provider("sso")
			switch {
			case token == "issuer.is.down":
				return nil, &fsm.Rejection{Code: wire.CodeUnavailable, Message: "the issuer is unreachable"}
			case token != "a.valid.jwt" || len(provider.Audiences) != 2:
				return nil, errors.New("wrong audience")
			}
			return &access.Caller{Subject: "user:sso/job"}, nil
		}
	})
	provider := access.Provider{Name: "sso", Issuer: "https://issuer.test", Audiences: []string{"one", "two"}}
	s.commit(&fsm.PutProvider{Provider: provider}, &fsm.PutBinding{Binding: access.Binding{Subject: "user:sso/job", Role: access.RoleViewer}})
	s.expect(t, "a.forged.jwt", listDefinitions, "", 401, "wrong audience")
	s.expect(t, "issuer.is.down", listDefinitions, "", 503)
	id, _ := s.run("hold")
	watch, err := s.as("a.valid.jwt").executions.Watch(t.Context(), &apiv1.WatchExecutionRequest{ExecutionId: id})
	if err != nil || !watch.Receive() {
		t.Fatalf("watch: %v, %v", err, watch.Err())
	}
	provider.Audiences = provider.Audiences[:1]
	s.commit(&fsm.PutProvider{Provider: provider})
	watch.Receive()
	wantCode(t, watch.Err(), connect.CodeUnauthenticated, "wrong audience")
}

// admission returns a function that admits a start and stamps it, as the path of a call does.
func admission(t testing.TB) (admit, recheck func()) {
	s := serveEnforced(t)
	r := httptest.NewRequest("POST", apiv1connect.ExecutionServiceStartProcedure, nil)
	r.Header.Set("Authorization", "Bearer "+s.account("shop", access.RoleStarter, "gr*"))
	r.TLS = &tls.ConnectionState{}
	req, c := &gate.Request{}, &fsm.Command{Body: &fsm.StartExecution{Name: "greet"}}
	admit = func() {
		*req = gate.NewRequest(nil, r)
		s.server.router.resolve(req, r)
		if err := errors.Join(s.server.node.Gate.Admit(req, r), s.server.node.Gate.Stamp(req, req, c)); err != nil {
			t.Fatal(err)
		}
	}
	admit()
	conn := checkedConn{gate: s.server.node.Gate, req: req}
	return admit, func() {
		if err := conn.recheck(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCheckOfACallDoesNotAllocate(t *testing.T) {
	admit, recheck := admission(t)
	if got := testing.AllocsPerRun(1000, func() { admit(); recheck() }); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}

func BenchmarkGate(b *testing.B) {
	admit, recheck := admission(b)
	for name, f := range map[string]func(){"call": admit, "stream message": recheck} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f()
			}
		})
	}
}

// FuzzCredentialHeaders checks that no headers are admitted without the secret of a token.
func FuzzCredentialHeaders(f *testing.F) {
	s := serveEnforced(f)
	token := s.account("admin", access.RoleAdmin)
	id, secret, _ := access.SplitToken(token)
	f.Add("Bearer pawl_"+id+"_", "pawl_root_1_", gate.SessionCookie+"=pawl_")
	f.Add("bearer ", "..", gate.SessionCookie+`="a.b.c"; x`)
	f.Add("Bearer pawl_root_99999999999999999999_00", "Bearer pawl_"+id+"_"+strings.Repeat("0", 64), "=")
	f.Fuzz(func(t *testing.T, authorization, bare, cookie string) {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", apiv1connect.ClusterServiceStatusProcedure, strings.NewReader("{}"))
		r.Header = http.Header{"Authorization": {authorization}, "X-Authorization": {bare}, "Cookie": {cookie}, "Content-Type": {"application/json"}}
		if s.server.Handler().ServeHTTP(w, r); w.Code != 401 && !strings.Contains(authorization+bare+cookie, secret) {
			t.Errorf("got %d, want 401", w.Code)
		}
	})
}
