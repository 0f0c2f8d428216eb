package types

import (
	"strings"
	"testing"
)

// FuzzIDs checks that an accepted id has one spelling, apart from letter case.
func FuzzIDs(f *testing.F) {
	for _, seed := range []string{
		"00000000-0007-8000-8000-000000000000", "0A1B2C3F-05C2-8000-8ABA-710000000001", "00000000-0007-4000-8000-000000000000",
		"--------------------------------0000", "000102030405060708090a0b0c0d0e0f", "",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want := strings.ToLower(text)
		if id, err := ParseID(text); err == nil && id.String() != want {
			t.Errorf("got the task id %s, want %s", id, want)
		}
		if id, err := ParseExecID(text); err == nil && id.String() != want {
			t.Errorf("got the execution id %s, want %s", id, want)
		}
		if id, err := ParseNodeID(text); err == nil && id.String() != want {
			t.Errorf("got the node id %s, want %s", id, want)
		}
	})
}
