package pawl

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestHandlerAcceptsOnlyRecentSignedWakeRequests(t *testing.T) {
	const wake = `{"type":"pawl.wake","build":"shop/1"}`
	for _, c := range []struct {
		secret, key, body string
		age               time.Duration
		want              string
	}{
		{"key", "key", wake, 0, "<nil>"},
		{"whsec_a2V5", "key", wake, time.Minute, "<nil>"},
		{"", "", wake, 0, "has no secret"},
		{"whsec_", "", wake, 0, "signature is invalid"},
		{"key", "other", wake, 0, "signature is invalid"},
		{"key", "key", wake, time.Hour, "has expired"},
		{"key", "key", wake, -time.Hour, "has expired"},
		{"key", "key", `{"build":"shop/1"}`, 0, "not a wake request"},
	} {
		timestamp, mac := fmt.Sprint(time.Now().Add(-c.age).Unix()), hmac.New(sha256.New, []byte(c.key))
		mac.Write([]byte("id." + timestamp + "." + c.body))
		r := httptest.NewRequest("POST", "/", strings.NewReader(c.body))
		r.Header.Set("Webhook-Id", "id")
		r.Header.Set("Webhook-Timestamp", timestamp)
		r.Header.Set("Webhook-Signature", "v1,old v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
		if _, err := verifyWake(c.secret, r); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v, want %s", c, err, c.want)
		}
	}
}

func TestHandlerRefusesAStepBudgetThatLeavesNoTimeForTasks(t *testing.T) {
	for _, config := range []HandlerConfig{{}, {MaxDuration: time.Minute, StepBudget: time.Minute}, {MaxDuration: time.Minute, StepBudget: -1}} {
		if _, err := NewWorker(nil).Handler(config); !strings.Contains(fmt.Sprint(err), "does not fit") {
			t.Errorf("%+v: got %v, want an error about the step budget", config, err)
		}
	}
}
