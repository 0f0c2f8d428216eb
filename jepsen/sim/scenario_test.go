package sim

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// scenario is the complete input of a run. If it has exposed a bug, its text form is kept in testdata, and parse
// reads it back.
type scenario struct {
	seed      uint64 // seeds the delays and other random choices
	nodes     int
	workers   int
	snapshots int  // entries between two snapshots
	batch     int  // maximum commands per entry
	streams   bool // some workers have streams
	ops       []operation
	faults    []fault
}

// operation is a client operation at a time in milliseconds.
type operation struct {
	at   int
	what string // start, bare, key, terminate, cancel, pause or domain; or one of archiveOperations
	name string // the definition's name
	n    int    // key: the key's number; terminate and pause: the delay in milliseconds
}

// fault has a start time and a duration, both in milliseconds.
type fault struct {
	at, lasts int
	what      string
	node, to  int
}

func (sc scenario) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d nodes %d workers %d snapshots %d batch %d streams %t\n", sc.seed, sc.nodes, sc.workers, sc.snapshots, sc.batch, sc.streams)
	for _, o := range sc.ops {
		fmt.Fprintf(&b, "op %d %s %s %d\n", o.at, o.what, o.name, o.n)
	}
	for _, f := range sc.faults {
		fmt.Fprintf(&b, "fault %d %d %s %d %d\n", f.at, f.lasts, f.what, f.node, f.to)
	}
	return b.String()
}

// parse reads the format that String writes. A # starts a comment.
func parse(text string) (sc scenario, err error) {
	lines := bufio.NewScanner(strings.NewReader(text))
	for lines.Scan() && err == nil {
		line, _, _ := strings.Cut(lines.Text(), "#")
		var o operation
		var f fault
		switch kind, _, _ := strings.Cut(strings.TrimSpace(line), " "); kind {
		case "":
		case "seed":
			_, err = fmt.Sscanf(line, "seed %d nodes %d workers %d snapshots %d batch %d streams %t",
				&sc.seed, &sc.nodes, &sc.workers, &sc.snapshots, &sc.batch, &sc.streams)
		case "op":
			_, err = fmt.Sscanf(line, "op %d %s %s %d", &o.at, &o.what, &o.name, &o.n)
			sc.ops = append(sc.ops, o)
		case "fault":
			_, err = fmt.Sscanf(line, "fault %d %d %s %d %d", &f.at, &f.lasts, &f.what, &f.node, &f.to)
			sc.faults = append(sc.faults, f)
		default:
			err = fmt.Errorf("%q is no seed, op or fault", line)
		}
	}
	return sc, err
}

// faultKinds lists the faults that random chooses from. A repeated kind is chosen more often.
var faultKinds = []string{"crash", "crash", "elect", "elect", "cut", "cut", "isolate", "noise", "noise", "slow", "stall", "stall", "jump", "drift", "freeze", "kill", "power"}

