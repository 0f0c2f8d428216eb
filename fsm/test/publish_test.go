package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

func TestBrokenMessagesAreToldFromTexts(t *testing.T) {
	for payload, broken := range map[string]bool{
		`{kunde: "Ada"}`: true, `{"a":1`: true, "\xEF\xBB\xBF{'a':1}": true, `[{"a":1},]`: true, ` ["a"`: true,
		`{"a":1}`: false, "\xEF\xBB\xBF{\"a\":1}": false, `plain`: false, ``: false, `[INFO] started`: false, `[2026-12-20] started`: false,
		`"quoted" text`: false, `<a/>`: false, `12 monkeys`: false, `[`: false,
	} {
		if got := trigger.BrokenMessage([]byte(payload)); (got != "") != broken {
			t.Errorf("%q: got %q, want broken %v", payload, got, broken)
		}
	}
}
