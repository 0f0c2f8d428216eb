package service

import (
	"bytes"
	"compress/gzip"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/def"
)

func TestFormsBecomeObjects(t *testing.T) {
	const form = "application/x-www-form-urlencoded"
	parts := strings.ReplaceAll(`--B
Content-Disposition: form-data; name="from"

a@b.c
--B
Content-Disposition: form-data; name="file"; filename="a.bin"
Content-Type: application/octet-stream

xyz
--B--
`, "\n", "\r\n")
	for _, x := range []struct{ kind, body, want string }{
		{form, "payload=%7B%22action%22%3A%22opened%22%7D", `{"action":"opened"}`},
		{form + "; charset=utf-8", "payload=%7B%22action%22%3A+%22opened%22%7D&more=1", `{"more":"1","payload":"{\"action\": \"opened\"}"}`},
		{form, "From=%2B491&Body=Hallo+Welt&MediaUrl=a&MediaUrl=b&Empty=", `{"Body":"Hallo Welt","Empty":"","From":"+491","MediaUrl":["a","b"]}`},
		{form, "payload=text&", `{"payload":"text"}`},
		{form, "a=100%&b=%zz;c", `{"a":"100%","b":"%zz;c"}`},
		{form, `{"a":"b=c"}`, `{"a":"b=c"}`}, // as curl -d sends it
		{form, "text", "text"},
		{form, "", ""},
		{form + "; charset=ISO-8859-1", "name=M%FCller", `{"name":"Müller"}`},
		{"multipart/form-data; boundary=B", parts, `{"file":{"content":"eHl6","contentType":"application/octet-stream","filename":"a.bin"},"from":"a@b.c"}`},
		{"multipart/form-data; boundary=C", "no parts", "no parts"},
		{"text/xml; charset=ISO-8859-1", "<a>\xfc</a>", "<a>ü</a>"},
		{"application/json", "\ufeff{}", "{}"},
		{"", "a=b", "a=b"},
	} {
		if diff := cmp.Diff(x.want, string(readable(x.kind, []byte(x.body)))); diff != "" {
			t.Errorf("%s %q (-want +got):\n%s", x.kind, x.body, diff)
		}
	}
}

// FuzzWebhookSignature checks that a delivery is accepted only with the secret or with the HMAC of its body.
func FuzzWebhookSignature(f *testing.F) {
	const secret = "s3cret"
	sign := func(body []byte) []byte {
		mac := hmac.New(sha256.New, []byte(secret))
		mac.Write(body)
		return mac.Sum(nil)
	}
	body := []byte(`{"paid":true}`)
	for _, signature := range []string{"sha256=" + hex.EncodeToString(sign(body)), base64.StdEncoding.EncodeToString(sign(body)), hex.EncodeToString(sign(body)[:8]), secret, ""} {
		f.Add(signature, body)
	}
	f.Fuzz(func(t *testing.T, signature string, body []byte) {
		if got := validSignature(def.ByHeader, secret, signature, body); got != (signature == secret) {
			t.Errorf("the header verifier returned %t", got)
		}
		text := strings.TrimPrefix(signature, "sha256=")
		decoded, err := base64.StdEncoding.DecodeString(text)
		want := strings.ToLower(text) == hex.EncodeToString(sign(body)) || err == nil && bytes.Equal(decoded, sign(body))
		if got := validSignature(def.ByHMAC, secret, signature, body); got != want {
			t.Errorf("the HMAC verifier returned %t", got)
		}
	})
}

// FuzzWebhookBody checks that a delivery in any encoding or form becomes UTF-8, or is rejected.
func FuzzWebhookBody(f *testing.F) {
	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	_, _ = z.Write([]byte(`{"paid":true}`))
	_ = z.Close()
	f.Add("application/json", "gzip", compressed.Bytes())
	f.Add("application/x-www-form-urlencoded; charset=latin1", "", []byte("a=%EB&a=2&=&b"))
	f.Add("application/x-www-form-urlencoded", "", []byte("payload=%7B%7D"))
	f.Add("multipart/form-data; boundary=b", "", []byte("--b\r\nContent-Disposition: form-data; name=f; filename=x\r\n\r\n\xff\r\n--b--\r\n"))
	f.Fuzz(func(t *testing.T, contentType, encoding string, body []byte) {
		if text, err := delivered(http.Header{"Content-Type": {contentType}, "Content-Encoding": {encoding}}, body); err == nil && !utf8.Valid(text) {
			t.Errorf("got %q", text)
		}
	})
}
