package transport

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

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
