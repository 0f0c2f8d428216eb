package transport

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// failingFor is the time window for counting failures. maxFailing limits the definitions that are listed.
	failingFor = time.Hour
	maxFailing = 10
	// failingShare is how long a count is cached, as a multiple of the time that counting took. Counting
	// therefore uses at most 1/failingShare of a core, regardless of the number of requests.
	failingShare = 10
)

// failures caches the last count of failed executions.
type failures struct {
	turn  chan struct{} // capacity 1; guards the other fields
	last  *apiv1.ActivityResponse
	until time.Time
}

// Activity returns the cluster's recent activity.
func (c *cluster) Activity(ctx context.Context, _ *apiv1.ActivityRequest) (*apiv1.ActivityResponse, error) {
	f, err := c.failing(ctx)
	if err != nil {
		return nil, readError(err)
	}
	resp := &apiv1.ActivityResponse{Failing: f.Failing, FailingQuery: f.FailingQuery, FailingPartial: f.FailingPartial, Position: f.Position}
	millis := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	for _, s := range c.s.deps.Overview.Activity() {
		resp.Samples = append(resp.Samples, &apiv1.ActivitySample{
			Time: instant(s.End), Started: s.Started, Completed: s.Completed, Failed: s.Failed, Tasks: s.Tasks,
			CommitP50Millis: millis(s.CommitP50), CommitP99Millis: millis(s.CommitP99),
			QueueP50Millis: millis(s.QueueP50), QueueP99Millis: millis(s.QueueP99),
		})
	}
	return resp, nil
}

// failing returns a response without samples. The caller must not modify it.
func (c *cluster) failing(ctx context.Context) (*apiv1.ActivityResponse, error) {
	f := c.failures
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if begun := time.Now(); !begun.Before(f.until) {
		f.last = c.countFailing(context.WithoutCancel(ctx)) // other requests share the result
		f.until = begun.Add(failingShare * time.Since(begun))
	}
	return f.last, nil
}

func (c *cluster) countFailing(ctx context.Context) *apiv1.ActivityResponse {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	v, _ := c.s.gate.Stale()
	v = c.s.present(v)
	since := time.UnixMilli(int64(v.Time())).Add(-failingFor).Truncate(time.Minute)
	query := "status IN (FAILED, TIMED_OUT) AND endTime >= " + since.UTC().Format(time.RFC3339)
	all, partial, err := v.TallyDefinitions(fsm.Query{Where: query, Past: c.s.past(ctx, v)})
	// If the history is unreadable, still return the other data, because the user may be looking for the cause.
	resp := &apiv1.ActivityResponse{FailingQuery: query, FailingPartial: partial || err != nil || ctx.Err() != nil, Position: position(v).String()}
	for _, d := range all[:min(len(all), maxFailing)] {
		resp.Failing = append(resp.Failing, &apiv1.FailingDefinition{Name: validText(d.Name), Failed: int64(d.Count), Reason: validText(d.Reason)})
	}
	return resp
}
