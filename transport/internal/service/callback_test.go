package service

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCallbackBodyIsEncodedLikeASignal(t *testing.T) {
	for _, c := range []struct{ query, body, want string }{
		{"", "", `{}`}, {"a=1", "", `{"a":"1"}`}, {"json=true", "", `{"result":true}`}, {"a=1", "b=2", `{"b":"2"}`},
		{"", "[1]", `{"result":[1]}`}, {"", `{"result":1}`, `{"result":{"result":1}}`}, {"", "done", `{"result":"done"}`},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/?"+c.query, strings.NewReader(c.body))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if got, err := callbackBody(r, false); string(got) != c.want {
			t.Errorf("query %q and body %q: got %s (%v), want %s", c.query, c.body, got, err, c.want)
		}
	}
}
