package meter

import (
	"strings"
	"sync"
	"time"
)

const (
	// MaxDefinitions limits the names that have their own series.
	MaxDefinitions = 200
	// MaxUnregistered limits the names of inline definitions and jobs among them. Callers may generate such
	// names, which must not displace the registered definitions.
	MaxUnregistered = 50
	// unregisteredIdle is how long such a name keeps its series after its last execution. Nothing deletes these names.
	unregisteredIdle = time.Hour
	// Others is the label value that combines the names without their own series.
	Others = "(others)"
)

// Outcome is the final status of an execution.
type Outcome uint8

// The outcomes.
const (
	Completed Outcome = iota
	Failed
	TimedOut
	Terminated
)

var outcomeLabels = [...]string{Completed: "COMPLETED", Failed: "FAILED", TimedOut: "TIMED_OUT", Terminated: "TERMINATED"}

// executionBounds are the upper bounds of the duration buckets, in seconds, from 10 ms to 30 days.
var executionBounds = [...]float64{0.01, 0.05, 0.25, 1, 5, 15, 60, 300, 900, 3600, 6 * 3600, 86400, 7 * 86400, 30 * 86400}

// End describes the end of one execution.
type End struct {
	Definition string
	Registered bool // false for an inline definition, a job or a deleted definition
	Outcome    Outcome
	Seconds    float64
	Index      uint64 // of the log entry
}

// Definitions counts finished executions and their durations by definition and outcome, for a limited number of
// names. The zero value is ready, and is safe for concurrent use.
type Definitions struct {
	mu           sync.Mutex
	byName       map[string]*definitionCounts
	unregistered int // the entries of byName that are not registered
	others       definitionCounts
}

type definitionCounts struct {
	byOutcome  [len(outcomeLabels)]durationCounts
	registered bool
	index      uint64    // of the newest end
	idleSince  time.Time // the first scrape after that end; zero before it
}

// durationCounts sums seconds as a float, because a few thousand long executions overflow a time.Duration.
type durationCounts struct {
	buckets [len(executionBounds) + 1]uint64
	seconds float64
}

// Observe counts one execution. It allocates only for a name that gets its own series.
func (d *Definitions) Observe(e End) {
	bucket := 0
	for bucket < len(executionBounds) && e.Seconds > executionBounds[bucket] {
		bucket++
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.countsOf(e)
	c.index, c.idleSince = e.Index, time.Time{}
	c.byOutcome[e.Outcome].buckets[bucket]++
	c.byOutcome[e.Outcome].seconds += e.Seconds
}

func (d *Definitions) countsOf(e End) *definitionCounts {
	if c := d.byName[e.Definition]; c != nil {
		if e.Registered && !c.registered {
			c.registered = true
			d.unregistered--
		}
		return c
	}
	if len(d.byName) >= MaxDefinitions || !e.Registered && d.unregistered >= MaxUnregistered || e.Definition == Others {
		return &d.others
	}
	if d.byName == nil {
		d.byName = map[string]*definitionCounts{}
	}
	if !e.Registered {
		d.unregistered++
	}
	c := &definitionCounts{registered: e.Registered}
	d.byName[strings.Clone(e.Definition)] = c
	return c
}

// Samples returns the metrics, after it has dropped deleted definitions and idle unregistered names.
// isRegistered describes the state at the log index. Names with a later end are kept.
func (d *Definitions) Samples(now time.Time, index uint64, isRegistered func(name string) bool) (all []Sample) {
	var deleted []string
	for _, name := range d.registeredNames() {
		if !isRegistered(name) {
			deleted = append(deleted, name)
		}
	}
	for name, c := range d.prune(now, index, deleted) {
		all = c.appendSamples(all, name)
	}
	return all
}

func (d *Definitions) registeredNames() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, c := range d.byName {
		if c.registered {
			names = append(names, name)
		}
	}
	return names
}

// prune drops names and returns a copy of the other counts, so that Observe does not wait while samples are built.
func (d *Definitions) prune(now time.Time, index uint64, deleted []string) map[string]definitionCounts {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range deleted {
		if c := d.byName[name]; c != nil && c.registered && c.index <= index {
			delete(d.byName, name)
		}
	}
	kept := make(map[string]definitionCounts, len(d.byName)+1)
	kept[Others] = d.others
	for name, c := range d.byName {
		if c.idleSince.IsZero() {
			c.idleSince = now
		}
		if !c.registered && now.Sub(c.idleSince) >= unregisteredIdle {
			delete(d.byName, name)
			d.unregistered--
			continue
		}
		kept[name] = *c
	}
	return kept
}

// appendSamples adds a counter for every outcome, so that rate() sees the first failure of a definition. It omits
// empty histograms, because each has 17 series.
func (c *definitionCounts) appendSamples(all []Sample, name string) []Sample {
	for outcome, h := range c.byOutcome {
		upTo, count := cumulative(executionBounds[:], h.buckets[:])
		all = append(all, DefinitionEnded.Is(float64(count), name, outcomeLabels[outcome]))
		if count > 0 {
			all = append(all, DefinitionTimes.histogram(count, h.seconds, upTo, name, outcomeLabels[outcome]))
		}
	}
	return all
}
