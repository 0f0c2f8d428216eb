package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/security"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// newLoginDesk returns a desk whose only settings come from its context file.
func newLoginDesk(t *testing.T, vars map[string]string) *desk {
	t.Chdir(t.TempDir())
	t.Setenv("PAWL_CONTEXT_FILE", filepath.Join(t.TempDir(), "contexts.yaml"))
	return &desk{reader{t: t, vars: vars}}
}

// ssoDesk is a secure cluster with a real identity provider. The context "root" is logged in as the administrator.
type ssoDesk struct {
	*desk
	issuer string
}

func newSSODesk(t *testing.T, nodes int) *ssoDesk {
	c, issuer := sdktest.StartSecure(t, nodes), servertest.OIDC(t)
	d := &ssoDesk{newLoginDesk(t, map[string]string{"url": c.URL(0), "keys": c.KeyDirectory(), "ca": c.CAFile()}), issuer}
	d.cluster = c
	d.want(0, "login $url --keys $keys --context root")
	d.putProvider(0, "client_id: pawl\nclient_secret: "+servertest.OIDCClientSecret+"\naudiences: [pawl-api]")
	d.want(0, "grant viewer group:sso/payments")
	return d
}

func (d *ssoDesk) putProvider(code int, fields string, texts ...string) ran {
	d.t.Helper()
	return d.want(code, "provider put --context root "+write(d.t, "sso.yaml", "name: sso\nissuer: "+d.issuer+"\n"+fields), texts...)
}

// browser follows redirects up to the first page of the console. It sends each callback to the last node.
func (d *ssoDesk) browser(lastNode int) *http.Client {
	jar, _ := cookiejar.New(nil)
	node := d.cluster.HTTPClient("").Transport
	return &http.Client{
		Jar: jar,
		Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Scheme == "http" {
				return http.DefaultTransport.RoundTrip(r)
			}
			if r = r.Clone(r.Context()); r.URL.Path == "/auth/callback" {
				r.URL.Host = d.cluster.Address(lastNode)
			}
			return node.RoundTrip(r)
		}),
		CheckRedirect: func(r *http.Request, _ []*http.Request) error {
			if r.URL.Scheme == "https" && !strings.HasPrefix(r.URL.Path, "/auth/") {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// loginAs runs "pawl login", and signs in with the URL that it prints. It also returns the browser's last page.
func (d *ssoDesk) loginAs(user, line string) (r ran, page string) {
	d.t.Helper()
	var out bytes.Buffer
	stderr, pipe := io.Pipe()
	cmd, args := newRoot(), d.words(line)
	cmd.SetOut(&cli.Screen{To: &out})
	cmd.SetErr(&cli.Screen{To: pipe})
	cmd.SetArgs(args)
	go func() {
		if err := cmd.ExecuteContext(d.t.Context()); err != nil {
			r.code = fail(cmd, err, args)
		}
		pipe.Close()
	}()
	errs := ""
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		errs += lines.Text() + "\n"
		if loginURL := strings.TrimSpace(lines.Text()); strings.HasPrefix(loginURL, "https://") {
			u, _ := url.Parse(loginURL)
			stray, err := http.Get("http://127.0.0.1:" + u.Query().Get("port") + "/callback?error=stray&state=other")
			if err != nil {
				d.t.Fatal(err)
			}
			stray.Body.Close()
			res := servertest.SignIn(d.t, d.browser(0), loginURL, user)
			body, _ := io.ReadAll(res.Body)
			res.Body.Close()
			page = string(body)
		}
	}
	r.out, r.errs = out.String(), errs
	return r, page
}

func savedToken(t *testing.T, name string) string {
	t.Helper()
	f, err := cli.ReadContexts()
	if err != nil || f.Contexts[name].Token == "" {
		t.Fatalf("context %s has no token: %v", name, err)
	}
	return f.Contexts[name].Token
}

func TestConsoleLoginMapsGroupsToRolesOnEveryNode(t *testing.T) {
	d := newSSODesk(t, 3)
	ctx, signIn := t.Context(), func(user string) (*http.Client, string) {
		browser := d.browser(1)
		res := servertest.SignIn(t, browser, d.cluster.URL(0)+"/auth/login/sso?return=/queues", user)
		res.Body.Close()
		return browser, res.Header.Get("Location")
	}
	whoAmI := func(browser *http.Client) (*apiv1.WhoAmIResponse, error) {
		return apistub.NewAccessServiceClient(browser, d.cluster.URL(2)).WhoAmI(ctx, &apiv1.WhoAmIRequest{})
	}
	dave, next := signIn("dave") // he is in more groups than a token can store
	who, err := whoAmI(dave)
	if err != nil || next != "/queues" || who.Subject != "user:sso/dave" || fmt.Sprint(who.Roles) != "[viewer]" || time.Until(who.Expires.AsTime()).Round(time.Hour) != 12*time.Hour {
		t.Fatalf("got %v, %v at %s; want dave as a viewer for 12 hours", who, err, next)
	}
	_, err = apistub.NewSettingServiceClient(dave, d.cluster.URL(2)).PutVariable(ctx, &apiv1.PutVariableRequest{Name: "A", Value: "b"})
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("got %v for a change by a viewer, want permission_denied", err)
	}
	if _, next := signIn("carol"); !strings.Contains(next, "has+no+role") {
		t.Errorf("got the location %s for a user without a role, want an error", next)
	}
	d.want(0, "audit list -o json", "user:sso/dave")

	if _, err := apistub.NewAccessServiceClient(dave, d.cluster.URL(1)).Logout(ctx, &apiv1.LogoutRequest{}); err != nil {
		t.Fatal(err)
	}
	if r := d.want(0, "token list"); strings.Contains(r.out, "dave") {
		t.Errorf("got %s after the logout, want no token of dave", r.out)
	}
	bob, _ := signIn("bob")
	if _, err := whoAmI(bob); err != nil {
		t.Fatal(err)
	}
	d.want(0, "provider delete sso --dry-run", "1 binding")
	d.want(0, "provider delete sso")
	if _, err := whoAmI(bob); connect.CodeOf(err) != connect.CodeUnauthenticated {
		t.Errorf("got %v after the deletion of the provider, want unauthenticated", err)
	}
}

