package workload

import (
	"strings"
	"testing"
)

func TestReplayFindsEachAnswerThatDoesNotFit(t *testing.T) {
	good := func() *History {
		h := &History{Ops: []Op{
			0:  {Do: doStart, At: "1"},
			1:  {Do: doFind, At: "0", Stale: true},
			2:  {Do: doAppend, Value: "a", At: "2"},
			3:  {Do: doAppend, Value: "b", At: "3"},
			4:  {Do: doGet, Value: "RUNNING a", At: "2", Stale: true, AtLeast: "2"},
			5:  {Do: doAppend, Value: "c", Outcome: Unknown},
			6:  {Do: doGet, Value: "RUNNING a b c", At: "4"},
			7:  {Do: doClose, At: "5"},
			8:  {Do: doAppend, Value: "d", Outcome: Refused},
			9:  {Do: doGet, Value: "TERMINATED a b c", At: "5"},
			10: {Do: doFind, Value: "TERMINATED", At: "6"},
			11: {Do: doStart, Of: "another", At: "7"},
		}}
		for i := range h.Ops {
			o := &h.Ops[i]
			if o.From, o.To = int64(10*i), int64(10*i+5); o.Outcome == "" {
				o.Outcome = Done
			}
		}
		return h
	}
	if f := replay(good()); len(f.Broken) > 0 || f.Checked != 10 {
		t.Errorf("a good run: got %+v", f)
	}
	for want, doctor := range map[string]func(o []Op){
		"began after append":                        func(o []Op) { o[4].Stale = false },
		"of another has position 4":                 func(o []Op) { o[11].At = "4" },
		"was asked for at least 3":                  func(o []Op) { o[4].AtLeast = "3" },
		"finds nothing":                             func(o []Op) { o[1].At = "1" },
		"says RUNNING":                              func(o []Op) { o[10].Value = "RUNNING" },
		"says TERMINATED":                           func(o []Op) { o[7].Outcome = Refused },
		"was accepted after the execution finished": func(o []Op) { o[8].Outcome, o[8].At, o[8].To = Done, "6", 99 },
		"has d, which was rejected":                 func(o []Op) { o[9].Value += " d" },
		"has x, which no client wrote":              func(o []Op) { o[9].Value += " x" },
		"has c twice":                               func(o []Op) { o[9].Value += " c" },
		"has b, which came later":                   func(o []Op) { o[4].Value += " b" },
		"has a behind b":                            func(o []Op) { o[6].Value = "RUNNING b a" },
		"lacks b":                                   func(o []Op) { o[6].Value = "RUNNING a c" },
		"does not begin with a b c":                 func(o []Op) { o[9].Value = "TERMINATED a b" },
	} {
		h := good()
		doctor(h.Ops)
		if f := replay(h); len(f.Broken) == 0 || !strings.Contains(f.Broken[0], want) || len(f.Trace) == 0 {
			t.Errorf("got %q with a trace of %d, want %q", f.Broken, len(f.Trace), want)
		}
	}
}