// random generates the scenario for a seed.
func random(seed uint64) scenario {
	r := rand.New(rand.NewPCG(seed, 1))
	sc := scenario{seed: seed, nodes: 3, workers: 5 + r.IntN(4), snapshots: 10 + r.IntN(60), batch: 1 + r.IntN(20), streams: r.IntN(3) == 0}
	if r.IntN(5) == 0 {
		sc.nodes = 5
	}
	length := 100 + r.IntN(2000)
	names := []string{"line", "quick", "fork", "parent", "each", "pause", "signals", "inbox"}
	for range 3 + r.IntN(16) {
		o := operation{at: r.IntN(length), what: "start", name: names[r.IntN(len(names))]}
		switch r.IntN(8) {
		case 0:
			// No workflow that needs signals, because the id may stay unknown.
			o.what, o.name = "bare", names[r.IntN(6)]
		case 1:
			o.what, o.name, o.n = "key", names[r.IntN(5)], r.IntN(3)
		case 2:
			o.what, o.name, o.n = "terminate", names[r.IntN(6)], r.IntN(300)
		case 3:
			o.what, o.n = "pause", r.IntN(300)
		case 4:
			o.what = "domain"
		}
		sc.ops = append(sc.ops, o)
	}
	for range r.IntN(7) {
		f := fault{at: r.IntN(length), lasts: 10 + r.IntN(1500), what: faultKinds[r.IntN(len(faultKinds))], node: r.IntN(sc.nodes), to: r.IntN(sc.nodes)}
		switch f.what {
		case "crash":
			if r.IntN(3) == 0 { // restart before the other nodes notice the crash
				f.lasts = 1 + r.IntN(20)
			}
		case "jump":
			f.to = (r.IntN(8000) - 4000) * []int{1, 1, 200}[r.IntN(3)]
		case "drift":
			f.to = r.IntN(100_000) - 50_000
		case "freeze", "kill":
			f.node = r.IntN(sc.workers)
		}
		sc.faults = append(sc.faults, f)
	}
	return sc
}

// busy returns a scenario without faults that starts the given number of three-step executions within half a second.
func busy(executions int) scenario {
	sc := scenario{seed: 1, nodes: 3, workers: 50, snapshots: 1000, batch: 512}
	for i := range executions {
		sc.ops = append(sc.ops, operation{at: i * 500 / executions, what: "start", name: "quick"})
	}
	return sc
}

const retries = `"retryCount":1000,"retryLogic":"FIXED","timeoutSeconds":0`

// documents are the task types and definitions that a run registers first.
var documents = func() (cs []*fsm.Command) {
	for _, source := range []string{
		`{"name":"t0","retryDelaySeconds":0,"responseTimeoutSeconds":1,` + retries + `}`,
		`{"name":"t1","retryDelaySeconds":1,"responseTimeoutSeconds":2,"concurrentExecLimit":2,` + retries + `}`,
		`{"name":"t2","retryDelaySeconds":0,"responseTimeoutSeconds":1,"concurrentExecLimit":3,` + retries + `}`,
		`{"name":"t3","retryDelaySeconds":1,"responseTimeoutSeconds":1,"concurrentExecLimit":1,` + retries + `}`,
	} {
		cs = append(cs, &fsm.Command{Body: &fsm.PutTaskType{Source: []byte(source)}})
	}
	for _, d := range [][2]string{
		{"line", `{"name":"t0","taskReferenceName":"a","type":"SIMPLE"},{"name":"t1","taskReferenceName":"b","type":"SIMPLE"},
			{"name":"t2","taskReferenceName":"c","type":"SIMPLE"}`},
		{"quick", `{"name":"t0","taskReferenceName":"a","type":"SIMPLE"},{"name":"t0","taskReferenceName":"b","type":"SIMPLE"},
			{"name":"t0","taskReferenceName":"c","type":"SIMPLE"}`},
		{"fork", `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[{"name":"t0","taskReferenceName":"a","type":"SIMPLE"}],
			[{"name":"t1","taskReferenceName":"b","type":"SIMPLE"}],[{"name":"t3","taskReferenceName":"c","type":"SIMPLE"},
			{"name":"t2","taskReferenceName":"d","type":"SIMPLE"}]]},
			{"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["a","b","d"]},{"name":"t0","taskReferenceName":"e","type":"SIMPLE"}`},
		{"parent", `{"name":"t0","taskReferenceName":"a","type":"SIMPLE"},
			{"name":"line","taskReferenceName":"child","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"line"}}`},
		{"each", `{"name":"l","taskReferenceName":"l","type":"DO_WHILE","items":[1,2,3],"loopCondition":" ","loopOver":[{"name":"t2","taskReferenceName":"a","type":"SIMPLE"}]}`},
		{"pause", `{"name":"p","taskReferenceName":"pause","type":"WAIT","inputParameters":{"duration":"2 seconds"}},
			{"name":"t0","taskReferenceName":"a","type":"SIMPLE"}`},
		{"signals", `{"name":"w","taskReferenceName":"w1","type":"WAIT"},{"name":"w","taskReferenceName":"w2","type":"WAIT"},
			{"name":"t0","taskReferenceName":"a","type":"SIMPLE"},{"name":"w","taskReferenceName":"w3","type":"WAIT"}],
			"outputParameters":{"got":["${w1.output.n}","${w2.output.n}","${w3.output.n}"]`},
		{"inbox", `{"name":"m","taskReferenceName":"m1","type":"PULL_WORKFLOW_MESSAGES"},{"name":"t0","taskReferenceName":"a","type":"SIMPLE"},
			{"name":"m","taskReferenceName":"m2","type":"PULL_WORKFLOW_MESSAGES"},{"name":"m","taskReferenceName":"m3","type":"PULL_WORKFLOW_MESSAGES"}],
			"outputParameters":{"got":["${m1.output.messages[0].payload.n}","${m2.output.messages[0].payload.n}","${m3.output.messages[0].payload.n}"]`},
	} {
		tail := "]}"
		if strings.Contains(d[1], "outputParameters") {
			tail = "}}"
		}
		cs = append(cs, &fsm.Command{Body: &fsm.PutDefinition{Source: []byte(`{"name":"` + d[0] + `","version":1,"schemaVersion":2,"tasks":[` + d[1] + tail)}})
	}
	return cs
}()