func TestPastedTokenIsRefusedFromAnotherSite(t *testing.T) {
	c := sdktest.StartSecure(t, 1)
	d := &ssoDesk{desk: newLoginDesk(t, map[string]string{"url": c.URL(0), "keys": c.KeyDirectory()})}
	d.cluster = c
	d.want(0, "login $url --keys $keys --context root")
	valid, browser := savedToken(t, "root"), d.browser(0)
	for _, x := range []struct {
		token, site string
		status      int
	}{{valid, "cross-site", 403}, {valid, "same-site", 403}, {"pawl_0000000000000001_" + strings.Repeat("0", 64), "same-origin", 401}, {valid, "same-origin", 204}} {
		req, _ := http.NewRequest(http.MethodPost, c.URL(0)+"/auth/session", strings.NewReader(`{"token":"`+x.token+`"}`))
		req.Header = http.Header{"Content-Type": {"application/json"}, "Sec-Fetch-Site": {x.site}}
		res, err := browser.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		_, err = apistub.NewAccessServiceClient(browser, c.URL(0)).WhoAmI(t.Context(), &apiv1.WhoAmIRequest{})
		if res.StatusCode != x.status || (err == nil) != (x.status == 204) {
			t.Errorf("%s: got status %d and then %v, want status %d", x.site, res.StatusCode, err, x.status)
		}
	}
}

