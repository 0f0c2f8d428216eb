package fleet_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

var everyFault = flag.Bool("every-fault", false, "try each fault of the network for a while, and tell how long clients and workers waited")

const (
	// measured is how long each fault lasts while waits are measured.
	measured = 12 * time.Second
	// longestWait is what a client or worker may wait while two of three nodes are well: to
	// notice, and for the two to elect a leader.
	longestWait = 3 * time.Second
)

// ring is three servers with a wire between each two of them, and between each and the
// clients.
type ring struct {
	*fleet.Fleet
	net    *nemesis.Network
	fronts []string // where clients reach each node
}

func startRing(t *testing.T) (*ring, context.Context) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	if err != nil {
		t.Fatal(err)
	}
	r := &ring{Fleet: f, net: nemesis.New()}
	t.Cleanup(func() { f.Stop(); r.net.Close() })
	if err := f.Wire(r.net); err != nil {
		t.Fatal(err)
	}
	r.fronts = f.Addresses()
	if err := f.Start(ctx); err != nil {
		t.Fatal(err)
	}
	return r, ctx
}

// quiet keeps what clients tell of nodes that are down out of the log.
var quiet = pawl.WithLogger(slog.New(slog.DiscardHandler))

// waits are how long somebody waited.
type waits struct {
	mu  sync.Mutex
	all []time.Duration
}

func (w *waits) add(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = append(w.all, d)
}

// take gives the median and the longest, and begins anew.
func (w *waits) take() (n int, median, longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.all
	w.all = nil
	slices.Sort(all)
	if len(all) == 0 {
		return 0, 0, 0
	}
	return len(all), all[len(all)/2], all[len(all)-1]
}

// rush is clients and workers at work. Each of them knows the nodes in another order.
type rush struct {
	t       *testing.T
	r       *ring
	calls   waits // of clients that stay
	visits  waits // of clients that come for one call, as the command line does
	watches waits // from the end of an execution to when a watcher hears of it
	tasks   waits // from the answer to a start to when its worker has the task

	mu      sync.Mutex
	started map[string]time.Time
	done    map[string]time.Time

	// served has, for each client and worker, when the last thing began that it got done.
	served map[string]time.Time

	limit time.Duration // of any wait, on this machine now; 0: it is not looked at
}

// got notes that a client or worker got something done, which began at that time.
func (h *rush) got(what string, i int, began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.gotLocked(what, i, began)
}

func (h *rush) gotLocked(what string, i int, began time.Time) {
	if who := fmt.Sprint(what, " ", i); h.served[who].Before(began) {
		h.served[who] = began
	}
}

// waiting names those who have got nothing done that began after a time.
func (h *rush) waiting(since time.Time) (left []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.r.fronts {
		for _, what := range []string{"client", "visitor", "watcher", "worker"} {
			if who := fmt.Sprint(what, " ", i); !h.served[who].After(since) {
				left = append(left, who)
			}
		}
	}
	return left
}

// order gives the nodes' addresses, another one first for each i.
func (h *rush) order(i int) []string {
	return append(slices.Clone(h.r.fronts[i%3:]), h.r.fronts[:i%3]...)
}

func (h *rush) dial(ctx context.Context, i int) *pawl.Client {
	c, err := pawl.Dial(ctx, pawl.WithAddresses(h.order(i)...), quiet)
	if err != nil && ctx.Err() == nil {
		h.t.Errorf("dial: %v", err)
	}
	return c
}

// begin lets all work until stop is called; it returns when they have ended.
func (h *rush) begin(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for i := range h.r.fronts {
		all.Go(func() { h.work(ctx, i) })
		all.Go(func() { h.call(ctx, i) })
		all.Go(func() { h.visit(ctx, i) })
	}
	return func() { cancel(); all.Wait() }
}

// tick is the pause between two calls of one client.
const tick = 40 * time.Millisecond

func (h *rush) work(ctx context.Context, i int) {
	c := h.dial(ctx, i)
	if c == nil {
		return
	}
	defer c.Close()
	w := pawl.NewWorker(c, pawl.WithDrainTimeout(time.Second))
	pawl.Handle(w, fmt.Sprint("rush-", i), func(_ context.Context, t *pawl.Task[struct{}]) (struct{}, error) {
		now := time.Now()
		h.mu.Lock()
		defer h.mu.Unlock()
		if _, again := h.done[t.Execution]; !again { // a lost answer brings a task again
			h.done[t.Execution] = now
			if at, known := h.started[t.Execution]; known {
				h.tasks.add(now.Sub(at))
				h.gotLocked("worker", i, at)
			}
		}
		return struct{}{}, nil
	})
	if err := w.Run(ctx); err != nil {
		h.t.Logf("worker %d: %v", i, err)
	}
}