// bound is the time after the last fault by which every execution must have finished.
const bound = 90 * time.Second

// run executes a scenario in a synctest bubble. It returns the first violation, or nil.
func run(t *testing.T, sc scenario, wrong mistake) (f counters, err error) {
	f, _, err = trace(t, sc, wrong)
	return f, err
}

// trace is like run, but also returns a string with the end time and the digests of all States.
func trace(t *testing.T, sc scenario, wrong mistake) (f counters, way string, err error) {
	synctest.Test(t, func(*testing.T) {
		w := &world{sc: sc, wrong: wrong, r: rand.New(rand.NewPCG(sc.seed, 2))}
		defer w.close()
		defer func() {
			f, way = w.counters, fmt.Sprint(w.now, w.ties, w.ledger.digests)
			switch v := recover().(type) {
			case nil:
			case broken:
				err = fmt.Errorf("%s", string(v))
			default:
				panic(fmt.Sprintf("%v\n%v", v, sc))
			}
		}()
		w.play()
	})
	return f, way, err
}

func (w *world) play() {
	w.ledger, w.history = newLedger(w), newHistory(w)
	for i := range w.sc.nodes {
		w.links = append(w.links, make([]link, w.sc.nodes))
		w.nodes = append(w.nodes, newNode(w, i))
	}
	for _, n := range w.nodes {
		n.start()
	}
	w.elect(w.nodes[0])
	w.after(lookAbout, w.watch)
	initial := documents
	if w.sc.archives() {
		initial = archiveDocuments
	} else if w.sc.hasFunctions() {
		initial = functionDocuments
	}
	for _, c := range initial {
		w.request(c, func(r fsm.Result) bool { return r.Rejection == nil || w.refused(r) })
	}
	for w.asks > 0 || w.ledger.top == 0 {
		w.step()
	}
	for i := range w.sc.workers {
		w.hire(i)
	}
	for i, o := range w.sc.ops {
		w.asks++
		w.after(time.Duration(o.at)*time.Millisecond, func() { w.asks--; w.operate(i, o) })
	}
	for _, f := range w.sc.faults {
		w.faults++
		w.after(time.Duration(f.at)*time.Millisecond, func() {
			end := w.strike(f)
			w.after(time.Duration(f.lasts)*time.Millisecond, func() { w.faults--; end() })
		})
	}
	for w.faults > 0 {
		w.step()
	}
	w.rest()
}

