package server

import "testing"

func TestPublicURLMustAcceptAPath(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, "https://pawl.example.org/prefix/": true, "http://127.0.0.1:8080": true,
		"pawl.example.org": false, "ftp://example.org": false, "https://": false, "https://a:b@example.org": false, "https://example.org?": false,
	} {
		c := Defaults()
		if c.Expect, c.PublicURL = 1, text; (c.Check() == nil) != want {
			t.Errorf("%q: got the error %v, want valid = %v", text, c.Check(), want)
		}
	}
}
