//go:build unix

package conformance_test

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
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
	// faultPoints is the number of points at the start of a case among which the seed chooses.
	faultPoints = 4
)

// suite runs the cases of one language and mode on one cluster.
type suite struct {
	t    *testing.T
	mode mode
	seed uint64
	programs
	cluster
	client *pawl.Client
	driver string // the URL of the driver

	// Most cases use one of these workers, because a program may take a second to start. The mode faults
	// kills shared. It does not kill stable, whose cases depend on the number of attempts.
	shared, stable *worker

	leaderFault fault
	workerIDs   atomic.Int32
	runs        sync.Map // *run by name
}

// commonCode is the code of the shared workers. Version 2 of fragile is a second deployment.
var commonCode = code{
	Functions: []function{{Name: "main"}, {Name: "fragile"}, {Name: "fragile", Version: 2, Variant: 1}, {Name: "brittle"}, {Name: "brittle", Version: 2, Variant: 1}},
	Steps: append(driven("a", "b", "c", "undo", "a__2", "limited", "flaky", "twice", "slow", "timed"),
		step{Name: "echo", Kind: "echo"}, step{Name: "typed", Kind: "sample"}),
}

func newSuite(t *testing.T, m mode, p programs, c cluster) *suite {
	s := &suite{t: t, mode: m, seed: seed.Of(t), programs: p, cluster: c}
	ctx, cancel := context.WithTimeout(t.Context(), *deadline)
	defer cancel()
	s.client = dial(ctx, t, pawl.WithAddresses(c.addresses...))

	mux := http.NewServeMux()
	mux.HandleFunc("POST /steps/{worker}", s.serveStep)
	mux.HandleFunc("GET /greeting", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"hello":"world"}`) })
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.driver = server.URL
	return s
}

func (s *suite) runCases(cases []func(*run)) {
	setup := s.newRun(s.t, "setup")
	// Executions are archived after a second, so the cases also read and change archived executions.
	_, err := s.client.Retention().SetMemory(setup.ctx, &apiv1.SetMemoryRequest{Seconds: 1})
	check(s.t, err)
	setup.prefix = "shared_"
	s.shared = setup.deploy(commonCode)
	setup.prefix, setup.lease = "stable_", longLease
	s.stable = setup.deploy(commonCode)

	var all sync.WaitGroup
	for _, c := range cases {
		all.Go(func() {
			s.t.Run(caseName(c), func(t *testing.T) { s.newRun(t, caseName(c)).execute(c) })
		})
	}
	all.Wait()
	for _, w := range []*worker{s.shared, s.stable} {
		if !w.running() {
			s.t.Errorf("a shared worker has exited:\n%s", w.log.tail())
		}
	}
	if s.mode == faults {
		s.t.Logf("killed the leader %d times and the shared worker %d times", s.leaderFault.count, s.shared.fault.count)
	}
}

func (s *suite) newRun(t *testing.T, name string) *run {
	ctx, cancel := context.WithTimeout(t.Context(), *deadline)
	t.Cleanup(cancel)
	r := &run{
		T: t, suite: s, ctx: ctx, name: name, prefix: "shared_", lease: longLease,
		gates: map[string]chan struct{}{}, replies: map[string]func(start) string{}, killWorkerAt: -1, killLeaderAt: -1,
	}
	if s.shared != nil {
		r.workers = []*worker{s.shared}
	}
	if s.mode == faults {
		hash := fnv.New64a()
		hash.Write([]byte(name))
		random := rand.New(rand.NewPCG(s.seed, hash.Sum64()))
		r.lease, r.killWorkerAt, r.killLeaderAt = shortLease, random.IntN(faultPoints), random.IntN(faultPoints)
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
	body.worker, _ = strconv.Atoi(req.PathValue("worker"))
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, r.(*run).control(body))
}
