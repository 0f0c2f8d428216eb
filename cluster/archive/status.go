package archive

import (
	"context"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/meter"
)

// State says whether history is complete, and if not, whether it will be. The values are part of the API.
type State string

// The states.
const (
	Complete    State = "complete"
	Copying     State = "copying"     // a reachable member has it
	Unavailable State = "unavailable" // only a member that is down or behind can have it
	Lost        State = "lost"        // no member has it
	Unknown     State = "unknown"     // the member does not report
)

// Status describes some missing history.
type Status struct {
	State   State
	Ranges  []history.Range
	Entries uint64 // in the ranges
	// Executions is the number of live executions in the segments that the ranges touch. It is exact if
	// the ranges are whole segments, and an upper bound otherwise. With Uncounted there may be any number more.
	Executions uint64
	Exact      bool
	Uncounted  bool
	// First and Last bound the times at which they finished. First is 0 if it is not known.
	First, Last fsm.Millis
}

func (h *Holdings) describe(ranges []history.Range, state State) Status {
	if len(ranges) == 0 {
		return Status{State: Complete}
	}
	s := Status{State: state, Ranges: ranges, Exact: true, First: 1<<63 - 1}
	var counted *types.Segment
	for _, r := range ranges {
		s.Entries += r.To - r.From
		for x := range overlapping(h.manifest(), r) {
			if s.Exact = s.Exact && r == rangeOf(x) && !x.Unverified; x != counted {
				s.add(x)
			}
			counted = x
		}
	}
	return s
}

func (s *Status) add(x *types.Segment) {
	for i := range x.Groups {
		if g := &x.Groups[i]; x.Needs(g) {
			s.Executions += g.Live
			s.Exact = s.Exact && !g.Expiring
			s.Uncounted = s.Uncounted || g.First == 0
			s.First, s.Last = min(s.First, g.First.Millis()), max(s.Last, g.Last.Millis())
		}
	}
}

// Extent names the missing executions, as a noun phrase.
func (s Status) Extent() string {
	at := func(t fsm.Millis) string { return time.UnixMilli(int64(t)).UTC().Format(time.RFC3339) }
	if s.Uncounted {
		return fmt.Sprintf("the executions archived by %d log entries until %s", s.Entries, at(s.Last))
	}
	number := fmt.Sprint(s.Executions, " archived executions")
	if s.Executions == 1 {
		number = "1 archived execution"
	}
	if !s.Exact {
		number = "up to " + number
	}
	return fmt.Sprintf("%s that finished from %s to %s", number, at(s.First), at(s.Last))
}

// String says what is missing and what the operator can do.
func (s Status) String() string {
	switch s.State {
	case Copying:
		return "copying " + s.Extent() + " from other nodes"
	case Unavailable:
		return "only a node that is down or behind can have " + s.Extent() + "; start that node, or run `pawl backup refill` if its disk is lost"
	case Lost:
		return "all nodes have lost " + s.Extent() + "; run `pawl backup refill`, or `pawl cluster accept-loss`"
	}
	return string(s.State)
}

// Status returns the history that this node lacks. Missing history that no reachable member has comes first.
func (a *Archive) Status() Status {
	a.current()
	h := a.Holdings()
	if s := h.Missing(); s.State != Complete {
		return s
	}
	return h.Own()
}

// incomplete is the error of a call that depends on a gap.
func (a *Archive) incomplete() error {
	s := a.Status()
	if s.State == Complete || s.State == Unknown {
		return &fsm.IncompleteHistoryError{Reason: "a damaged block is being repaired"}
	}
	return &fsm.IncompleteHistoryError{Reason: s.String()}
}

// AcceptLoss gives up the history that no reachable member has, and describes it. It refuses history that is
// only Unavailable, unless force is set. The caller has caught up with the leader.
func (a *Archive) AcceptLoss(ctx context.Context, force, dryRun bool) (Status, error) {
	a.current()
	s := a.Holdings().Missing()
	if s.State == Unavailable && !force {
		return s, &fsm.Rejection{Code: fsm.Conflict, Message: "a node that is down or behind may still have " + s.Extent() +
			": start it and wait, or use --force to accept the loss"}
	}
	for i := 0; i < len(s.Ranges) && !dryRun; i++ {
		out, err := a.node.Propose(ctx, &fsm.Command{Body: &fsm.AcceptLoss{From: s.Ranges[i].From, To: s.Ranges[i].To}})
		if err == nil && out.Result.Rejection != nil {
			err = out.Result.Rejection
		}
		if err != nil {
			return s, err
		}
		a.log.Warn("loss of history accepted", "from", s.Ranges[i].From+1, "to", s.Ranges[i].To)
	}
	return s, nil
}

// Usage returns the disk space of this node's history, and the history that this node lacks.
func (a *Archive) Usage() (history.Usage, Status) {
	a.current()
	return a.store.Usage(), a.Holdings().Own()
}

// Metrics returns the metrics of the history.
func (a *Archive) Metrics() []meter.Sample {
	u, own := a.Usage()
	missing := map[State]float64{}
	s := a.Holdings().Missing()
	missing[s.State] = float64(s.Entries)
	return []meter.Sample{
		meter.HistorySize.Is(float64(u.Executions)), meter.HistoryBytes.Is(float64(u.Bytes)), meter.HistoryOldest.Is(float64(u.Oldest) / 1000),
		meter.HistoryHoles.Is(float64(own.Entries)), meter.HistoryUnavailable.Is(missing[Unavailable]), meter.HistoryLost.Is(missing[Lost]),
		meter.HistoryDamages.Is(float64(u.Damages)), meter.HistoryScrubbed.Is(float64(a.scrubbed.Load())),
	}
}
