package replay

import (
	"encoding/json"
	"testing"
)

func TestNumbersAreComparedExactly(t *testing.T) {
	for _, x := range []struct {
		a, b  json.Number
		equal bool
	}{
		{"1", "1.0", true},
		{"0", "-0.00", true},
		{"0.015", "1.50E-2", true},
		{"1200", "1.2e3", true},
		{"1.5", "-1.5", false},
		{"1.5", "15", false},
		{"1.000000000000000001", "1.000000000000000002", false},
		{"9007199254740993", "9007199254740992.0", false},
	} {
		if got := EqualJSON(x.a, x.b); got != x.equal {
			t.Errorf("EqualJSON(%s, %s) = %v, want %v", x.a, x.b, got, x.equal)
		}
	}
}
