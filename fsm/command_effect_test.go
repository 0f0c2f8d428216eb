package fsm

import "testing"

// hasEffect reports whether doCommand lists a command. An empty command may be rejected, or cause another panic.
func hasEffect(b Body) bool {
	s, listed := New(0), true
	s.OnFault(func(v any) { listed = v != noEffect })
	s.begin(1, &Entry{})
	s.guarded(func() *Rejection {
		_, rej := s.doCommand(b)
		return rej
	})
	return listed
}

func TestEveryCommandHasAnEffect(t *testing.T) {
	for k := range commands {
		if b := newBody(uint64(k)); b != nil && !hasEffect(b) {
			t.Errorf("%T has no case in doCommand", b)
		}
	}
	if hasEffect(nil) {
		t.Error("got an effect for nil, want none")
	}
}
