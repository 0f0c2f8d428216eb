package service

import "testing"

func TestDeclarationLosesDefaultsThatCouldBeCredentials(t *testing.T) {
	for declaration, want := range map[string]string{
		``: ``,
		`{"?currency":"str","=currency":"EUR","?at":"time","=at":"0001-01-01T00:00:00Z"}`: `{"?currency":"str","=currency":"EUR","?at":"time","=at":"0001-01-01T00:00:00Z"}`,
		`{"?token":"str","=token":"sk_live_0123456789","?n":"int","=n":0}`:                `{"?token":"str","?n":"int","=n":0}`,
		`{"!lines":[{"?auth":{},"=auth":{"keys":["sk_live_0123456789"]}}]}`:               `{"!lines":[{"?auth":{}}]}`,
	} {
		if got := string(withoutLongDefaults([]byte(declaration))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
