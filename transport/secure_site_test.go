package transport

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// replica is a node's copy of a machine. It can lag, and it can lose the quorum.
type replica struct {
	*machine
	published atomic.Pointer[publishedRules]
	rounds    atomic.Int64 // the linearizable reads
	noQuorum  atomic.Bool
	age       atomic.Int64 // the time.Duration since the last contact with a leader
	// beforePropose runs before each proposal, if it is set.
	beforePropose atomic.Pointer[func()]

	applying sync.Mutex
	lagging  bool // it applies entries only when a call waits for them
	view     fsm.View
	changed  chan struct{}
}

// apply catches up with the machine, and publishes the rules before the View, as cluster.Replica does.
func (r *replica) apply(force bool) fsm.View {
	r.applying.Lock()
	defer r.applying.Unlock()
	if r.lagging && !force {
		return r.view
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	latest, changed := r.views[len(r.views)-1], r.changed == nil
	for _, b := range r.journal[r.view.Index():] {
		changed = changed || b.Applied.AccessChanged
	}
	if changed {
		old := r.changed
		r.changed = make(chan struct{})
		r.published.Store(&publishedRules{latest.AccessRules(), latest.Version(), r.changed})
		if old != nil {
			close(old)
		}
	}
	r.view = latest
	return latest
}

func (r *replica) lag() {
	r.applying.Lock()
	defer r.applying.Unlock()
	r.lagging = true
}

func (r *replica) access() (*access.Rules, fsm.Version, <-chan struct{}) {
	s := r.published.Load()
	return s.rules, s.version, s.changed
}

func (r *replica) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	if r.noQuorum.Load() {
		return fsm.Outcome{}, fsm.ErrNoLeader
	}
	if hook := r.beforePropose.Load(); hook != nil {
		(*hook)()
	}
	defer r.apply(true)
	return r.machine.Propose(ctx, c)
}

func (r *replica) ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error)) {
	done(r.Propose(context.Background(), c))
}

func (r *replica) Linearizable(context.Context) (fsm.View, error) {
	if r.rounds.Add(1); r.noQuorum.Load() {
		return fsm.View{}, fsm.ErrNoLeader
	}
	return r.apply(true), nil
}

func (r *replica) AtLeast(ctx context.Context, p fsm.Position) (fsm.View, error) {
	if v := r.apply(false); v.Index() >= p.Index {
		return v, nil
	}
	_, err := r.machine.AtLeast(ctx, p)
	return r.apply(true), err
}

func (r *replica) Stale() (fsm.View, time.Duration) {
	return r.apply(false), time.Duration(r.age.Load())
}

// secureSite is a node with a cluster key, on a machine with the definitions greet and hold.
type secureSite struct {
	*site
	t       testing.TB
	replica *replica
	ring    *keyring.Ring
	skipped atomic.Int64 // milliseconds of cluster time since the last entry
	logged  lockedBuffer
}

type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// serveEnforced starts a node of a cluster in the enforced mode.
func serveEnforced(t testing.TB, configure ...func(*secureSite, *Deps)) *secureSite {
	return serveSecure(t, &fsm.RequireKey{Enforce: true}, configure...)
}

// serveSecure starts a node with a key. requireKey is nil for a cluster that has not committed it yet.
func serveSecure(t testing.TB, requireKey *fsm.RequireKey, configure ...func(*secureSite, *Deps)) *secureSite {
	t.Helper()
	m := newMachine()
	s := &secureSite{site: &site{machine: m}, t: t, replica: &replica{machine: m}, ring: keyring.Generate()}
	s.commit(&fsm.PutTaskType{Source: []byte(mailType)}, &fsm.PutDefinition{Source: []byte(mailDefinition)}, &fsm.PutDefinition{Source: []byte(waitDefinition)})
	if requireKey != nil {
		s.commit(requireKey)
	}
	d := Deps{
		Proposer: s.replica, Views: s.replica, Parking: m, Cluster: m, Scripts: m, Secrets: m.keys, Schemas: engine{}, Events: m.open,
		Log: slog.New(slog.NewTextHandler(&s.logged, nil)), ClusterKeys: keyring.NewSource(s.ring), Access: s.replica.access,
		KeyRequired: func() bool { return true }, Now: s.clusterTime,
		Backup: func(w io.Writer, _ fsm.View) error { _, err := io.WriteString(w, "backup"); return err },
	}
	for _, f := range configure {
		f(s, &d)
	}
	s.server = New(d)
	s.listen()
	return s
}

