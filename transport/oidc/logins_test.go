package oidc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/oauth2"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
)

// cluster is two nodes that serve the login routes. They share only the cluster key and the access tables.
type cluster struct {
	clock
	t     *testing.T
	ring  *keyring.Ring
	nodes [2]*httptest.Server

	mu       sync.Mutex
	contents access.Contents
}

func newCluster(t *testing.T, p access.Provider) *cluster {
	c := &cluster{t: t, ring: keyring.Generate(), contents: access.Contents{
		Settings: access.Settings{Enforced: true}, Providers: []access.Provider{p},
		Bindings: []access.Binding{{Subject: access.GroupSubject(p.Name, "payments"), Role: access.RoleViewer}},
	}}
	for n := range c.nodes {
		l := &Logins{
			Issuers: NewIssuers(c.now, slog.New(slog.DiscardHandler)), Keys: keyring.NewSource(c.ring), MaxGroups: 64,
			Rules:   func(context.Context) (*access.Rules, error) { return c.rules(), nil },
			Decrypt: func(name, encrypted string) (string, error) { return strings.TrimPrefix(encrypted, name+":"), nil },
			Authenticate: func(_ context.Context, token string) error {
				credential, _ := access.ParseToken(token)
				_, err := c.rules().Authenticate(credential, c.now().UnixMilli())
				return err
			},
			Issue: func(_ *http.Request, token access.Token) error {
				c.change(func(x *access.Contents) { x.Tokens = append(x.Tokens, token) })
				return nil
			},
		}
		mux := http.NewServeMux()
		mux.HandleFunc("GET /auth/login/{provider}", l.Start)
		mux.HandleFunc("GET "+CallbackPath, l.Callback)
		mux.HandleFunc("POST /auth/exchange", l.Exchange)
		mux.HandleFunc("POST /auth/session", l.Session)
		c.nodes[n] = httptest.NewTLSServer(mux)
		t.Cleanup(c.nodes[n].Close)
	}
	return c
}

func (c *cluster) change(edit func(*access.Contents)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contents.Providers = slices.Clone(c.contents.Providers)
	edit(&c.contents)
}

func (c *cluster) rules() *access.Rules {
	c.mu.Lock()
	defer c.mu.Unlock()
	return access.NewRules(c.contents)
}

// browser follows redirects up to the first URL of a node with one of the paths. The provider does not use https.
func (c *cluster) browser(stopAt ...string) *http.Client {
	jar, _ := cookiejar.New(nil)
	return &http.Client{Jar: jar, Transport: c.nodes[0].Client().Transport, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
		if r.URL.Scheme == "https" && slices.Contains(stopAt, r.URL.Path) || r.URL.Hostname() != "127.0.0.1" {
			return http.ErrUseLastResponse
		}
		return nil
	}}
}

// pendingLogin is a browser that the provider is about to send to the callback.
type pendingLogin struct {
	c        *cluster
	callback *url.URL
	cookie   string
}

func (c *cluster) signIn(user, query string) *pendingLogin {
	c.t.Helper()
	browser := c.browser(CallbackPath)
	res := servertest.SignIn(c.t, browser, c.nodes[0].URL+"/auth/login/sso?"+query, user)
	res.Body.Close()
	callback, err := res.Location()
	if err != nil {
		c.t.Fatalf("the provider responded with status %d: %v", res.StatusCode, err)
	}
	return &pendingLogin{c: c, callback: callback, cookie: browser.Jar.Cookies(callback)[0].Value}
}

// finish sends the callback to the second node, and returns the next location and the session cookie.
func (p *pendingLogin) finish() (*url.URL, *http.Cookie) {
	p.c.t.Helper()
	request, _ := http.NewRequest(http.MethodGet, p.c.nodes[1].URL+p.callback.RequestURI(), nil)
	request.AddCookie(&http.Cookie{Name: loginCookie, Value: p.cookie})
	res, err := p.c.nodes[1].Client().Transport.RoundTrip(request)
	if err != nil {
		p.c.t.Fatal(err)
	}
	res.Body.Close()
	next, _ := url.Parse(res.Header.Get("Location"))
	return next, sessionCookie(res)
}

func sessionCookie(res *http.Response) *http.Cookie {
	for _, cookie := range res.Cookies() {
		if cookie.Name == SessionCookie {
			return cookie
		}
	}
	return nil
}

func (p *pendingLogin) setParameter(name, value string) {
	query := p.callback.Query()
	query.Set(name, value)
	p.callback.RawQuery = query.Encode()
}

