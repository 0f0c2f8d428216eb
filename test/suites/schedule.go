package main

import "slices"

// class says how a suite shares the machine.
type class int

const (
	// exclusive suites run last, and nothing runs beside them. A suite that checks a latency needs this class.
	exclusive class = iota
	// busy suites depend on real time and can use every core. Only work of a low priority runs beside them.
	busy
	// waits suites depend on real time, but mostly wait. Up to waitingSuites of them run at once.
	waits
	// compute suites do not depend on real time. They run one at a time, at the lowest priority.
	compute
)

// waitingSuites is sized for two cores.
const waitingSuites = 2

func (c class) String() string { return [...]string{"exclusive", "busy", "waits", "compute"}[c] }

// stage is the next step of a job.
type stage int

const (
	downloading stage = iota
	building
	running
	finished
)

// job is the progress of one suite.
type job struct {
	suite
	stage stage
	// active is true while a goroutine runs the stage. That goroutine owns the result.
	active bool
	result
}

// nextJob returns a job whose stage can start now, or nil. Downloads, builds and compute suites each form a queue that
// runs one job at a time, so two processes never make the same target. The suites that depend on real time start in
// the order of the table.
func nextJob(jobs []*job) *job {
	for _, queued := range []func(*job) bool{
		func(j *job) bool { return j.stage == downloading },
		func(j *job) bool { return j.stage == building },
		func(j *job) bool { return j.class == compute && canRun(j, jobs) },
	} {
		if j := firstIfIdle(jobs, queued); j != nil {
			return j
		}
	}
	if j := nextRealTimeJob(jobs); j != nil {
		return j
	}
	return firstIfIdle(jobs, func(j *job) bool { return j.active || canRun(j, jobs) })
}

// firstIfIdle returns the first job of a queue, unless one of its jobs is active.
func firstIfIdle(jobs []*job, queued func(*job) bool) *job {
	first := slices.IndexFunc(jobs, queued)
	if first < 0 || slices.ContainsFunc(jobs, func(j *job) bool { return j.active && queued(j) }) {
		return nil
	}
	return jobs[first]
}

func nextRealTimeJob(jobs []*job) (next *job) {
	slots, free := map[class]int{waits: 1, busy: waitingSuites}, waitingSuites
	for _, j := range jobs {
		switch {
		case slots[j.class] == 0 || !canRun(j, jobs):
		case j.active:
			free -= slots[j.class]
		case next == nil:
			next = j
		}
	}
	if next == nil || slots[next.class] > free {
		return nil
	}
	return next
}

// canRun reports whether a job is built, and does not wait for the results of shortSuite.
func canRun(j *job, jobs []*job) bool {
	shortIsOpen := func(x *job) bool { return x.target == shortSuite && x.stage != finished }
	return j.stage == running && !(j.afterShort && slices.ContainsFunc(jobs, shortIsOpen))
}
