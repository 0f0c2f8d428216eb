package web

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// serve runs a server on a loopback address of its own.
func serve(t *testing.T, host string, h http.HandlerFunc) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Skipf("no address %s here: %v", host, err)
	}
	_ = s.Listener.Close()
	s.Listener = ln
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// guarded gives a client that may call the ranges of the list.
func guarded(t *testing.T, list string) *http.Client {
	t.Helper()
	p, err := ParsePolicy(list)
	if err != nil {
		t.Fatal(err)
	}
	c := Client(p)
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func TestAddressesAreJudgedWhenTheyAreDialled(t *testing.T) {
	var reached atomic.Int32
	s := serve(t, "127.0.0.1", func(http.ResponseWriter, *http.Request) { reached.Add(1) })
	_, port, _ := net.SplitHostPort(s.Listener.Addr().String())
	c := guarded(t, "")
	for _, host := range []string{
		"127.0.0.1", "localhost", "[::1]", "[::ffff:127.0.0.1]", "[::ffff:7f00:1]", "0.0.0.0", "[::]", "127.1.2.3",
	} {
		answer, err := c.Get("http://" + net.JoinHostPort(strings.Trim(host, "[]"), port))
		if err == nil {
			_ = answer.Body.Close()
			t.Errorf("%s: got an answer", host)
		}
	}
	if _, err := c.Get(s.URL); !errors.As(err, new(*RefusedError)) {
		t.Errorf("got %v, want a refusal", err)
	}
	if n := reached.Load(); n != 0 {
		t.Errorf("the server was reached %d times", n)
	}
}

func TestRedirectsAreJudgedLikeCalls(t *testing.T) {
	var reached atomic.Int32
	inner := serve(t, "127.0.0.2", func(http.ResponseWriter, *http.Request) { reached.Add(1) })
	var target string
	open := serve(t, "127.0.0.1", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, target, http.StatusFound) })
	c := guarded(t, "127.0.0.1")
	for _, target = range []string{
		inner.URL, strings.Replace(inner.URL, "127.0.0.2", "[::ffff:127.0.0.2]", 1), strings.Replace(inner.URL, "http:", "", 1),
		"http://[::1]:1/", // only loopback, so that a broken check sends nothing; policy_test.go has the other ranges
	} {
		if _, err := c.Get(open.URL); !errors.As(err, new(*RefusedError)) {
			t.Errorf("to %s: got %v, want a refusal", target, err)
		}
	}
	for _, target = range []string{"file:///etc/passwd", "gopher://127.0.0.1/", "ftp://127.0.0.1/"} {
		if _, err := c.Get(open.URL); err == nil || !strings.Contains(err.Error(), "only http and https") {
			t.Errorf("to %s: got %v, want a refusal", target, err)
		}
	}
	target = "/again"
	if _, err := c.Get(open.URL); err == nil || !strings.Contains(err.Error(), "more than 10 redirects") {
		t.Errorf("in a circle: got %v", err)
	}
	if n := reached.Load(); n != 0 {
		t.Errorf("the inner server was reached %d times", n)
	}
}

func TestRedirectsCarryNothingToAnotherOrigin(t *testing.T) {
	private := []string{"Authorization", "Cookie", "X-Api-Key", "Referer", "Proxy-Authorization"}
	var got http.Header
	other := serve(t, "127.0.0.1", func(_ http.ResponseWriter, r *http.Request) { got = r.Header })
	var first *httptest.Server
	bounce := serve(t, "127.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, first.URL+"/end", http.StatusFound)
	})
	first = serve(t, "127.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		to := map[string]string{"/same": "/end", "/other": other.URL, "/back": bounce.URL}[r.URL.Path]
		if to == "" {
			got = r.Header
			return
		}
		http.Redirect(w, r, to, http.StatusTemporaryRedirect)
	})
	c := guarded(t, "127.0.0.1")
	for path, kept := range map[string]bool{"/same": true, "/other": false, "/back": false} {
		r, _ := http.NewRequest(http.MethodGet, first.URL+path+"?key=s3cret", nil)
		for _, name := range private {
			r.Header.Set(name, "s3cret")
		}
		r.Header.Set("Accept", "text/plain")
		answer, err := c.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		for _, name := range private {
			if has := got.Get(name) != ""; has != (kept && name != "Referer") {
				t.Errorf("%s: header %s: got %q", path, name, got.Get(name))
			}
		}
		if got.Get("Accept") != "text/plain" {
			t.Errorf("%s: got Accept %q, want it kept", path, got.Get("Accept"))
		}
	}
	got = nil
	if _, err := c.Post(first.URL+"/other", "text/plain", strings.NewReader("s3cret")); err == nil || got != nil {
		t.Errorf("a body was taken to another origin: %v", err)
	}
	answer, err := c.Post(first.URL+"/same", "text/plain", strings.NewReader("s3cret"))
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
}

func TestHeadersOfAnAnswerAreBounded(t *testing.T) {
	s := serve(t, "127.0.0.1", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Much", strings.Repeat("x", 2*maxHeader))
		_, _ = io.WriteString(w, "body")
	})
	if _, err := guarded(t, "127.0.0.1").Get(s.URL); err == nil {
		t.Error("got an answer with a header beyond the limit")
	}
}

func TestTheCauseOfAnErrorHoldsNoURL(t *testing.T) {
	_, err := guarded(t, "").Get("http://user:pass@127.0.0.1:1/?key=s3cret")
	var whole *url.Error
	if !errors.As(err, &whole) || strings.Contains(Cause(err).Error(), "s3cret") {
		t.Errorf("got %v", Cause(err))
	}
}
