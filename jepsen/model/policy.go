package model

import (
	"cmp"
	"slices"
)

// KeyedPolicy is the model's form of a policy with task types. Times are milliseconds.
type KeyedPolicy struct {
	Name  string
	Types []string
	Field string // the input field that is the key; empty for one shared count
	Fair  bool
	// Concurrency is negative for no limit, and Rate is 0 for none.
	Concurrency, Rate int
	Window            int64
	Weights           map[string]int // by key; 1 for the others
	// Failures is 0 without a circuit breaker, and MaxPause is 0 if Retry-After is ignored.
	Failures, Of, Probes    int
	Open, MaxOpen, MaxPause int64
	FailsFast               bool
}

// Job is an execution with one step, as the Dispatcher sees it.
type Job struct {
	Number   int // ascends with the time of the start
	Type     string
	Input    map[string]string
	Priority int
	// Status is SCHEDULED, IN_PROGRESS, COMPLETED or FAILED. Attempts counts its tasks.
	Status   string
	Attempts int

	rank, firstReady int64
	lease, spared    int
	lane             *typeLane
}

// Dispatcher decides which job a worker gets under a set of policies. It keeps no counts and no index: each
// decision scans all jobs and all past leases.
type Dispatcher struct {
	Now int64
	// Queues has the queue of each type, and TypeLimits has its concurrentExecLimit.
	Queues     map[string]string
	TypeLimits map[string]int
	Retries    int
	Jobs       []*Job

	policies []*KeyedPolicy
	keys     map[policyKey]*keyState
	lanes    map[string]*typeLane // by type
	nextLane map[string]uint32    // by queue
	leases   int
	created  map[string]int // the number of leases before each policy
}

type policyKey struct{ policy, key string }

// keyState is the history of one key.
type keyState struct {
	grants                 []int64
	results                []bool // true for a failure
	lastResult             int64
	tripped                bool
	firstProbe, since      int // lease numbers
	probe, successes       int
	until, openFor         int64
	pausedUntil, heldUntil int64
}

// typeLane exists while a type with a policy or a limit has ready jobs.
type typeLane struct {
	number uint32
	clock  int
	tags   map[policyKey]int
	fair   map[*Job]policyKey
}

// NewDispatcher returns a Dispatcher without policies and jobs.
func NewDispatcher(now int64, queues map[string]string, typeLimits map[string]int, retries int) *Dispatcher {
	return &Dispatcher{Now: now, Queues: queues, TypeLimits: typeLimits, Retries: retries,
		keys: map[policyKey]*keyState{}, lanes: map[string]*typeLane{}, nextLane: map[string]uint32{}, created: map[string]int{}}
}

const (
	priorityStep = 3_600_000
	fairStride   = 1 << 20
)

func (p *KeyedPolicy) keyOf(j *Job) policyKey { return policyKey{p.Name, j.Input[p.Field]} }

func (p *KeyedPolicy) stride(k policyKey) int { return fairStride / cmp.Or(p.Weights[k.key], 1) }

func (d *Dispatcher) policiesOf(taskType string) []*KeyedPolicy {
	return slices.DeleteFunc(slices.Clone(d.policies), func(p *KeyedPolicy) bool { return !slices.Contains(p.Types, taskType) })
}

func (d *Dispatcher) fairPolicy(taskType string) *KeyedPolicy {
	for _, p := range d.policiesOf(taskType) {
		if p.Fair {
			return p
		}
	}
	return nil
}

func (d *Dispatcher) state(k policyKey) *keyState {
	if d.keys[k] == nil {
		d.keys[k] = &keyState{}
	}
	return d.keys[k]
}

func (d *Dispatcher) count(matches func(*Job) bool) (n int) {
	for _, j := range d.Jobs {
		if matches(j) {
			n++
		}
	}
	return n
}

