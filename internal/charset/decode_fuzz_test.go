package charset

import (
	"testing"
	"unicode/utf8"
)

// FuzzConversions checks that every conversion returns valid UTF-8 or an error.
func FuzzConversions(f *testing.F) {
	f.Add("application/json", []byte(`{"name":"Zoë"}`))
	f.Add("text/plain; charset=iso-8859-1", []byte("Zo\xeb"))
	f.Add("text/plain; charset=shift_jis", []byte("\x93\xfa\x96\x7b\x8c"))
	f.Add("text/plain; charset=utf-16", []byte("\xff\xfeZ\x00o\x00\x3d\xd8"))
	f.Add("text/plain; charset=utf-7", []byte("\x00\x00\xfe\xff\x00\x11\x00\x00"))
	f.Add("text/xml", []byte("<?xml version='1.0' encoding='koi8-r'?><a>\xd0</a>"))
	f.Add("image/png; charset", []byte("\xef\xbb\xbf\x89PNG"))
	f.Fuzz(func(t *testing.T, contentType string, body []byte) {
		if text := Guess(contentType, body); !utf8.Valid(text) {
			t.Errorf("Guess returned %q", text)
		}
		if text, err := Text(body); err == nil && !utf8.Valid(text) {
			t.Errorf("Text returned %q", text)
		}
		if text, err := Sent(body, contentType); err == nil && !utf8.Valid(text) {
			t.Errorf("Sent returned %q", text)
		}
	})
}
