package servertest

import (
	"bufio"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// The clients of the provider that OIDC starts, and the password of its users.
const (
	OIDCClient       = "pawl"
	OIDCClientSecret = "pawl-client-secret"
	OIDCPublicClient = "pawl-public"
	OIDCPassword     = "password"
)

// oidcStartLimit bounds the time until the provider prints its issuer URL.
const oidcStartLimit = time.Minute

// OIDC runs tools/oidcprovider until the test ends, and returns its issuer URL. The provider redirects to
// /auth/callback on any port of 127.0.0.1.
func OIDC(t testing.TB) (issuer string) {
	t.Helper()
	c := exec.Command(Tool(t, "oidcprovider"), "-redirect", "http*://127.0.0.1:*/auth/callback")
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Process.Kill() // an error means that it has exited
		_ = c.Wait()
	})
	late := time.AfterFunc(oidcStartLimit, func() { _ = c.Process.Kill() })
	defer late.Stop()
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the OIDC provider did not start: %v", err)
	}
	return strings.TrimSpace(line)
}

// JWT returns a token with JSON claims, signed by the provider that OIDC has started. The claims iss, iat
// and exp have defaults.
func JWT(t testing.TB, issuer, claims string) string {
	t.Helper()
	res, err := http.Post(issuer+"/jwt", "application/json", strings.NewReader(claims))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	token, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("sign a JWT: status %d, %v: %s", res.StatusCode, err, token)
	}
	return string(token)
}

// SignIn opens a URL that redirects to the login form of the provider, and submits the form for a user. It
// returns the last response that the browser receives. The caller closes its body.
func SignIn(t testing.TB, browser *http.Client, startURL, user string) *http.Response {
	t.Helper()
	form, err := browser.Get(startURL)
	if err != nil {
		t.Fatal(err)
	}
	form.Body.Close()
	page := form.Request.URL
	id := page.Query().Get("authRequestID")
	if id == "" {
		t.Fatalf("the browser is at %s with status %d, want the login form", page, form.StatusCode)
	}
	res, err := browser.PostForm(page.Scheme+"://"+page.Host+page.Path, map[string][]string{"id": {id}, "username": {user}, "password": {OIDCPassword}})
	if err != nil {
		t.Fatal(err)
	}
	return res
}
