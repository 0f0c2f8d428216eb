//go:build unix

package conformance_test

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testwait"
)

// A point is a moment at which the driver can stop a case: the start of a step, a signal, or the release
// of a step. The seed chooses one point of each case for each round of kills. A round begins when every
// case has reached its point or has ended, so one failover serves all cases. While a case waits for a
// round, all its other points wait too, so a parallel step or a retry cannot finish the case early.

// heldPollInterval keeps the cases that wait for a round from taking CPU time from the cases that it waits for.
const heldPollInterval = time.Second

// round is one simultaneous kill.
type round struct {
	leader, workers bool

	pending sync.WaitGroup // the cases that have not reached their point
	targets sync.Map       // the workers of the cases, as keys
	last    atomic.Value   // the name of the case that joined last
	done    chan struct{}
}

// planRounds gives the cases their rounds and points.
func (s *suite) planRounds(runs []*run) []*round {
	rounds := []*round{{leader: true, workers: true}, {workers: true}, {leader: true}}
	for _, round := range rounds {
		round.pending.Add(len(runs))
		round.done = make(chan struct{})
	}
	for _, r := range runs {
		r.rounds, r.chosen = rounds, s.choosePoints(r.name, len(rounds))
	}
	return rounds
}

// injectFaults runs the rounds. A case that has not reached its point within a quarter of its deadline fails.
func (s *suite) injectFaults(rounds []*round, runs []*run) {
	for i, round := range rounds {
		began := time.Now()
		timeout := time.AfterFunc(*deadline/4, func() {
			for _, r := range runs {
				r.failIfLate(i)
			}
		})
		round.pending.Wait()
		timeout.Stop()
		s.t.Logf("round %d of kills has waited %.1f s for %s", i+1, time.Since(began).Seconds(), round.last.Load())
		s.kill(round)
		close(round.done)
	}
}

// kill kills the processes of a round, and restarts them at once.
func (s *suite) kill(round *round) {
	ctx, cancel := context.WithTimeout(s.t.Context(), *deadline)
	defer cancel()
	report := func(err error) {
		if err != nil {
			s.t.Errorf("a round of kills has failed: %v", err)
		}
	}
	var all sync.WaitGroup
	if round.leader {
		all.Go(func() { report(s.killLeader(ctx)) })
	}
	if round.workers {
		for w := range round.targets.Range {
			all.Go(func() { report(w.(*worker).crash()) })
		}
	}
	all.Wait()
}

// failIfLate fails a case that has not joined a round, and lets the other cases continue.
func (r *run) failIfLate(round int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.joined <= round {
		r.missed = fmt.Errorf("the case did not reach its point for round %d of kills", round+1)
		r.joinAllLocked()
	}
}

// missedFault returns an error if a case has missed a round, or has ended before the first one.
func (r *run) missedFault() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.missed == nil && len(r.rounds) > 0 && (r.heldBy == nil || !isClosed(r.rounds[0].done)) {
		return errors.New("the case has ended before its first fault; call r.point() while its execution is open")
	}
	return r.missed
}

// choosePoints returns the number of the case's point for each round. The first round uses the first
// point, so that it also reaches the shortest cases.
func (s *suite) choosePoints(name string, rounds int) (points []int) {
	hash := fnv.New64a()
	hash.Write([]byte(name))
	random := rand.New(rand.NewPCG(s.seed, hash.Sum64()))
	for point := 0; len(points) < rounds; point += 1 + random.IntN(3) {
		points = append(points, point)
	}
	return points
}

// point is a point of the driver. It waits for the next round, if the seed has chosen this point for it.
func (r *run) point() {
	r.awaitKill()
	r.stepPoint()
}

// stepPoint is the point at the start of a step. It does not count while the case is held, because the round may kill the step.
func (r *run) stepPoint() {
	r.mu.Lock()
	if !r.heldLocked() {
		if r.joined < len(r.rounds) && r.chosen[r.joined] == r.points {
			r.heldBy = r.joinLocked()
		}
		if r.onePoint {
			r.joinAllLocked()
		}
		r.points++
	}
	r.mu.Unlock()
	r.awaitKill()
}

// held reports whether the case waits at a point.
func (r *run) held() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.heldLocked()
}

func (r *run) heldLocked() bool { return r.heldBy != nil && !isClosed(r.heldBy.done) }

// awaitKill waits for the round that holds the case, if there is one.
func (r *run) awaitKill() {
	r.mu.Lock()
	round := r.heldBy
	r.mu.Unlock()
	if round != nil {
		<-round.done
	}
}

func (r *run) joinLocked() *round {
	next := r.rounds[r.joined]
	r.joined++
	for _, w := range r.workers {
		if !r.spared {
			next.targets.Store(w, nil)
		}
	}
	next.last.Store(r.name)
	next.pending.Done()
	return next
}

func (r *run) joinAllLocked() {
	for r.joined < len(r.rounds) {
		r.joinLocked()
	}
}

// joinAll lets the remaining rounds occur at any time.
func (r *run) joinAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.joinAllLocked()
}

// skipPoints skips all points except the case's first one, so later rounds occur at any time. A case calls it before a
// long time without points, because the other cases would wait for it.
func (r *run) skipPoints() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.onePoint = true; r.joined > 0 {
		r.joinAllLocked()
	}
}

// awaitRounds is the point for all remaining rounds.
func (r *run) awaitRounds() {
	r.skipPoints()
	r.point()
	r.awaitJoined()
}

// leaveRounds exempts a case that injects its faults into a cluster of its own.
func (r *run) leaveRounds() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.joinAllLocked()
	r.rounds = nil
}

// awaitJoined waits until no round delays a step of the case.
func (r *run) awaitJoined() {
	r.mu.Lock()
	joined := r.rounds[:r.joined]
	r.mu.Unlock()
	for _, round := range joined {
		<-round.done
	}
}

// spareWorkers keeps the rounds from killing the case's workers. They still kill the leader.
func (r *run) spareWorkers() { r.spared, r.lease = true, longLease }

// until is testwait.Until for a case. It does not time out while a round holds the case.
func (r *run) until(description string, condition func() bool) {
	r.Helper()
	for met := false; !met; {
		testwait.Until(r, description, func() bool {
			met = condition()
			return met || r.held()
		})
		if !met && !syncx.Sleep(r.ctx, heldPollInterval) {
			r.Fatalf("the deadline has passed while waiting for %q", description)
		}
	}
}