func (p *pendingLogin) editState(edit func(*loginState)) {
	s, err := decryptState(p.c.ring, cookiePurpose, p.cookie, p.c.now())
	if err != nil {
		p.c.t.Fatal(err)
	}
	edit(s)
	p.cookie = s.encrypt(p.c.ring, cookiePurpose)
}

func (p *pendingLogin) wantRefusal(want string) {
	p.c.t.Helper()
	before := len(p.c.rules().Tokens)
	next, cookie := p.finish()
	if next.Path != "/login" || !strings.Contains(next.Query().Get("error"), want) || cookie != nil || len(p.c.rules().Tokens) != before {
		p.c.t.Errorf("got the location %s and the cookie %v, want the error %q and no token", next, cookie, want)
	}
}

func (p *pendingLogin) wantCaller() *access.Caller {
	p.c.t.Helper()
	next, cookie := p.finish()
	if cookie == nil {
		p.c.t.Fatalf("got the location %s, want a session cookie", next)
	}
	return p.c.caller(cookie.Value)
}

func (c *cluster) caller(token string) *access.Caller {
	c.t.Helper()
	credential, _ := access.ParseToken(token)
	caller, err := c.rules().Authenticate(credential, 0)
	if err != nil {
		c.t.Fatal(err)
	}
	return caller
}

func (c *cluster) post(node int, path, mediaType, body string) (*http.Response, string) {
	c.t.Helper()
	res, err := c.nodes[node].Client().Post(c.nodes[node].URL+path, mediaType, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return res, string(text)
}

func realProvider(issuer string) access.Provider {
	return access.Provider{
		Name: "sso", Issuer: issuer, ClientID: servertest.OIDCClient, ClientSecret: "provider/sso:" + servertest.OIDCClientSecret,
		Scopes: []string{"openid", "profile", "email"}, Algorithms: []string{"RS256"}, GroupsClaim: "groups",
	}
}

func TestBrowserLoginFinishesOnAnotherNode(t *testing.T) {
	c := newCluster(t, realProvider(servertest.OIDC(t)))
	next, cookie := c.signIn("alice", "return="+url.QueryEscape("/executions?q=a&b")).finish()
	if next.String() != "/executions?q=a&b" || cookie == nil {
		t.Fatalf("got the location %s and the cookie %v, want the return path and a cookie", next, cookie)
	}
	if !cookie.HttpOnly || !cookie.Secure || cookie.SameSite != http.SameSiteLaxMode || cookie.Path != "/" || cookie.Domain != "" || cookie.MaxAge != 12*3600 {
		t.Errorf("got the cookie %+v, want HttpOnly, Secure, SameSite=Lax and 12 hours", cookie)
	}
	got := c.caller(cookie.Value)
	want := &access.Caller{Subject: "user:sso/alice", Groups: []access.Subject{"group:sso/admins", "group:sso/payments"}, Name: "alice@example.org", Token: got.Token}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("the caller differs (-got +want):\n%s", diff)
	}
	c.change(func(x *access.Contents) {
		x.Providers[0].ClientID, x.Providers[0].ClientSecret = servertest.OIDCPublicClient, ""
	})
	if got := c.signIn("bob", "").wantCaller(); got.Subject != "user:sso/bob" {
		t.Errorf("got %s with a public client, want bob", got.Subject)
	}
}

func TestLoginStoresTheGroupsThatMatter(t *testing.T) {
	c := newCluster(t, realProvider(servertest.OIDC(t)))
	for _, user := range []string{"dave", "erin"} { // 601 groups, and groups in the userinfo response only
		if got := c.signIn(user, "").wantCaller().Groups; !slices.Equal(got, []access.Subject{"group:sso/payments"}) {
			t.Errorf("%s has the groups %v, want payments", user, got)
		}
	}
	c.signIn("carol", "").wantRefusal("user:sso/carol has no role")
	c.change(func(x *access.Contents) {
		x.Bindings = append(x.Bindings, access.Binding{Subject: "user:sso/carol", Role: access.RoleViewer})
		for i := range 64 {
			x.Bindings = append(x.Bindings, access.Binding{Subject: access.GroupSubject("sso", fmt.Sprintf("department-%03d", i)), Role: access.RoleViewer})
		}
	})
	c.signIn("carol", "").wantCaller()
	c.signIn("dave", "").wantRefusal("is in 65 groups that have roles")
}