func TestLoginInTheBrowserSavesAContext(t *testing.T) {
	d := newSSODesk(t, 1)
	r, page := d.loginAs("bob", "login $url --ca-file $ca --no-browser --context work")
	if r.code != 0 || !strings.Contains(r.out, "logged in as user:sso/bob (bob@example.org)") || !strings.Contains(page, "You are logged in") {
		t.Fatalf("got %+v and the page %q, want a login as bob", r, page)
	}
	if info, err := os.Stat(os.Getenv("PAWL_CONTEXT_FILE")); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v; want a context file with the mode 0600", info, err)
	}
	d.want(0, "execution list")
	d.want(cli.ExitPermissionDenied, "env put A b", "user:sso/bob")
	d.vars["bob"] = savedToken(t, "work")

	t.Setenv("BROWSER", "true") // a program that ignores the URL
	if r, page := d.loginAs("carol", "login"); r.code != cli.ExitPermissionDenied || !strings.Contains(r.errs, "user:sso/carol has no role") || !strings.Contains(page, "has no role") {
		t.Errorf("got %+v and the page %q, want a refusal", r, page)
	}
	d.want(0, "whoami", "user:sso/bob")
	if r, _ := d.loginAs("erin", "login --provider sso"); !strings.Contains(r.out, "user:sso/erin") {
		t.Errorf("got %+v, want a login as erin", r)
	}
	d.want(cli.ExitUnauthenticated, "whoami --token $bob")

	d.vars["erin"] = savedToken(t, "work")
	d.want(0, "logout --dry-run", "would delete the token of context work")
	d.want(0, "logout", "logged out of context work")
	d.want(0, "logout", "not logged in")
	d.want(cli.ExitUnauthenticated, "whoami")
	d.want(cli.ExitUnauthenticated, "whoami --token $erin")
	d.want(cli.ExitUsage, "login --provider other", "one of sso")
	d.want(cli.ExitUnreachable, "login $url --context untrusted", "not signed by a trusted CA")
}

func TestProviderKeepsItsSecretWithoutShowingIt(t *testing.T) {
	d := newSSODesk(t, 1)
	shown := d.want(0, "provider get sso", "client_secret is set").out
	if all := shown + d.want(0, "provider list -o json", `"hasClientSecret":true`).out + d.want(0, "secret list").out; strings.Contains(all, servertest.OIDCClientSecret) {
		t.Errorf("got %s, want no client secret", all)
	}
	d.want(0, "provider put "+write(t, "sso.yaml", shown))
	if r, _ := d.loginAs("bob", "login $url --ca-file $ca --no-browser --context work"); r.code != 0 {
		t.Errorf("got %+v, want a login with the stored secret", r)
	}
	d.putProvider(cli.ExitRefused, "client_id: other", "client_secret: required when issuer or client_id changes")
	d.putProvider(cli.ExitRefused, "clientid: pawl\naudience: [a]", "audience: unknown field; did you mean audiences?")
	d.want(cli.ExitPermissionDenied, "provider delete sso", "cluster.admin")
	d.issuer += "/other"
	d.putProvider(cli.ExitRefused, "client_id: pawl", "client_secret: required when issuer or client_id changes")
	d.putProvider(0, "client_id: pawl\nclient_secret: ''", "warning: issuer: discovery: 404", "the issuer has changed")
	d.want(cli.ExitUnauthenticated, "whoami")
	d.want(0, "provider get sso -o json --context root", `"hasClientSecret":false`)
	d.want(cli.ExitNotFound, "provider get other --context root")
}

func TestJWTIsACredentialUntilItsProviderChanges(t *testing.T) {
	d := newSSODesk(t, 1)
	d.vars["jwt"] = servertest.JWT(t, d.issuer, `{"sub":"ci","aud":"pawl-api","groups":["payments"]}`)
	d.vars["idToken"] = servertest.JWT(t, d.issuer, `{"sub":"ci","aud":"pawl","groups":["payments"]}`)
	d.vars["expired"] = servertest.JWT(t, d.issuer, `{"sub":"ci","aud":"pawl-api","exp":1}`)
	d.want(0, "whoami --token $jwt", "user:sso/ci", "viewer")
	d.want(cli.ExitPermissionDenied, "env put A b --token $jwt", "user:sso/ci")
	d.want(cli.ExitUnauthenticated, "whoami --token $idToken", "no identity provider accepts")
	d.want(cli.ExitUnauthenticated, "whoami --token $expired", "expired")
	wantStreamToEnd(d.desk, d.cluster.HTTPClient(d.vars["jwt"]), connect.CodeUnauthenticated, func() { d.putProvider(0, "audiences: [other]") })
	d.want(cli.ExitUnauthenticated, "whoami --token $jwt")
}

