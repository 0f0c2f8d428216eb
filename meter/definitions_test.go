package meter

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// scrapeDefinitions returns the metrics at a log index at which only the given definitions are registered.
func scrapeDefinitions(t *testing.T, d *Definitions, now time.Time, index uint64, registered map[string]bool) (Reading, string) {
	t.Helper()
	text, err := TextWithoutProcess(d.Samples(now, index, func(name string) bool { return registered[name] }))
	if err != nil {
		t.Fatal(err)
	}
	r, err := Read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return r, text
}

func TestDefinitionsBeyondTheLimitAreCombined(t *testing.T) {
	var d Definitions
	registered := map[string]bool{}
	d.Observe(End{Definition: Others, Registered: true})
	for i := range MaxDefinitions + 30 {
		name := fmt.Sprint("d", i)
		registered[name] = true
		d.Observe(End{Definition: name, Registered: true})
	}
	r, _ := scrapeDefinitions(t, &d, time.Now(), 0, registered)
	for name, want := range map[string]float64{"d0": 1, "d199": 1, "d200": 0, Others: 31} {
		if got := r.Value(DefinitionEnded, name, "COMPLETED"); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestUnregisteredNamesDisplaceNoDefinitionAndExpire(t *testing.T) {
	var d Definitions
	for i := range 10_000 {
		d.Observe(End{Definition: fmt.Sprint("inline", i)})
	}
	d.Observe(End{Definition: "order", Registered: true})
	d.Observe(End{Definition: "inline1", Registered: true}) // somebody has registered it since
	now, registered := time.Now(), map[string]bool{"order": true, "inline1": true}
	r, _ := scrapeDefinitions(t, &d, now, 0, registered)
	if own, others := r.Value(DefinitionEnded, "order", "COMPLETED"), r.Value(DefinitionEnded, Others, "COMPLETED"); own != 1 || others != 10_000-MaxUnregistered {
		t.Errorf("got %v for the definition and %v for the others, want 1 and %d", own, others, 10_000-MaxUnregistered)
	}
	d.Observe(End{Definition: "inline0"})
	scrapeDefinitions(t, &d, now.Add(unregisteredIdle), 0, registered)
	if len(d.byName) != 3 || d.unregistered != 1 || d.byName["inline0"] == nil {
		t.Errorf("got %d names, %d unregistered; want the two definitions and the active inline0", len(d.byName), d.unregistered)
	}
}

func TestSeriesStayBoundedWhileDefinitionsComeAndGo(t *testing.T) {
	var d Definitions
	const perScrape = 100
	for i := range uint64(10_000) {
		name := fmt.Sprint("d", i)
		d.Observe(End{Definition: name, Registered: true, Index: i})
		if i%perScrape == 0 {
			r, _ := scrapeDefinitions(t, &d, time.Now(), i, map[string]bool{name: true})
			if got := r.Value(DefinitionEnded, name, "COMPLETED"); got != 1 || len(d.byName) != 1 {
				t.Fatalf("%s: got the count %v and %d names, want 1 and 1", name, got, len(d.byName))
			}
		}
	}
}

func TestAnOlderViewDropsNoNewDefinition(t *testing.T) {
	var d Definitions
	d.Observe(End{Definition: "new", Registered: true, Index: 10})
	for _, c := range []struct {
		index uint64
		want  float64
	}{{9, 1}, {10, 0}} {
		if r, _ := scrapeDefinitions(t, &d, time.Now(), c.index, nil); r.Value(DefinitionEnded, "new", "COMPLETED") != c.want {
			t.Errorf("index %d: got %v, want %v", c.index, r.Value(DefinitionEnded, "new", "COMPLETED"), c.want)
		}
	}
}

func TestLongDurationsHaveBucketsAndDoNotOverflow(t *testing.T) {
	var d Definitions
	const month = 30 * 86400
	for range 10_000 {
		d.Observe(End{Definition: "slow", Outcome: TimedOut, Seconds: month})
	}
	r, text := scrapeDefinitions(t, &d, time.Now(), 0, nil)
	if mean, count := r.Mean(DefinitionTimes, "slow", "TIMED_OUT"); mean != month || count != 10_000 {
		t.Errorf("got the mean %v of %d, want %v of 10000", mean, count, month)
	}
	for _, want := range []string{`le="604800"} 0`, `le="2.592e+06"} 10000`, `{definition="slow",status="FAILED"} 0`} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("%s is missing in\n%s", want, text)
		}
	}
}

func TestCountingAnEndDoesNotAllocate(t *testing.T) {
	var d Definitions
	if got := testing.AllocsPerRun(100, func() { d.Observe(End{Definition: "order", Registered: true, Seconds: 2}) }); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}

func BenchmarkCountingAnEnd(b *testing.B) {
	var d Definitions
	for b.Loop() {
		d.Observe(End{Definition: "order", Registered: true, Seconds: 2})
	}
}
