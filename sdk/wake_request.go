package pawl

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	// maxWakeBytes is far above the size of a wake request.
	maxWakeBytes = 4096
	// wakeTolerance limits both clock skew and the replay of a captured request.
	wakeTolerance = 5 * time.Minute
	secretAdvice  = "set PAWL_WAKE_SECRET to the secret of the integration"
)

// wakeRequest is the body that the leader sends to a serverless worker; see docs/internals/protocol.md.
type wakeRequest struct {
	Type  string `json:"type"`
	Build string `json:"build"`
	Probe bool   `json:"probe"`
}

type wakeResult struct {
	Type     string `json:"type"`
	Build    string `json:"build,omitempty"`
	Progress int64  `json:"progress"`
	Error    string `json:"error,omitempty"`
	// Namespace lets the leader detect an endpoint that serves the same build in another namespace.
	Namespace string `json:"namespace,omitempty"`
}

// wakeError is a failure that the handler returns to the leader, with its HTTP status.
type wakeError struct {
	status  int
	message string
}

func (e *wakeError) Error() string { return e.message }

// verifyWake checks the Standard Webhooks signature of a request, and decodes its body.
func verifyWake(secret string, r *http.Request) (req wakeRequest, err error) {
	if secret == "" {
		return req, &wakeError{http.StatusInternalServerError, "the handler has no secret; " + secretAdvice}
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxWakeBytes))
	if err != nil || !hasValidSignature(secret, r.Header, body) {
		return req, &wakeError{http.StatusUnauthorized, "the signature is invalid; " + secretAdvice}
	}
	sent, err := strconv.ParseInt(r.Header.Get("Webhook-Timestamp"), 10, 64)
	if err != nil || time.Since(time.Unix(sent, 0)).Abs() > wakeTolerance {
		return req, &wakeError{http.StatusUnauthorized, "the request has expired; synchronize the clocks of the cluster and the platform"}
	}
	if json.Unmarshal(body, &req) != nil || req.Type != "pawl.wake" {
		return req, &wakeError{http.StatusBadRequest, "the body is not a wake request"}
	}
	return req, nil
}

func hasValidSignature(secret string, h http.Header, body []byte) bool {
	key := []byte(secret)
	if encoded, ok := strings.CutPrefix(secret, "whsec_"); ok {
		encoded = strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(strings.TrimSpace(encoded), "="))
		if decoded, err := base64.RawStdEncoding.DecodeString(encoded); err == nil && len(decoded) > 0 {
			key = decoded
		}
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(h.Get("Webhook-Id") + "." + h.Get("Webhook-Timestamp") + "."))
	mac.Write(body)
	expected := []byte("v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	for signature := range strings.FieldsSeq(h.Get("Webhook-Signature")) {
		if hmac.Equal([]byte(signature), expected) {
			return true
		}
	}
	return false
}
