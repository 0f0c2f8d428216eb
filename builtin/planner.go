package builtin

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/builtin/cron"
	"github.com/pawlhq/pawl/builtin/zone"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// planAtOnce bounds the plans that wait for the log at a time: after a long outage every
	// schedule asks for one, and each entry takes many.
	planAtOnce = 64
	// correctEvery is how long the node that leads may not know that its machine has newer
	// zone data.
	correctEvery = time.Minute
	// settled is how long before a planned time it stays what it is: a correction takes its
	// way through the log meanwhile.
	settled = 5 * time.Second
	// maxMissed bounds the times of one schedule that are counted after an outage, and missedAtOnce
	// those that are worked out in one go.
	maxMissed, missedAtOnce = 10_000, 100
)

// Planner is the duty that tells schedules their next times, by the newest zone data that
// any leader had.
func Planner(p Proposer) Duty {
	return Duty{
		Name:  "plan schedules",
		Asked: func(a *fsm.Applied) bool { return a.Unplanned },
		Do: func(ctx context.Context, v fsm.View) error {
			return abreast(v.Unplanned(), func(u fsm.Unplanned) error { return plan(ctx, p, v, u) })
		},
	}
}

// Corrector is the duty that looks through what schedules were told before: when a term
// begins, and when the node's machine has got newer zone data.
func Corrector(p Proposer, views LeaderViews) Duty {
	return Duty{
		Name:  "update the next run times of schedules",
		Asked: func(*fsm.Applied) bool { return false },
		Do: func(ctx context.Context, v fsm.View) error {
			for seen := ""; ; {
				if now := zone.Current().Release; now != seen && v.Version() >= fsm.Version2 {
					wrong, err := correctAll(ctx, p, v, time.Now())
					if err != nil {
						return err
					}
					if wrong == 0 { // what was refused meanwhile is looked at again
						seen = now
					}
				}
				if !syncx.Sleep(ctx, correctEvery) {
					return ctx.Err()
				}
				var err error
				if v, err = views.Linearizable(ctx); err != nil {
					return err
				}
			}
		},
	}
}

// abreast does something to every schedule; one that fails holds up no other, and the first
// error is told.
func abreast[S any](all iter.Seq[S], do func(S) error) error {
	var running sync.WaitGroup
	room := make(chan struct{}, planAtOnce)
	failed := make(chan error, 1)
	for x := range all {
		room <- struct{}{}
		running.Go(func() {
			defer func() { <-room }()
			if err := do(x); err != nil {
				select {
				case failed <- err:
				default:
				}
			}
		})
	}
	running.Wait()
	select {
	case err := <-failed:
		return err
	default:
		return nil
	}
}

func plan(ctx context.Context, p Proposer, v fsm.View, u fsm.Unplanned) error {
	times, news, err := upcoming(v, u.Schedule, u.After, u.Room)
	if err != nil {
		return fmt.Errorf("schedule %s: %w", u.Schedule.Name, err)
	}
	if v.Version() < fsm.Version2 {
		news = nil // which other nodes could not read
	}
	c := &fsm.PlanSchedule{Name: u.Schedule.Name, Revision: u.Revision, Times: times, Last: len(times) < u.Room, Zones: news}
	if v.Version() >= fsm.Version4 {
		if c.Missed, err = missed(v, u); err != nil {
			return fmt.Errorf("schedule %s: %w", u.Schedule.Name, err)
		}
	}
	return ask(ctx, p, c)
}

// missed counts the times that have passed before a schedule was told of them.
func missed(v fsm.View, u fsm.Unplanned) (m fsm.Missed, err error) {
	for after, n := u.Planned, 1; after < u.After && m.Count < maxMissed; after, n = m.Last, missedAtOnce {
		times, err := Upcoming(v, u.Schedule, after, n)
		if err != nil || len(times) == 0 {
			return m, err
		}
		for _, o := range times {
			if o.At > u.After {
				return m, nil
			}
			m = fsm.Missed{Count: m.Count + 1, Last: o.At}
		}
	}
	return m, nil
}

// correctAll tells schedules their times anew where those are others by now, and says how many
// it found.
func correctAll(ctx context.Context, p Proposer, v fsm.View, now time.Time) (wrong int64, err error) {
	after := max(v.Time(), fsm.Millis(now.UnixMilli())) + fsm.Millis(settled.Milliseconds())
	var mu sync.Mutex
	told := map[string]bool{} // zones whose news are on their way
	var found atomic.Int64
	err = abreast(v.Planned(after), func(u fsm.Planned) error {
		times, news, err := upcoming(v, u.Schedule, after, u.Room)
		if err != nil {
			return fmt.Errorf("schedule %s: %w", u.Schedule.Name, err)
		}
		mu.Lock()
		news = slices.DeleteFunc(news, func(z fsm.ZoneRules) bool { return told[z.Name] })
		for _, z := range news {
			told[z.Name] = true
		}
		mu.Unlock()
		if n := len(u.Next); len(news) == 0 && n <= len(times) && slices.Equal(times[:n], u.Next) && (!u.Over || n == len(times)) {
			return nil
		}
		found.Add(1)
		return ask(ctx, p, &fsm.PlanSchedule{Name: u.Schedule.Name, Revision: u.Revision, After: after, Times: times, Last: len(times) < u.Room, Zones: news})
	})
	return found.Load(), err
}

// Upcoming gives the next times of a schedule after one, at most n, ascending: fewer when
// no more come. A time that several of its expressions have is one. Zones are taken as the
// cluster knows them that v is of.
func Upcoming(v fsm.View, s *def.Schedule, after fsm.Millis, n int) ([]fsm.Occurrence, error) {
	times, _, err := upcoming(v, s, after, n)
	return times, err
}

// upcoming gives the rules of zones besides that v does not have, or has only older ones of.
func upcoming(v fsm.View, s *def.Schedule, after fsm.Millis, n int) ([]fsm.Occurrence, []fsm.ZoneRules, error) {
	after = max(after, fsm.Millis(s.From)-1)
	var all []fsm.Occurrence
	var news []fsm.ZoneRules
	for i, c := range s.Crons {
		e, err := cron.Parse(c.Expression)
		if err != nil {
			return nil, nil, errors.New(c.Expression + " " + err.Error())
		}
		clock, err := clockOf(v, c.Zone)
		if err != nil {
			return nil, nil, fmt.Errorf("time zone %s: %w", c.Zone, err)
		}
		if z := clock.news; z != nil && !slices.ContainsFunc(news, func(x fsm.ZoneRules) bool { return x.Name == z.Name }) {
			news = append(news, *z)
		}
		at := time.UnixMilli(int64(after)).In(clock.Location)
		for range n {
			if at = e.Next(at); at.IsZero() || s.To > 0 && at.UnixMilli() > s.To {
				break
			}
			all = append(all, fsm.Occurrence{At: fsm.Millis(at.UnixMilli()), Cron: uint32(i)})
		}
	}
	slices.SortStableFunc(all, func(a, b fsm.Occurrence) int { return int(a.At - b.At) })
	all = slices.CompactFunc(all, func(a, b fsm.Occurrence) bool { return a.At == b.At })
	return all[:min(n, len(all))], news, nil
}
