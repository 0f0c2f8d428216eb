package load

import (
	"slices"
	"time"
)

// Figures is what a benchmark found.
type Figures struct {
	Machine Machine `json:"machine"`
	Search  Search  `json:"search"`
	Soak    []Round `json:"soak,omitempty"`
	Purge   *Purge  `json:"purge,omitempty"`
	Secure  bool    `json:"secure"` // the cluster had keys, TLS and access control
	Loads   []Load  `json:"loads"`
	REST    []Load  `json:"rest"`
	// These five are nil when they were left out.
	CatchUp     *CatchUp  `json:"catch_up,omitempty"`
	Shapes      *Shapes   `json:"shapes,omitempty"`
	Overload    *Overload `json:"overload,omitempty"` // over REST
	SDKOverload *Overload `json:"sdk_overload,omitempty"`
	Timers      *Timers   `json:"timers,omitempty"`
	// GapP50 and GapMax are from the SIGKILL of a leader to the first acknowledgement
	// of a start that was asked for after it.
	Kills  int     `json:"kills"`
	GapP50 float64 `json:"gap_p50_ms"`
	GapMax float64 `json:"gap_max_ms"`
	// BytesPerWaiting is resident memory of one node for each execution that waits.
	BytesPerWaiting int64 `json:"bytes_per_waiting_execution"`
	BinaryBytes     int64 `json:"binary_bytes"`
	// Functions is set only by a benchmark of durable functions.
	Functions *Functions `json:"functions,omitempty"`
	// Policies is set only by a benchmark of policies.
	Policies *Policies `json:"policies,omitempty"`
	// Incidents is set only by a benchmark of an outage.
	Incidents []Incident `json:"incidents,omitempty"`
	// AtRest is missing when no waiting executions were asked for.
	AtRest *AtRest `json:"at_rest,omitempty"`
}

// Load is one closed loop of three-step executions.
type Load struct {
	// Door is the node that all clients speak to, "leader" or "follower"; empty for the SDK,
	// which finds its way.
	Door        string  `json:"door,omitempty"`
	InFlight    int     `json:"in_flight"`
	Executions  int     `json:"executions"`
	StepsPerSec float64 `json:"steps_per_second"`
	Millis      struct {
		P50 float64 `json:"p50"`
		P99 float64 `json:"p99"`
	} `json:"execution_ms"`
	// NodesCPU is of all three nodes, OthersCPU of worker and driver.
	NodesCPU  float64 `json:"nodes_cpu_s_per_1000_steps"`
	OthersCPU float64 `json:"worker_and_driver_cpu_s_per_1000_steps"`
	// Flushes are disk cache flushes of the whole machine per execution, -1 when the
	// kernel does not tell.
	Flushes float64 `json:"flushes_per_execution"`
}

// span is the time from the start to the end of an execution or a measurement.
type span struct{ start, end time.Time }

func (s span) duration() time.Duration { return s.end.Sub(s.start) }

// overlap returns the time that both spans share. It is negative if there is a gap between them.
func (s span) overlap(other span) time.Duration {
	return min(s.duration(), other.end.Sub(s.start)) - max(0, other.start.Sub(s.start))
}

// summary counts each execution with the fraction of its time that lies in the interval. Executions tend to
// end in waves, so a count of their ends would depend on where the interval cuts a wave.
func summary(inFlight int, spans []span, interval span, before, after meter) Load {
	var took []time.Duration
	var executions float64
	for _, s := range spans {
		if inside := s.overlap(interval); inside > 0 {
			took = append(took, s.duration())
			executions += inside.Seconds() / s.duration().Seconds()
		}
	}
	slices.Sort(took)
	if len(took) == 0 {
		return Load{InFlight: inFlight, Flushes: -1}
	}
	steps := 3 * executions
	l := Load{InFlight: inFlight, Executions: len(took), StepsPerSec: steps / interval.duration().Seconds()}
	l.Millis.P50, l.Millis.P99 = quantile(took, 0.5), quantile(took, 0.99)
	l.NodesCPU = 1000 * (after.nodes - before.nodes).Seconds() / steps
	l.OthersCPU = 1000 * (after.others - before.others).Seconds() / steps
	l.Flushes = -1
	if before.flushes >= 0 {
		l.Flushes = float64(after.flushes-before.flushes) / executions
	}
	return l
}

// quantile is in milliseconds; 0 for no samples.
func quantile(sorted []time.Duration, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	i := min(int(q*float64(len(sorted))), len(sorted)-1)
	return float64(sorted[i].Microseconds()) / 1000
}
