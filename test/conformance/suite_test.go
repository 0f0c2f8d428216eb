//go:build unix

package conformance_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// The response timeouts of task types, in seconds. A case that loses leases waits for shortLease.
	// No lease expires by accident within longLease.
	shortLease = 2
	longLease  = 60

	// Many cases start their own workers. Too many starts at once delay the cases that check timers and shutdowns.
	maxParallelCases = 12

	// slotsWithFaults lets a shared worker run the held steps of all cases, and the steps that a round still waits for.
	slotsWithFaults = 1000
)

// suite runs the cases of one language, rule set and mode on one cluster.
type suite struct {
	t     *testing.T
	rules rules
	mode  mode
	seed  uint64
	programs
	cluster
	client *pawl.Client
	driver string // the URL of the driver

	// Most cases use one of these workers, because a program may take a second to start. The mode faults
	// kills shared. It does not kill stable, whose cases depend on the number of attempts.
	shared, stable *worker

	workerIDs atomic.Int32
	runs      sync.Map // *run by name
}

// commonCode is the code of the shared workers. Version 2 of fragile is a second deployment.
var commonCode = code{
	Functions: []function{{Name: "main", Requests: true}, {Name: "reverse", Variant: 1},
		{Name: "fragile"}, {Name: "fragile", Version: 2, Variant: 1}, {Name: "brittle"}, {Name: "brittle", Version: 2, Variant: 1}},
	Entities:   []entity{{Name: "Account"}, {Name: "Upgraded", Variant: 1}},
	StepDomain: "host",
	Steps: slices.Concat(driven("a", "b", "c", "undo", "a__2", "limited", "flaky", "twice", "slow", "timed"),
		[]step{{Name: "echo", Kind: "echo"}, {Name: "typed", Kind: "sample"}, {Name: "pay", Kind: "driven", Compensation: "undo"}}, inlineSteps),
}

func newSuite(t *testing.T, rules rules, m mode, p programs, c cluster) *suite {
	s := &suite{t: t, rules: rules, mode: m, seed: seed.Of(t), programs: p, cluster: c}
	ctx, cancel := context.WithTimeout(t.Context(), *deadline)
	defer cancel()
	s.client = c.dial(ctx, t, pawl.WithAddresses(c.addresses...))

	mux := http.NewServeMux()
	mux.HandleFunc("POST /steps/{worker}", s.serveStep)
	mux.HandleFunc("GET /greeting", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"hello":"world"}`) })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.driver = server.URL
	return s
}

func (s *suite) runCases(cases []func(*run)) {
	s.newRun("setup").execute(s.t, func(r *run) {
		// Executions are archived after a second, so the cases also read and change archived executions.
		_, err := s.client.Retention().SetMemory(r.ctx, &apiv1.SetMemoryRequest{Seconds: 1})
		check(r, err)
		c := commonCode
		if s.mode == faults {
			c.Concurrency = slotsWithFaults
		}
		s.shared = r.deploy(c)
		r.prefix, r.lease = "stable_", longLease
		s.stable = r.deploy(c)
	})
	var first, second []func(*run)
	for _, c := range cases {
		if s.mode == faults && slices.ContainsFunc(heavyCases, func(heavy func(*run)) bool { return caseName(heavy) == caseName(c) }) {
			second = append(second, c)
		} else {
			first = append(first, c)
		}
	}
	s.runInParallel(first)
	s.runInParallel(second)
	for _, w := range []*worker{s.shared, s.stable} {
		if !w.running() {
			s.t.Errorf("a shared worker has exited:\n%s", w.log.tail())
		}
	}
}

func (s *suite) runInParallel(cases []func(*run)) {
	var runs []*run
	for _, c := range cases {
		runs = append(runs, s.newRun(caseName(c)))
	}
	var all sync.WaitGroup
	slots := make(chan struct{}, maxParallelCases)
	if s.mode == faults && len(cases) > 0 {
		slots = make(chan struct{}, len(cases)) // Each round of kills waits for every case.
		rounds := s.planRounds(runs)
		all.Go(func() { s.injectFaults(rounds, runs) })
	}
	for i, r := range runs {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			defer r.joinAll() // also if the flag -run excludes the case
			s.t.Run(r.name, func(t *testing.T) { r.execute(t, cases[i]) })
		})
	}
	all.Wait()
}

func (s *suite) newRun(name string) *run {
	r := &run{
		suite: s, name: name, prefix: "shared_", lease: longLease,
		gates: map[string]chan struct{}{}, replies: map[string]func(start) string{},
	}
	if s.shared != nil {
		r.workers = []*worker{s.shared}
	}
	if s.mode == faults {
		r.lease = shortLease
	}
	s.runs.Store(name, r)
	return r
}

// serveStep receives the start of a step, and responds with the script that ends it.
func (s *suite) serveStep(w http.ResponseWriter, req *http.Request) {
	var body start
	if err := json.NewDecoder(req.Body).Decode(&body); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r, ok := s.runs.Load(body.Test)
	if !ok {
		s.t.Errorf("step %s started for the unknown test %q", body.Step, body.Test)
		http.NotFound(w, req)
		return
	}
	if body.URL != "" {
		r.(*run).addURL(body.URL)
		fmt.Fprint(w, "null")
		return
	}
	body.worker, _ = strconv.Atoi(req.PathValue("worker"))
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, r.(*run).control(body))
}