func TestTamperedLoginIsRefused(t *testing.T) {
	provider := realProvider(servertest.OIDC(t))
	for _, x := range []struct {
		name, want string
		tamper     func(*pendingLogin)
	}{
		{"wrong state", "has expired", func(p *pendingLogin) { p.setParameter("state", "other") }},
		{"no cookie", "has expired", func(p *pendingLogin) { p.cookie = "" }},
		{"cookie of another login", "has expired", func(p *pendingLogin) { p.cookie = p.c.signIn("bob", "").cookie }},
		{"late", "has expired", func(p *pendingLogin) { p.c.advance(LoginTimeout) }},
		{"wrong nonce", "nonce does not match", func(p *pendingLogin) { p.editState(func(s *loginState) { s.Nonce = "other" }) }},
		{"wrong verifier", "refused the code", func(p *pendingLogin) { p.editState(func(s *loginState) { s.Verifier = oauth2.GenerateVerifier() }) }},
		{"code of another login", "refused the code", func(p *pendingLogin) { p.setParameter("code", p.c.signIn("bob", "").callback.Query().Get("code")) }},
		{"replayed code", "already used", func(p *pendingLogin) { p.wantCaller() }},
		{"another issuer", "another issuer", func(p *pendingLogin) { p.setParameter("iss", provider.Issuer+"/other") }},
		{"denied", `"access_denied"`, func(p *pendingLogin) { p.setParameter("code", ""); p.setParameter("error", "access_denied") }},
		{"deleted provider", "no identity provider", func(p *pendingLogin) { p.c.change(func(x *access.Contents) { x.Providers = nil }) }},
		{"changed provider", "was changed", func(p *pendingLogin) { p.c.change(func(x *access.Contents) { x.Providers[0].Issuer += "/other" }) }},
		{"wrong secret", "check client_id and client_secret", func(p *pendingLogin) { p.c.change(func(x *access.Contents) { x.Providers[0].ClientSecret = "wrong" }) }},
	} {
		t.Run(x.name, func(t *testing.T) {
			p := newCluster(t, provider).signIn("alice", "")
			x.tamper(p)
			p.wantRefusal(x.want)
		})
	}
}

// A real provider does not issue such tokens, so the test signs them.
func TestForgedIDTokenIsRefused(t *testing.T) {
	s := newKeyServer(t)
	for want, changes := range map[string]claims{
		"different provider":      {"iss": s.url + "/other"},
		"expected audience":       {"aud": "pawl"},
		"another client":          {"aud": []string{"console", "other"}, "azp": "other"},
		"has expired":             {"exp": 1},
		"belongs to another user": {"groups": nil},
	} {
		c := claims{"aud": "console", "nonce": "n", "groups": "payments"}
		for name, value := range changes {
			c[name] = value
		}
		s.responses.Store("/token", `{"access_token":"a","id_token":"`+s.sign(s.key, c)+`"}`)
		s.responses.Store("/userinfo", `{"sub":"other","groups":["admins"]}`)
		_, err := s.issuers.of(s.rules)[0].redeem(t.Context(), &loginState{Nonce: "n"}, "")
		wantError(t, "ID token", err, want)
	}
}

func TestCodeOfTheCLIWorksOnceWithItsVerifier(t *testing.T) {
	c, verifier := newCluster(t, realProvider(servertest.OIDC(t))), oauth2.GenerateVerifier()
	start := func() (code, cookie string) {
		p := c.signIn("bob", "port=4711&challenge="+oauth2.S256ChallengeFromVerifier(verifier))
		next, session := p.finish()
		if next.Host != "127.0.0.1:4711" || session != nil {
			t.Fatalf("got the location %s and the cookie %v, want the CLI's port and no cookie", next, session)
		}
		return next.Query().Get("code"), p.cookie
	}
	exchange := func(node int, code, verifier, want string) string {
		t.Helper()
		res, body := c.post(node, "/auth/exchange", "application/json", fmt.Sprintf(`{"code":%q,"verifier":%q}`, code, verifier))
		if !strings.Contains(body, want) || (res.StatusCode == http.StatusOK) != (want == "pawl_") {
			t.Errorf("got status %d and %s, want %q", res.StatusCode, body, want)
		}
		return body
	}
	code, cookie := start()
	exchange(0, code, oauth2.GenerateVerifier(), "verifier does not match")
	exchange(0, cookie, verifier, "the code is invalid")
	var response struct{ Token string }
	_ = json.Unmarshal([]byte(exchange(0, code, verifier, "pawl_")), &response)
	if got := c.caller(response.Token).Subject; got != "user:sso/bob" {
		t.Errorf("got %s, want bob", got)
	}
	exchange(0, code, verifier, "already used")
	exchange(1, code, verifier, "already used")
	code, _ = start()
	c.advance(codeTimeout)
	exchange(0, code, verifier, "has expired")
	if got := len(c.rules().Tokens); got != 1 {
		t.Errorf("got %d tokens, want 1", got)
	}
}