func (s *secureSite) listen() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = s.server.Run(ctx) })
	web := httptest.NewUnstartedServer(s.server.Handler())
	web.Config = newHTTP(ctx, s.server.Handler(), slog.New(slog.DiscardHandler))
	web.Start()
	h1, h2 := &http.Transport{}, &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	s.url, s.h1, s.h2 = web.URL, &http.Client{Transport: h1}, &http.Client{Transport: h2}
	s.t.Cleanup(func() {
		cancel()
		h1.CloseIdleConnections()
		h2.CloseIdleConnections()
		_ = web.Config.Close()
		running.Wait()
	})
}

func (s *secureSite) clusterTime() fsm.Millis {
	v, _ := s.machine.Stale()
	return v.Time() + fsm.Millis(s.skipped.Load())
}

// commit applies commands of the cluster itself, as if another node had proposed them.
func (s *secureSite) commit(bodies ...fsm.Body) (last fsm.Result) {
	s.t.Helper()
	for _, b := range bodies {
		out, err := wire.RejectionAsError(s.machine.Propose(context.Background(), &fsm.Command{Body: b}))
		if err != nil {
			s.t.Errorf("%T: %v", b, err)
		}
		last = out.Result
	}
	s.replica.apply(false)
	return last
}

const testTokenLifetime = time.Hour

// account creates an account, and returns its token. The role may be empty.
func (s *secureSite) account(name, role string, patterns ...string) string {
	s.t.Helper()
	s.commit(&fsm.PutAccount{Account: access.Account{Name: name}, Roles: strings.Fields(role), Patterns: patterns})
	token, credential := randomToken()
	s.commit(&fsm.IssueToken{Token: access.Token{Credential: credential, Subject: access.AccountSubject(name)}, LifetimeMillis: 3_600_000})
	return token
}

func randomToken() (string, access.Credential) {
	var random [access.TokenRandomBytes]byte
	_, _ = rand.Read(random[:])
	return access.NewToken(random)
}

func idOf(token string) access.TokenID {
	c, _ := access.ParseToken(token)
	return c.ID
}

func (s *secureSite) revoke(token string) { s.commit(&fsm.RevokeTokens{ID: idOf(token)}) }

func (s *secureSite) rootToken() string { return s.ring.RootToken(time.Now()) }

// run starts an execution of a definition, and returns its id and the id of its first task.
func (s *secureSite) run(name string) (execution, task string) {
	id := s.commit(&fsm.StartExecution{Name: name, Input: []byte(`{"to":"ann"}`)}).Exec
	return id.String(), fsm.TaskID{Exec: id, Serial: 1}.String()
}

func (s *secureSite) latest() fsm.View {
	v, _ := s.machine.Stale()
	return v
}

type withToken struct {
	token string
	next  http.RoundTripper
}

func (w withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); w.token != "" {
		r.Header.Set("Authorization", "Bearer "+w.token)
	}
	return w.next.RoundTrip(r)
}

// as returns RPC clients that send a token, or no credential if it is empty.
func (s *secureSite) as(token string) *clients {
	return s.clients(&http.Client{Transport: withToken{token, s.h2.Transport}})
}

// expect sends a request as Conductor's SDKs do, and checks the status and some parts of the response.
func (s *secureSite) expect(t *testing.T, token, call, body string, status int, parts ...string) string {
	t.Helper()
	method, path, _ := strings.Cut(call, " ")
	got, answer := s.visit(t, method, path, body, "X-Authorization", token, "Content-Type", "application/json")
	if got != status || !containsAll(answer, parts) {
		t.Errorf("%s: got %d %s, want %d with %q", call, got, answer, status, parts)
	}
	return answer
}

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

// wantCode checks the code of an RPC's error, and some parts of its message.
func wantCode(t *testing.T, err error, code connect.Code, parts ...string) {
	t.Helper()
	got, ok := errors.AsType[*connect.Error](err)
	if !ok || got.Code() != code || !containsAll(got.Message(), parts) {
		t.Errorf("got %v, want %v with %q", err, code, parts)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func (s *secureSite) auditRecords(chain access.Chain) (list []access.Record) {
	for r := range s.latest().AuditRecords(chain, 0, false) {
		list = append(list, r)
	}
	return list
}

// publishedRules holds the results of Deps.Access.
type publishedRules struct {
	rules   *access.Rules
	version fsm.Version
	changed <-chan struct{}
}
