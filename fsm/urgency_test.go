package fsm

import "testing"

func TestEveryCommandHasAnUrgency(t *testing.T) {
	for k := range commands {
		if b := newBody(uint64(k)); b != nil {
			if _, listed := urgency(b); !listed {
				t.Errorf("%T is in neither list of urgency", b)
			}
		}
	}
}