func (h *rush) start(ctx context.Context, c *pawl.Client, i int, w *waits, began time.Time) *pawl.Execution[struct{}] {
	e, err := pawl.Definition[struct{}, struct{}]{Name: fmt.Sprint("rush-", i)}.Start(ctx, c, struct{}{})
	if err != nil {
		if ctx.Err() == nil {
			h.t.Errorf("start: %v", err)
		}
		return nil
	}
	now := time.Now()
	w.add(now.Sub(began))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.started[e.ID] = now
	if _, done := h.done[e.ID]; done {
		h.tasks.add(0)
		h.gotLocked("worker", i, now)
	}
	return e
}

func (h *rush) call(ctx context.Context, i int) {
	c := h.dial(ctx, i)
	if c == nil {
		return
	}
	defer c.Close()
	for ctx.Err() == nil {
		began := time.Now()
		e := h.start(ctx, c, i, &h.calls, began)
		if e == nil {
			return
		}
		h.got("client", i, began)
		for range e.Watch(ctx) { // to its end
		}
		h.mu.Lock()
		ended, known := h.done[e.ID]
		h.mu.Unlock()
		if known && ctx.Err() == nil {
			h.watches.add(time.Since(ended))
			h.got("watcher", i, began)
		}
		pass(ctx, tick)
	}
}

func (h *rush) visit(ctx context.Context, i int) {
	for ctx.Err() == nil {
		began := time.Now()
		if c := h.dial(ctx, i); c != nil {
			if h.start(ctx, c, i, &h.visits, began) != nil {
				h.got("visitor", i, began)
			}
			c.Close()
		}
		pass(ctx, 2*tick)
	}
}

func pass(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// trouble is one way in which a node is there and does not serve.
type trouble struct {
	name string
	at   string // "leader" or "follower"
	do   func(r *ring, node *fleet.Node, others []string) (undo func())
}

func signalled(sig, undo syscall.Signal) func(*ring, *fleet.Node, []string) func() {
	return func(_ *ring, p *fleet.Node, _ []string) func() {
		p.Signal(sig)
		return func() { p.Signal(undo) }
	}
}

func oneWay(from bool) func(*ring, *fleet.Node, []string) func() {
	return func(r *ring, p *fleet.Node, others []string) func() {
		for _, o := range others {
			a, b := o, p.Name
			if from {
				a, b = b, a
			}
			r.net.Set(a, b, nemesis.Fault{Cut: true})
		}
		return r.net.Heal
	}
}

func cutOff(also ...string) func(*ring, *fleet.Node, []string) func() {
	return func(r *ring, p *fleet.Node, others []string) func() {
		r.net.Part(p.Name, append(also, others...)...)
		return r.net.Heal
	}
}

func slow(r *ring, p *fleet.Node, others []string) func() {
	for _, o := range append(others, fleet.Clients) {
		r.net.Set(p.Name, o, nemesis.Fault{Delay: 60 * time.Millisecond})
		r.net.Set(o, p.Name, nemesis.Fault{Delay: 60 * time.Millisecond})
	}
	return r.net.Heal
}

var troubles = []trouble{
	{"cut off from the others", "leader", cutOff()},
	{"frozen", "leader", signalled(syscall.SIGSTOP, syscall.SIGCONT)},
	{"cut off from the others", "follower", cutOff()},
	{"gone, with its clients' connections", "leader", cutOff(fleet.Clients)},
	{"frozen", "follower", signalled(syscall.SIGSTOP, syscall.SIGCONT)},
	{"heard by the others, and deaf", "leader", oneWay(false)},
	{"hearing the others, and mute", "leader", oneWay(true)},
	{"hearing the others, and mute", "follower", oneWay(true)},
	{"out of its clients' reach only", "leader", func(r *ring, p *fleet.Node, _ []string) func() {
		r.net.Part(p.Name, fleet.Clients)
		return r.net.Heal
	}},
	{"behind a link of 60 ms", "leader", slow},
	{"killed, and started again", "leader", func(r *ring, p *fleet.Node, _ []string) func() {
		p.Kill()
		return func() { _ = p.Start() }
	}},
}

func TestClientsAndWorkersLeaveANodeThatDoesNotServe(t *testing.T) {
	seed.SkipIfShort(t)
	list := slices.Clone(troubles)
	if !*everyFault {
		// The first two are what a failing network and a stalled machine do most.
		random := rand.New(rand.NewPCG(seed.Of(t), 0))
		random.Shuffle(len(list)-2, func(i, j int) { list[i+2], list[j+2] = list[j+2], list[i+2] })
		list = list[:3]
	}
	r, ctx := startRing(t)
	h := &rush{t: t, r: r, started: make(map[string]time.Time), done: make(map[string]time.Time), served: make(map[string]time.Time)}
	c := h.dial(ctx, 0)
	defer c.Close()
	for i := range r.fronts {
		name := fmt.Sprint("rush-", i)
		if err := c.Apply(ctx, []byte(fmt.Sprintf(`{"name":%[1]q,"version":1,"schemaVersion":2,"tasks":[{"name":%[1]q,"taskReferenceName":"r","type":"SIMPLE"}]}`, name))); err != nil {
			t.Fatal(err)
		}
	}
	stop := h.begin(ctx)
	h.untilServed(ctx, time.Time{}, "nothing is wrong")
	if *everyFault {
		pass(ctx, measured/2)
		// Where a call takes long while all is well, everything does.
		h.limit = longestWait + 10*h.report("nothing is wrong")
	}
	for _, x := range list {
		h.suffer(ctx, x)
	}
	stop()
	h.check(ctx, c)
}

// untilServed waits until everybody has got something done that began after a time.
func (h *rush) untilServed(ctx context.Context, since time.Time, what string) {
	h.t.Helper()
	began := time.Now()
	for left := h.waiting(since); len(left) > 0; left = h.waiting(since) {
		if time.Since(began) > time.Minute || ctx.Err() != nil {
			h.t.Fatalf("%s: nobody serves %s\n%s", what, left, h.open(ctx))
		}
		pass(ctx, tick)
	}
}

// open says what the oldest executions without an end wait for.
func (h *rush) open(ctx context.Context) string {
	var addresses []string
	for _, p := range h.r.Nodes {
		addresses = append(addresses, p.Client)
	}
	c, err := pawl.Dial(ctx, pawl.WithAddresses(addresses...), quiet)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	var b strings.Builder
	for e, err := range c.Search(ctx, pawl.Search{Query: "status = RUNNING", Sort: "startTime:ASC", Limit: 5}) {
		if err != nil {
			return err.Error()
		}
		why, err := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: e.Id})
		fmt.Fprintln(&b, e.Id, why, err)
	}
	return b.String()
}