func TestPersonIsGrantedARoleByEmailBeforeTheFirstLogin(t *testing.T) {
	d := newSSODesk(t, 1)
	d.want(0, "grant viewer user:sso/carol@example.org", `set "subject_claim: email"`)
	d.putProvider(0, "client_id: pawl\nsubject_claim: email", "subject_claim has changed")
	d.want(0, "grant viewer user:sso/Bob@example.org", "lower case")
	d.want(0, "provider put "+write(t, "sso.yaml", d.want(0, "provider get sso").out))
	if r, _ := d.loginAs("carol", "login $url --ca-file $ca --no-browser --context work"); r.code != 0 {
		t.Fatalf("got %+v, want a login", r)
	}
	d.want(0, "whoami", "user:sso/carol@example.org", "viewer")
}

func TestJWTGetsARetryableErrorWhileItsKeysAreUnavailable(t *testing.T) {
	d := newSSODesk(t, 1)
	keys := httptest.NewServer(http.NotFoundHandler())
	defer keys.Close()
	d.putProvider(0, "audiences: [pawl-api]\njwks_url: "+keys.URL, "404")
	d.want(0, "provider get sso", "jwks_url: "+keys.URL)
	d.vars["jwt"] = servertest.JWT(t, d.issuer, `{"sub":"ci","aud":"pawl-api","groups":["payments"]}`)
	_, err := apistub.NewClusterServiceClient(d.cluster.HTTPClient(d.vars["jwt"]), d.vars["url"]).Status(t.Context(), &apiv1.ClusterStatusRequest{})
	refusal, ok := errors.AsType[*connect.Error](err)
	if !ok || len(refusal.Details()) != 1 {
		t.Fatalf("got %v, want an error with a detail", err)
	}
	value, _ := refusal.Details()[0].Value()
	// The SDKs of 0.3.0 retry this code, but not "busy".
	if got, _ := value.(*apiv1.ErrorDetail); got.GetCode() != "unavailable" || !got.Definite || got.RetryAfterMillis == 0 {
		t.Errorf("got %v, want the definite error unavailable with a delay", got)
	}

	res, err := http.Get(d.issuer + "/keys")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	set, _ := io.ReadAll(res.Body)
	d.putProvider(0, "audiences: [pawl-api]\njwks: "+string(set))
	d.want(0, "provider put "+write(t, "sso.yaml", d.want(0, "provider get sso", "jwks: ").out))
	d.want(0, "whoami --token $jwt", "user:sso/ci")
}

// wantStreamToEnd watches an execution that never finishes, and checks that revoke ends the stream.
func wantStreamToEnd(d *desk, client *http.Client, want connect.Code, revoke func()) {
	d.t.Helper()
	d.want(0, "definition apply "+write(d.t, "waits.yaml", "---\n"+deskFiles["waits.yaml"]))
	d.document("execution start waits")
	ctx, cancel := context.WithTimeout(d.t.Context(), runLimit)
	defer cancel()
	stream, err := apistub.NewExecutionServiceClient(client, d.vars["url"]).Watch(ctx, &apiv1.WatchExecutionRequest{ExecutionId: d.vars["executionId"]})
	if err != nil {
		d.t.Fatal(err)
	}
	defer stream.Close()
	if !stream.Receive() {
		d.t.Fatal(stream.Err())
	}
	for revoke(); stream.Receive(); {
	}
	if connect.CodeOf(stream.Err()) != want {
		d.t.Errorf("the stream ended with %v, want %s", stream.Err(), want)
	}
}

func TestLoginWithKeysAlwaysRegainsAccess(t *testing.T) {
	c := sdktest.StartSecure(t, 1)
	d := newLoginDesk(t, map[string]string{"node": c.Address(0), "keys": c.KeyDirectory()})
	d.want(0, "login $node --keys $keys --dry-run", "would log in to https://$node")
	d.want(0, "login $node --keys $keys", "logged in as account:admin", "127.0.0.1 (https://$node)")
	d.want(0, "whoami", "account:admin", "cluster.admin")
	for _, lockOut := range []string{"token revoke --subject account:admin", "account disable admin", "ungrant admin account:admin", "account delete admin"} {
		d.vars["old"] = savedToken(t, "127.0.0.1")
		d.want(0, lockOut+" --keys $keys")
		if err := os.Remove(os.Getenv("PAWL_CONTEXT_FILE")); err != nil {
			t.Fatal(err)
		}
		d.want(0, "login $node --keys $keys")
		d.want(0, "account list")
		d.want(cli.ExitUnauthenticated, "account list --token $old")
	}
	for range fsm.MaxTokensPerSubject - 1 {
		if _, err := c.Client.Access().IssueToken(t.Context(), &apiv1.IssueTokenRequest{Account: security.AdminAccount}); err != nil {
			t.Fatal(err)
		}
	}
	d.want(0, "login --keys $keys", "maximum number of tokens")
	d.vars["old"] = savedToken(t, "127.0.0.1")
	d.want(0, "logout -o json", `"revoked":true`)
	d.want(cli.ExitUnauthenticated, "whoami --token $old")

	d.want(0, "init other")
	d.want(cli.ExitUnauthenticated, "login --keys other", "not signed with this cluster's key")
	for _, line := range []string{"login --keys $keys --with-token", "login --with-token --no-browser", "login --token x", "login nowhere", "login $node --context default", "login", "logout --address $node"} {
		d.want(cli.ExitUsage, line)
	}
}