// Put registers or replaces a policy. If it has no types, it is deleted.
func (d *Dispatcher) Put(p *KeyedPolicy) {
	old := &KeyedPolicy{}
	if i := slices.IndexFunc(d.policies, func(x *KeyedPolicy) bool { return x.Name == p.Name }); i >= 0 {
		old = d.policies[i]
		d.policies = slices.Delete(d.policies, i, i+1)
	} else {
		d.created[p.Name] = d.leases
	}
	d.policies = append(d.policies, p)
	if !slices.Equal(old.Types, p.Types) || old.Field != p.Field || old.Fair != p.Fair || old.FailsFast != p.FailsFast {
		for _, j := range d.Jobs {
			if j.Status == "SCHEDULED" && (slices.Contains(old.Types, j.Type) || slices.Contains(p.Types, j.Type)) {
				d.leave(j)
				d.enter(j)
			}
		}
	}
	d.settle()
}

// Hold holds a key until a time. The time 0 releases the key and resets its breaker.
func (d *Dispatcher) Hold(policy, key string, until int64) {
	s := d.state(policyKey{policy, key})
	if s.heldUntil = until; until == 0 {
		*s = keyState{grants: s.grants, since: d.leases + 1}
	}
	d.settle()
}

// Wait lets time pass.
func (d *Dispatcher) Wait(millis int64) {
	d.Now += millis
	d.settle()
}

// Start adds a job.
func (d *Dispatcher) Start(j *Job) {
	j.Number, j.firstReady, j.rank = len(d.Jobs), d.Now, d.Now-int64(j.Priority)*priorityStep
	d.Jobs = append(d.Jobs, j)
	j.Attempts++
	d.enter(j)
	d.settle()
}

// End ends an open job without a result.
func (d *Dispatcher) End(j *Job) {
	d.leave(j)
	d.abandon(j)
	j.Status = "FAILED"
	d.settle()
}

func (d *Dispatcher) shared(taskType string) bool { return d.Queues[taskType] != taskType }

func (d *Dispatcher) enter(j *Job) {
	j.Status = "SCHEDULED"
	if len(d.policiesOf(j.Type)) == 0 && (d.TypeLimits[j.Type] == 0 || !d.shared(j.Type)) {
		return
	}
	if d.lanes[j.Type] == nil {
		number := uint32(1)
		for d.count(func(o *Job) bool {
			return o.lane != nil && o.lane.number == number && d.Queues[o.Type] == d.Queues[j.Type]
		}) > 0 {
			number++
		}
		d.lanes[j.Type] = &typeLane{number: number, tags: map[policyKey]int{}, fair: map[*Job]policyKey{}}
	}
	j.lane = d.lanes[j.Type]
	if p := d.fairPolicy(j.Type); p != nil {
		k := p.keyOf(j)
		if j.lane.fair[j] = k; j.lane.tags[k] == 0 {
			j.lane.tags[k] = j.lane.clock + p.stride(k)
		}
	}
}

func (d *Dispatcher) leave(j *Job) {
	lane := j.lane
	if j.lane = nil; lane == nil {
		return
	}
	k := lane.fair[j]
	delete(lane.fair, j)
	if d.count(func(o *Job) bool { return lane.fair[o] == k }) == 0 {
		delete(lane.tags, k)
	}
	if d.count(func(o *Job) bool { return o.lane == lane }) == 0 {
		delete(d.lanes, j.Type)
	}
}

// isOpen reports whether a hold or the breaker gives a key no permit.
func (d *Dispatcher) isOpen(s *keyState) bool {
	return s.heldUntil > d.Now || s.tripped && s.until > d.Now
}