func TestLoginBehindAProxyUsesTheRedirectURL(t *testing.T) {
	c := newCluster(t, realProvider(servertest.OIDC(t)))
	node, _ := url.Parse(c.nodes[1].URL)
	proxy := httptest.NewTLSServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(node) }, Transport: c.nodes[1].Client().Transport, // replaces the Host header
	})
	defer proxy.Close()
	c.change(func(x *access.Contents) { x.Providers[0].RedirectURL = proxy.URL + CallbackPath })
	for _, start := range []string{proxy.URL, c.nodes[0].URL} {
		res := servertest.SignIn(t, c.browser("/queues", "/login"), start+"/auth/login/sso?return=/queues", "bob")
		res.Body.Close()
		if next, _ := res.Location(); next.String() != proxy.URL+"/queues" || sessionCookie(res) == nil {
			t.Errorf("from %s: got the location %s, want %s/queues with a cookie", start, next, proxy.URL)
		}
	}
}

func TestCallbackURLRequiresHTTPSBeyondLoopback(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "http://pawl.example.org/auth/login/sso", nil)
	_, err := callbackURL(r, &access.Provider{})
	wantError(t, "plain HTTP", err, "set redirect_url")
	r.Header.Set("X-Forwarded-Proto", "https")
	if got, err := callbackURL(r, &access.Provider{}); err != nil || got.String() != "https://pawl.example.org/auth/callback" {
		t.Errorf("got %v, %v; want the https URL", got, err)
	}
}

var foreignReturns = []string{"https://example.org/", "//example.org", `/\example.org`, `/./\example.org`, "/\t/example.org", "javascript:alert(1)", "example.org", " //example.org"}

func TestReturnAddressMustBeALocalPath(t *testing.T) {
	c := newCluster(t, access.Provider{Name: "sso"})
	for _, address := range foreignReturns {
		res, err := c.browser("/login").Get(c.nodes[0].URL + "/auth/login/sso?return=" + url.QueryEscape(address))
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if got := res.Header.Get("Location"); !strings.HasPrefix(got, "/login?error=return%3A+must+be+a+path") || len(res.Cookies()) != 0 {
			t.Errorf("%q: got the location %s, want the login page with an error", address, got)
		}
	}
}

func TestPastedTokenBecomesASessionCookie(t *testing.T) {
	c := newCluster(t, access.Provider{})
	token, credential := access.NewToken([access.TokenRandomBytes]byte{1})
	expired, expiredCredential := access.NewToken([access.TokenRandomBytes]byte{2})
	unknown, _ := access.NewToken([access.TokenRandomBytes]byte{3})
	c.change(func(x *access.Contents) {
		x.Tokens = []access.Token{{Credential: credential, Subject: "account:a"}, {Credential: expiredCredential, Subject: "account:a", Expires: 1}}
	})
	for _, x := range []struct {
		mediaType, token string
		status           int
	}{
		{"application/json", " " + token + " ", http.StatusNoContent},
		{"text/plain", token, http.StatusBadRequest}, // a form on another site can send this type
		{"application/json", `"`, http.StatusBadRequest},
		{"application/json", expired, http.StatusUnauthorized},
		{"application/json", unknown, http.StatusUnauthorized},
		{"application/json", "pawl_; Domain=example.org", http.StatusUnauthorized},
	} {
		res, body := c.post(0, "/auth/session", x.mediaType, `{"token":"`+x.token+`"}`)
		cookie := sessionCookie(res)
		if res.StatusCode != x.status || (cookie != nil && cookie.Value == token) != (x.status == http.StatusNoContent) {
			t.Errorf("%+v: got status %d, the cookie %v and %s", x, res.StatusCode, cookie, body)
		}
	}
}

func FuzzLoginParameters(f *testing.F) {
	ring, base := keyring.Generate(), &url.URL{Scheme: "https", Host: "pawl.test", Path: CallbackPath}
	f.Add("port=1&challenge=" + strings.Repeat("A", 43))
	f.Add("return=/a/..//b?c=\\d")
	for _, address := range foreignReturns {
		f.Add("return=" + url.QueryEscape(address))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := decryptState(ring, cookiePurpose, text, new(clock).now()); err == nil {
			t.Fatalf("got %+v for a cookie that was not encrypted with the key", s)
		}
		query, _ := url.ParseQuery(text)
		to, err := parseDestination(query)
		if err != nil || to.Port != 0 {
			return
		}
		w := httptest.NewRecorder()
		redirect(w, httptest.NewRequest(http.MethodGet, base.String(), nil), to.Return)
		if next, err := base.Parse(strings.ReplaceAll(w.Header().Get("Location"), `\`, "/")); err == nil && next.Host != base.Host {
			t.Fatalf("%q redirects to %s", to.Return, next)
		}
	})
}