func TestLoginWithATokenLeavesItValidAtLogout(t *testing.T) {
	c := sdktest.StartSecure(t, 1)
	d := newLoginDesk(t, map[string]string{"url": c.URL(0), "keys": c.KeyDirectory()})
	variables := d.want(0, "account create ci --role viewer --address $url --keys $keys").out
	login := func(stdin string) ran {
		return runPawl(t, nil, stdin, "login", c.Address(0), "--with-token", "--ca-file", c.CAFile(), "--context", "ci", "-o", "json")
	}
	for stdin, want := range map[string]int{"pawl_wrong": cli.ExitUnauthenticated, "two words": cli.ExitUsage} {
		if r := login(stdin); r.code != want {
			t.Errorf("%q: got %+v, want the exit code %d", stdin, r, want)
		}
	}
	if _, err := os.Stat(os.Getenv("PAWL_CONTEXT_FILE")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want no context file after failed logins", err)
	}
	if r := login(variables); field(t, r.out, "subject") != "account:ci" || strings.Contains(r.out+r.errs, "pawl_") {
		t.Fatalf("got %+v, want a login that does not print the token", r)
	}
	d.vars["token"] = savedToken(t, "ci")
	d.want(0, "logout", "stays valid")
	d.want(0, "whoami --token $token", "account:ci")
}

func TestClientCertificateLosesItsStreamWithItsBinding(t *testing.T) {
	seed.SkipIfShort(t)
	certFile, keyFile := writeClientCertificate(t, "spiffe://example.org/mailer")
	f, err := fleet.New(testlog.Dir(t), 1, "lan")
	if err == nil {
		err = f.Secure()
	}
	if err != nil {
		t.Fatal(err)
	}
	f.Nodes[0].Args = append(f.Nodes[0].Args, "--tls-client-ca-file", certFile)
	t.Cleanup(f.Stop)
	d := newLoginDesk(t, map[string]string{"url": f.URL(f.Addresses()[0]), "keys": f.Keys, "cert": certFile, "key": keyFile})
	// The login starts together with the node, as in a script.
	started := make(chan error, 1)
	go func() { started <- f.Start(t.Context()) }()
	login := inProcess(t.Context(), d.words("login $url --keys $keys")...)
	if err := <-started; err != nil || login.code != 0 {
		t.Fatalf("got %v and %+v, want a login", err, login)
	}

	d.want(cli.ExitPermissionDenied, "execution list --client-cert-file $cert --client-key-file $key", "cert:spiffe://example.org/mailer")
	d.want(0, "grant viewer cert:spiffe://example.org/mailer")
	d.want(0, "execution list --client-cert-file $cert --client-key-file $key")
	client, err := pawl.NewHTTPClient(f.ClientOptions(pawl.WithToken(""), pawl.WithClientCertificate(certFile, keyFile))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseIdleConnections()
	wantStreamToEnd(d, client, connect.CodePermissionDenied, func() { d.want(0, "ungrant viewer cert:spiffe://example.org/mailer") })
}

// writeClientCertificate writes a self-signed certificate, which is also its own CA.
func writeClientCertificate(t *testing.T, name string) (certFile, keyFile string) {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(nil)
	uri, _ := url.Parse(name)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), URIs: []*url.URL{uri}, NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	certificate, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return write(t, "client.pem", encode("CERTIFICATE", certificate)), write(t, "client.key", encode("PRIVATE KEY", key))
}