func (d *Dispatcher) mayLease(j *Job) bool {
	if most := d.TypeLimits[j.Type]; most > 0 && d.count(func(o *Job) bool { return o.Status == "IN_PROGRESS" && o.Type == j.Type }) >= most {
		return false
	}
	for _, p := range d.policiesOf(j.Type) {
		k := p.keyOf(j)
		s := d.state(k)
		running := d.count(func(o *Job) bool {
			return o.Status == "IN_PROGRESS" && slices.Contains(p.Types, o.Type) && p.keyOf(o) == k
		})
		recent := len(slices.DeleteFunc(slices.Clone(s.grants), func(at int64) bool { return at <= d.Now-p.Window }))
		if p.Concurrency >= 0 && running >= p.Concurrency || p.Rate > 0 && recent >= p.Rate || d.isOpen(s) || s.pausedUntil > d.Now {
			return false
		}
	}
	return true
}

func (j *Job) laneNumber() uint32 {
	if j.lane == nil {
		return 0
	}
	return j.lane.number
}

func (j *Job) tag() int {
	if j.lane == nil {
		return 0
	}
	return j.lane.tags[j.lane.fair[j]]
}

// Lease leases the next job of a queue, or returns nil if no job has all its permits.
func (d *Dispatcher) Lease(queue string) *Job {
	byRank := func(a, b *Job) int { return cmp.Or(cmp.Compare(a.rank, b.rank), a.Number-b.Number) }
	first, turns := map[uint32]*Job{}, false // of each lane
	for _, j := range d.Jobs {
		if j.Status != "SCHEDULED" || d.Queues[j.Type] != queue {
			continue
		}
		turns = turns || d.shared(j.Type) && j.tag() != 0
		if o := first[j.laneNumber()]; d.mayLease(j) && (o == nil || cmp.Or(j.tag()-o.tag(), byRank(j, o)) < 0) {
			first[j.laneNumber()] = j
		}
	}
	var next *Job
	for number, j := range first { // both orders are total, so the order of the map does not matter
		if next == nil || turns && number-d.nextLane[queue] < next.laneNumber()-d.nextLane[queue] || !turns && byRank(j, next) < 0 {
			next = j
		}
	}
	if next == nil {
		return nil
	}
	if turns {
		d.nextLane[queue] = next.laneNumber() + 1
	}
	d.grant(next)
	d.settle()
	return next
}

func (d *Dispatcher) grant(j *Job) {
	if p := d.fairPolicy(j.Type); p != nil {
		j.lane.clock = max(j.lane.clock, j.tag())
		j.lane.tags[p.keyOf(j)] = j.lane.clock + p.stride(p.keyOf(j))
	}
	d.leave(j)
	d.leases++
	j.Status, j.lease = "IN_PROGRESS", d.leases
	for _, p := range d.policiesOf(j.Type) {
		s := d.state(p.keyOf(j))
		if s.grants = append(s.grants, d.Now); s.tripped {
			s.probe, s.until = j.lease, d.Now+p.Open
		}
	}
}

// settle fails the jobs that must not wait, and deletes the history of keys that nothing needs.
func (d *Dispatcher) settle() {
	used := map[policyKey]bool{}
	for _, j := range d.Jobs {
		policies := d.policiesOf(j.Type)
		if j.Status == "SCHEDULED" && slices.ContainsFunc(policies, func(p *KeyedPolicy) bool { return p.FailsFast && d.isOpen(d.state(p.keyOf(j))) }) {
			d.leave(j)
			j.Status = "FAILED"
		}
		for _, p := range policies {
			used[p.keyOf(j)] = used[p.keyOf(j)] || j.Status == "SCHEDULED" || j.Status == "IN_PROGRESS"
		}
	}
	for _, p := range d.policies {
		for k, s := range d.keys {
			if k.policy == p.Name && !used[k] && s.expiry(p) <= d.Now {
				delete(d.keys, k)
			}
		}
	}
}

func (s *keyState) expiry(p *KeyedPolicy) int64 {
	at := max(s.pausedUntil, s.heldUntil)
	if len(s.grants) > 0 && p.Rate > 0 {
		at = max(at, s.grants[len(s.grants)-1]+p.Window)
	}
	if s.tripped || len(s.results) > 0 {
		at = max(at, max(s.until, s.lastResult)+p.MaxOpen)
	}
	return at
}