// suffer lets one thing go wrong until everybody is served without the node; for longer if
// waits are measured.
func (h *rush) suffer(ctx context.Context, x trouble) {
	leader, err := h.r.Leader(ctx)
	if err != nil {
		h.t.Fatal(err)
	}
	i := slices.Index(h.r.Nodes, leader)
	if x.at == "follower" {
		i = (i + 1) % len(h.r.Nodes)
	}
	var others []string
	for _, p := range h.r.Nodes {
		if p != h.r.Nodes[i] {
			others = append(others, p.Name)
		}
	}
	what, began := "the "+x.at+" is "+x.name, time.Now()
	undo := x.do(h.r, h.r.Nodes[i], others)
	if *everyFault {
		pass(ctx, measured)
	}
	h.untilServed(ctx, began, what)
	if x.name == "cut off from the others" {
		refusesSoon(h.t, ctx, h.r.Nodes[i])
	}
	h.report(what)
	undo()
	for _, p := range h.r.Nodes {
		if err := p.Ready(ctx); err != nil {
			h.t.Fatal(err)
		}
	}
	h.report("  and is back")
}

// refusesSoon asks a node that has no leader over REST.
func refusesSoon(t *testing.T, ctx context.Context, p *fleet.Node) {
	t.Helper()
	for _, path := range []string{"GET /api/workflow/search", "POST /api/workflow/rush-0"} {
		method, path, _ := strings.Cut(path, " ")
		req, err := http.NewRequestWithContext(ctx, method, "http://"+p.Client+path, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		began := time.Now()
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Error(err)
			continue
		}
		b, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if took := time.Since(began); res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("Retry-After") == "" || *everyFault && took > longestWait {
			t.Errorf("%s %s at a node that is cut off: %d after %s, %s", method, path, res.StatusCode, took, b)
		}
	}
}

// report tells how long was waited since the last report, and fails when that is above the
// limit, once there is one.
func (h *rush) report(what string) (most time.Duration) {
	h.t.Helper()
	line := fmt.Sprintf("%-60s", what)
	for _, x := range []struct {
		name string
		w    *waits
	}{{"calls", &h.calls}, {"new clients", &h.visits}, {"tasks", &h.tasks}, {"watches", &h.watches}} {
		n, median, longest := x.w.take()
		line += fmt.Sprintf("  %s %d: %s, %s", x.name, n, median.Round(time.Millisecond), longest.Round(time.Millisecond))
		if h.limit > 0 && longest > h.limit {
			h.t.Errorf("%s: %s waited for %s, more than %s", what, x.name, longest, h.limit)
		}
		most = max(most, longest)
	}
	h.t.Log(line)
	return most
}

// check compares what was acknowledged with what there is.
func (h *rush) check(ctx context.Context, c *pawl.Client) {
	untold := 0
	for e, err := range c.Search(ctx, pawl.Search{}) {
		if err != nil {
			h.t.Fatal(err)
		}
		if _, told := h.started[e.Id]; !told {
			untold++
		}
		delete(h.started, e.Id)
	}
	// A start that was under way at the end may have been taken: one for each client.
	if len(h.started) > 0 || untold > 2*len(h.r.fronts) {
		h.t.Errorf("%d executions were acknowledged and are not there; %d are there that nobody was told of", len(h.started), untold)
	}
}