func (w *world) refused(r fsm.Result) bool {
	w.fail("a definition is refused: %+v", *r.Rejection)
	return false
}

// rest waits, without intervention, until all executions have finished and the nodes agree.
func (w *world) rest() {
	limit := w.now + bound
	for w.asks > 0 || w.ledger.running > 0 || !w.level() {
		if w.now > limit {
			w.fail("%v after the last fault %d executions have not ended, %d requests are not answered, nodes are at %v:%s",
				bound, w.ledger.running, w.asks, w.indexes(), w.ledger.left(w.ahead().state.View()))
		}
		w.step()
	}
	for w.sc.archives() && (!w.level() || w.history.pending() != "") {
		if w.now > limit {
			w.fail("%v after the last fault, with nodes at %v: %s", bound, w.indexes(), w.history.pending())
		}
		w.step()
	}
	v := w.nodes[0].state.View()
	if err := v.Verify(); err != nil {
		w.fail("in the end: %v", err)
	}
	if w.sc.archives() {
		w.history.settled()
	} else {
		w.ledger.settled(w.nodes[0].withArchive(v))
	}
}

func (w *world) indexes() (at []int) {
	for _, n := range w.nodes {
		at = append(at, n.applied)
	}
	return at
}

func (w *world) ahead() *node {
	return slices.MaxFunc(w.nodes, func(a, b *node) int { return a.applied - b.applied })
}

// level reports whether all nodes have applied the same entries.
func (w *world) level() bool {
	for _, n := range w.nodes {
		if n.applied != w.ledger.top {
			return false
		}
	}
	return true
}

// close cancels the polls and streams, so that their goroutines exit.
func (w *world) close() {
	for _, n := range w.nodes {
		for _, p := range n.parked {
			p.cancel()
		}
	}
}

// strike starts a fault and returns a function that ends it.
func (w *world) strike(f fault) (end func()) {
	switch f.what {
	case "crash":
		return w.crash(w.nodes[f.node])
	case "power":
		var ends []func()
		for _, n := range w.nodes {
			ends = append(ends, w.crash(n))
		}
		return all(ends)
	case "elect":
		n := w.nodes[f.node]
		if l := n.leader; f.to%2 == 0 && l >= 0 {
			n = w.nodes[l] // re-elect the current leader
		}
		if n.up && w.majority(n) {
			w.elect(n)
		}
	case "cut":
		return w.cut(f.node, f.to)
	case "isolate":
		var ends []func()
		for i := range w.nodes {
			ends = append(ends, w.cut(f.node, i), w.cut(i, f.node))
		}
		return all(ends)
	case "damage":
		w.nodes[f.node].damageArchive()
	case "noise":
		w.noisy++
		return func() { w.noisy-- }
	case "slow":
		w.nodes[f.node].slow++
		return func() { w.nodes[f.node].slow-- }
	case "stall": // a new term starts during the stall
		n := w.nodes[f.node]
		if l := n.leader; l >= 0 {
			n = w.nodes[l]
		}
		n.stalled++
		w.after(time.Duration(f.lasts/2)*time.Millisecond, func() {
			if n.up && w.majority(n) {
				w.elect(n)
			}
		})
		return func() { n.stalled-- }
	case "freeze":
		w.workers[f.node].frozen = w.now + time.Duration(2*f.lasts)*time.Millisecond
	case "kill":
		w.workers[f.node].die()
		return func() { w.hire(f.node) }
	}
	return func() {}
}

func all(ends []func()) func() {
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// crash stops a node and returns a function that restarts it.
func (w *world) crash(n *node) (end func()) {
	if !n.up {
		return func() {}
	}
	n.crash()
	return func() { w.counters.restarts++; n.start() }
}

// cut blocks all messages from one node to another.
func (w *world) cut(from, to int) (end func()) {
	if from == to {
		return func() {}
	}
	w.links[from][to].cut++
	return func() { w.links[from][to].cut-- }
}
