package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/workload"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Outcome is the result of a run.
type Outcome string

// The outcomes.
const (
	Valid     Outcome = "valid"      // every guarantee was tested and held
	Violated  Outcome = "violated"   // a guarantee was violated
	NotProven Outcome = "not proven" // the faults had no effect, or a check was inconclusive
)

// Report holds the checked results of a run.
type Report struct {
	Outcome Outcome `json:"outcome"`
	// Why describes each violation or unproven point for a human reader.
	Why          []string           `json:"why"`
	Acknowledged int                `json:"acknowledged"` // to clients and workers
	Promises     []workload.Finding `json:"promises"`
	Orders       *judge.Verdict     `json:"verdict_on_orders,omitempty"`
	Outages      []Outage           `json:"outages"`
	Rate         []int              `json:"acknowledged_by_second"`
	// MissingFaults lists the requested faults that were not injected or had no observed effect.
	MissingFaults []string `json:"missing_faults"`
	// CheckerFailed is set if the run is inconclusive because a checker missed its injected false result.
	CheckerFailed bool `json:"checker_failed"`
	*Evidence
}

// MarshalJSON omits the raw evidence, which is stored in a separate file.
func (r *Report) MarshalJSON() ([]byte, error) {
	type plain Report // without this method
	e := *r.Evidence
	e.Orders, e.History, e.Twin = nil, nil, nil
	short := plain(*r)
	short.Evidence = &e
	return json.Marshal(short)
}

// Line returns a one-line summary.
func (r *Report) Line() string {
	if r.Outcome != Valid {
		return fmt.Sprintf("%s: %s", r.Outcome, r.Why[0])
	}
	return fmt.Sprintf("%s: acknowledged %d, lost 0, done twice 0", r.Outcome, r.Acknowledged)
}

// Sharp returns how many injected false results the checkers detected in this run, and how many were injected.
func (r *Report) Sharp() (found, told int) {
	for _, p := range r.Promises {
		if told++; p.Sharp {
			found++
		}
	}
	return found, told
}

// silence returns the longest gap between acknowledgements that overlaps the interval between from and to.
func silence(acks []int64, from, to int64) int64 {
	var most int64
	for i := 1; i < len(acks); i++ {
		if acks[i] > from && acks[i-1] < to {
			most = max(most, acks[i]-acks[i-1])
		}
	}
	return most
}

// rate counts acknowledgements by second.
func rate(acks []int64, began int64) []int {
	var out []int
	for _, at := range acks {
		second := int(max(0, at-began) / 1000)
		for len(out) <= second {
			out = append(out, 0)
		}
		out[second]++
	}
	return out
}

// equalWithin limits the wait until all nodes have applied the whole log.
const equalWithin = 30 * time.Second

// equal reports whether all nodes have the same state.
func equal(ctx context.Context, f *fleet.Fleet) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, equalWithin)
	defer cancel()
	for {
		var first *apiv1.ClusterStatusResponse
		same, together := true, true
		for _, p := range f.Nodes {
			st, err := apistub.NewClusterServiceClient(f.HTTPClient(), "http://"+p.Client).Status(ctx, &apiv1.ClusterStatusRequest{})
			if err != nil {
				return false, fmt.Errorf("ask %s for its state: %w", p.Name, err)
			}
			if first == nil {
				first = st
			}
			together = together && st.Applied == first.Applied
			same = same && st.Digest == first.Digest
		}
		if together {
			return same, nil
		}
		if err := workload.Pause(ctx, 50*time.Millisecond); err != nil {
			return false, errors.New("the nodes did not become idle, so their states cannot be compared")
		}
	}
}
