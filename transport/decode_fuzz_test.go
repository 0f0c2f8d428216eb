package transport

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

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// FuzzConnectJSON checks that a JSON request is rejected as a whole, or survives encoding.
func FuzzConnectJSON(f *testing.F) {
	for _, seed := range []string{
		`{"start":{"name":"w","input":"{}","strategy":"RETURN_EXISTING","taskToDomain":{"*":"eu"}},"timeoutMillis":"5","untilRefs":["a"]}`,
		`{"start":{"nmae":"w"}}`, `{"timeoutMillis":1e40}`, `{"requestId":"a","request_id":"b"}`, "\xff\xfe{\x00}\x00", `{"requestId":"\ud800"}`, "",
	} {
		f.Add([]byte(seed))
	}
	codec := &strictJSON{"json"}
	f.Fuzz(func(t *testing.T, body []byte) {
		var request, again apiv1.StartAndWaitRequest
		if err := codec.Unmarshal(body, &request); err != nil {
			t.Fatal(err)
		}
		if fault := decodeFault(&request); fault != nil {
			if request.Start != nil || request.RequestId != "" {
				t.Errorf("a rejected request still has fields: %v", &request)
			}
			return
		}
		encoded, err := codec.Marshal(&request)
		if err != nil || codec.Unmarshal(encoded, &again) != nil || !proto.Equal(&request, &again) {
			t.Errorf("got %v, %v, want %v", &again, err, &request)
		}
		if request.Start != nil {
			_, _ = startBody(request.Start)
		}
	})
}

// FuzzPosition checks that an accepted position has one spelling, apart from letter case.
func FuzzPosition(f *testing.F) {
	f.Add(fsm.Position{Incarnation: 1, Group: 2, Index: 1 << 40}.String())
	f.Add("ffffffffffffffffffffFF")
	f.Add("0x")
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := fsm.ParsePosition(text); err == nil && p != (fsm.Position{}) && p.String() != strings.ToLower(text) {
			t.Errorf("got %s", p)
		}
	})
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
