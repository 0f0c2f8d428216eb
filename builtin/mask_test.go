package builtin

import (
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/redact"
)

func TestErrorMessagesDoNotQuoteSecrets(t *testing.T) {
	for _, secret := range []string{"abcdefghijklmnopqrstuvwxyz012345", `abc"def`, strings.Repeat("abcdefg-", 100)} {
		value := expr.AppendString(nil, secret)
		f := readFields([]byte(`{"k":` + string(value) + `}`))
		f.number("k", 0, 0, 1)
		messages := []string{(*f.wrong).Error()}
		if !strings.Contains(messages[0], " is not ") || len(messages[0]) > fsm.MaxReason {
			t.Errorf("got %q, want a message that fits into a reason", messages[0])
		}
		for _, query := range []string{".k | fromjson", ".k | tonumber", ".k + 1", "error(.k | @uri)", "error(.)"} {
			messages = append(messages, runQuery(&Job{Source: query, Input: []byte(`{"k":` + string(value) + `}`)}, time.Minute).Message)
		}
		for _, message := range messages {
			if got := redact.New([]string{secret}).Strict().Text(message); strings.Contains(got, "abc") || !strings.Contains(got, "***") {
				t.Errorf("got %q, want no part of the secret", got)
			}
		}
	}
}
