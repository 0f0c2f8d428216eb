package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/model"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomHistories lets random commands loose on random definitions, two machines
// side by side, and stops at the first thing that does not hold.
func TestRandomHistories(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 100)
	met := &coverage{done: map[string]int{}, refused: map[command.Code]int{}}
	for i := range runs {
		history(t, first+i, met)
	}
	for i := range runs / 25 { // Only forward-only functions accept ResolveCall.
		forwardHistory(t, first+i, met)
	}
	t.Logf("%d runs: done %v, refused %v, ended %v", runs, met.done, met.refused, met.ended)
	if runs < 100 {
		return
	}
	if met.admitted == 0 {
		t.Error("no execution began with a part of a quota")
	}
	for b := range command.KindByType {
		if met.done[b.String()] == 0 {
			t.Errorf("%s never succeeded", b)
		}
	}
	for _, c := range command.Codes() {
		switch c {
		case command.Faulted, command.Exhausted, command.TooLarge: // tests of their own
		default:
			if met.refused[c] == 0 {
				t.Errorf("%s was never met", c)
			}
		}
	}
}

type coverage struct {
	done     map[string]int
	refused  map[command.Code]int
	ended    [types.Terminated + 1]int
	admitted int // executions that began with a part of a quota
}

// chaos is one history.
type chaos struct {
	*twin
	r      *rand.Rand
	met    *coverage
	names  []string
	execs  []types.ExecID
	leased []command.Leased
	old    []command.Leased
	boot   uint32
	// What must never happen twice.
	accepted map[types.TaskID]bool
	again    map[types.TaskID]bool // opened again by the entry at hand
	slots    map[command.Slot]bool
	last     map[types.TaskID]command.Lease
	rates    map[string][]types.Millis
	swept    bool                              // the sweep over open work ran before the entry at hand
	holders  map[state.LimitKey][]types.ExecID // by quota, after the entry before
	lenders  map[types.ExecID]types.ExecID     // of the running borrowers, after the previous entry
	handled  int                               // records of what handlers did, likewise
	past     *outside
	// functionShare is the percentage of commands that concern functions.
	functionShare int
	policyShare   int // likewise
	// optionShare is the percentage of random steps that have the member "pawl".
	optionShare int
	// acyclic keeps definitions from starting each other, which can create executions without end.
	acyclic bool
	tracer  *rand.Rand // for tracing, which must not change the rest of a history
}

func newChaos(t testing.TB, seed uint64, met *coverage) *chaos {
	c := &chaos{twin: newTwin(t), r: rand.New(rand.NewPCG(seed, 1)), met: met,
		accepted: map[types.TaskID]bool{}, slots: map[command.Slot]bool{}, last: map[types.TaskID]command.Lease{}, rates: map[string][]types.Millis{}}
	c.lax, c.functionShare, c.policyShare = true, 8, 3
	c.optionShare = [...]int{0, 0, 30}[seed%3]
	c.past = &outside{kept: map[types.ExecID]*types.Kept{}}
	c.told = c.past.take
	c.tracer, c.ledger = rand.New(rand.NewPCG(seed, 2)), &spanLedger{}
	c.restoreEvery = uint64(5 + c.r.IntN(40))
	if seed%4 == 0 { // a cluster that is upgraded on the way
		c.begin(apply.BlankState(1), apply.BlankState(1))
	}
	return c
}

func history(t *testing.T, seed uint64, met *coverage) {
	c := newChaos(t, seed, met)
	defer func() {
		if v := recover(); v != nil || t.Failed() {
			t.Logf("PAWL_SEED=%d PAWL_RUNS=1, index %d", seed, c.index)
			if v != nil {
				panic(v)
			}
		}
	}()
	if seed%4 == 3 {
		c.startReceiver(seed%8 == 3)
	}
	c.setUp()
	c.startFailingSaga()
	for range 60 + c.r.IntN(120) {
		c.step()
	}
	switch seed % 4 {
	case 1:
		c.replaceBuild()
	case 2:
		c.applyRareCommands()
	}
	once := c.must(&command.StartExecution{Definition: []byte(`{"name":"once","schemaVersion":2,"restartable":false,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)})
	e := &command.Entry{Commands: []*command.Command{{Body: &command.RestartExecution{Exec: once.Exec}}}} // which random commands seldom meet
	c.note(e, c.apply(e))
	c.rest()
}

func (c *chaos) setUp() {
	for _, b := range []command.Body{ // what random commands seldom meet in this order
		&command.PutListener{Source: []byte(`{"name":"L","sink":"kafka:1:t"}`)}, &command.DeleteListener{Name: "L"},
		&command.PutSecret{Name: "A", Value: "v"}, &command.DeleteSecret{Name: "A"}, &command.PutVariable{Name: "A", Value: "v"}, &command.DeleteVariable{Name: "A"},
		&command.PutIntegration{Source: []byte(`{"name":"A","type":"kafka","configuration":{"bootstrapServers":"a:1"}}`)}, &command.DeleteIntegration{Name: "A"},
		&command.SetRetention{Definition: []string{"", "two"}[c.r.IntN(2)], Retain: command.Retain{Age: 5, Number: 3}}, &command.CutRetention{Cut: 1}, &command.SetStay{For: [...]types.Millis{command.MinStay, 20 * command.MinStay, 0}[c.r.IntN(3)]}, &command.PutToken{Life: 5}, &command.AdmitMember{Member: command.Member{ID: types.NodeID{1}, Role: command.Voter}}, &command.ChangeMember{ID: types.NodeID{1}, Role: command.Standby},
	} {
		c.must(b)
		c.met.done[fmt.Sprintf("%T", b)]++
	}
	if c.a.Since(command.ClusterSizeIsStored) {
		c.must(&command.SetClusterSize{Size: 3})
		c.met.done["*command.SetClusterSize"]++
	}
	if c.a.Since(command.Version5) {
		for _, p := range command.NewCommand(c.namespace, &command.PutVariable{Name: "B", Value: "v"}).Pieces(command.RequestID{1}) {
			c.must(p.Body)
			c.met.done[fmt.Sprintf("%T", p.Body)]++
		}
	}
	c.setUpAccess()
	c.setUpFunctions()
	c.setUpPolicies()
	c.setUpTracing()
	for i := range 4 {
		name := fmt.Sprintf("d%d", i)
		o := model.Options{Name: name, Depth: 1 + c.r.IntN(3), Width: 1 + c.r.IntN(4), Steps: 4 + c.r.IntN(16),
			Children: append([]string{"nobody"}, c.names...), Timing: c.r.IntN(2) == 0, Scripts: true, Kinds: chaosKinds()}
		c.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: c.withOptions(model.Random(c.r, o))}}}})
		c.names = append(c.names, name)
	}
	c.must(&command.PutDefinition{Source: []byte(`{"name":"wait","version":1,"schemaVersion":2,"failureWorkflow":"d0","restartable":false,"tasks":[
 {"name":"w","taskReferenceName":"w","type":"WAIT"},{"name":"hot","taskReferenceName":"h","type":"SIMPLE"}]}`)})
	c.must(&command.PutDefinition{Source: []byte(jobsDefinition)})
	c.must(&command.PutDefinition{Source: []byte(schemed)})
	c.must(&command.PutDefinition{Source: []byte(`{"name":"shared","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[{"name":"s1","taskReferenceName":"a","type":"OWN"}],
 [{"name":"s2","taskReferenceName":"b","type":"OWN"}],[{"name":"s3","taskReferenceName":"c","type":"OWN","startDelay":2}]]},
 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["a","b","c"]}]}`)})
	c.apply(&command.Entry{Commands: []*command.Command{{Body: c.quotaDefinition()}}})
	c.must(c.integration("A"))
	c.names = append(c.names, "queued", "refused")
	for _, name := range []string{"s1", "s2", "s3"} {
		c.must(&command.PutTaskType{Source: c.taskTypeSource(name)})
	}
	c.names = append(c.names, "wait", "shared", "jobs", "schemed")
	c.must(c.putSchedule("early"))
	for _, name := range c.taskNames() {
		if c.r.IntN(3) > 0 {
			c.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutTaskType{Source: c.taskTypeSource(name)}}}})
		}
	}
}

// taskNames are the types that have met a queue, and one that every history has.
func (c *chaos) taskNames() []string {
	out := []string{"hot", "s1", "s2", "s3"}
	for q := range view.Snapshot(c.a).Queues() {
		if q.Type != "" {
			out = append(out, q.Type)
		}
	}
	return out
}

func (c *chaos) taskTypeSource(name string) []byte {
	policy := []string{"RETRY", "TIME_OUT_WF", "ALERT_ONLY"}[c.r.IntN(3)]
	response := 1 + c.r.IntN(20)
	s := fmt.Sprintf(`{"name":%q,"retryCount":%d,"retryDelaySeconds":%d,"timeoutPolicy":%q,"responseTimeoutSeconds":%d,"timeoutSeconds":%d,"concurrentExecLimit":%d`,
		name, c.r.IntN(3), c.r.IntN(3), policy, response, [...]int{0, 0, response, response + c.r.IntN(9)}[c.r.IntN(4)], c.r.IntN(4))
	if c.r.IntN(4) == 0 {
		s += fmt.Sprintf(`,"pollTimeoutSeconds":%d`, 1+c.r.IntN(20))
	}
	if c.r.IntN(4) == 0 {
		s += fmt.Sprintf(`,"totalTimeoutSeconds":%d`, response+9+c.r.IntN(20))
	}
	if c.r.IntN(3) == 0 {
		s += fmt.Sprintf(`,"rateLimitPerFrequency":%d,"rateLimitFrequencyInSeconds":%d`, [...]int{0, 1, 2, 3, 70}[c.r.IntN(5)], c.r.IntN(9))
	}
	if c.r.IntN(4) == 0 {
		s += `,"backoffJitterMs":1500,"retryLogic":"EXPONENTIAL_BACKOFF"`
	}
	return []byte(s + "}")
}

// step applies one entry.
func (c *chaos) step() {
	e := &command.Entry{Work: [...]uint32{0, 1, 7, 256, command.MaxWork}[c.r.IntN(5)]}
	switch c.r.IntN(12) {
	case 0:
		c.now += types.Millis(c.r.IntN(30_000))
	case 1: // an outage: a storm of what came due meanwhile
		gap := types.Millis(c.r.IntN(60_000))
		c.now += gap
		c.boot++
		e.Commands = append(e.Commands, &command.Command{Body: &command.BeginTerm{Node: testNode, Boot: c.boot, Gap: gap}})
	case 2, 3, 4:
		c.now += types.Millis(c.r.IntN(3000))
	case 5: // a verb on the heels of a parent's end
		for id := range c.a.Waits.All() {
			if t, _ := c.a.Tasks.Get(id); !t.Child.IsZero() && c.r.IntN(3) == 0 {
				e.Commands = append(e.Commands, &command.Command{Body: &command.TerminateExecution{Exec: id.Exec}}, &command.Command{Body: &command.PauseExecution{Exec: id.Exec}})
				break
			}
		}
	}
	if c.r.IntN(3) == 0 {
		c.lone()
		return
	}
	for range c.r.IntN(6) {
		e.Commands = append(e.Commands, c.stamped(c.command()))
	}
	if c.r.IntN(3) == 0 {
		e.Commands = append(e.Commands, c.stamped(&command.Command{Body: c.accessCommand()}))
	}
	for range c.r.IntN(6) {
		e.Offers = append(e.Offers, c.offer())
	}
	if c.r.IntN(4) == 0 {
		e.Seen = append(e.Seen, "west:hot")
	}
	c.addPolicyTraffic(e)
	c.addTracing(e)
	c.note(e, c.apply(e))
}

// lone applies a command alone: refused, it must leave no trace but the index.
func (c *chaos) lone() {
	e := &command.Entry{Commands: []*command.Command{c.stamped(c.command())}}
	quiet := c.now == c.a.Now && !apply.AnswerExpires(c.a)
	digest, scalars := c.a.Log.Digest(), allScalars{c.a.Scalars, c.a.NamespaceScalars}
	out := c.apply(e)
	if quiet && out.Results[0].Rejection != nil {
		scalars.Index = c.a.Index
		if c.a.Log.Digest() != digest || (allScalars{c.a.Scalars, c.a.NamespaceScalars}) != scalars {
			c.t.Fatalf("index %d: %T was refused (%v) and left a trace", c.index, e.Commands[0].Body, out.Results[0].Rejection)
		}
	}
	c.note(e, out)
}

func (c *chaos) note(e *command.Entry, out *state.Applied) {
	c.reopened(out.Events)
	for i, r := range out.Results {
		if r.Rejection != nil {
			c.met.refused[r.Rejection.Code]++
			continue
		}
		c.met.done[fmt.Sprintf("%T", e.Commands[i].Body)]++
		c.fence(e.Commands[i].Body, r)
		if _, ok := e.Commands[i].Body.(*command.StartExecution); ok && !r.Repeated {
			c.execs = append(c.execs, r.Exec)
		}
	}
	for _, ev := range out.Events {
		switch ev.Kind {
		case command.ExecutionStarted:
			if len(c.execs) == 0 || c.execs[len(c.execs)-1] != ev.Exec {
				c.execs = append(c.execs, ev.Exec)
			}
		case command.ExecutionCompleted, command.ExecutionFailed, command.ExecutionTimedOut, command.ExecutionTerminated:
			c.met.ended[ev.Status]++
		}
	}
	c.leased = append(c.leased, out.Grants...)
	c.checkLimits(out.Grants)
	c.checkQuotas(e, out.Events)
	c.checkHandled(out.Events)
	c.checkPolicies(out.Grants)
	c.swept = c.a.OpenSweep != nil
}

// fence lets each task be finished once, whoever says so.
func (c *chaos) fence(b command.Body, r command.Result) {
	if r.Repeated || r.Ignored || r.Task.IsZero() { // a function may keep a signal
		return
	}
	switch b := b.(type) {
	case *command.CompleteTask:
		if t, ok := c.a.Tasks.Get(b.Task); ok {
			if n := c.a.NodeOf(c.a.ExecOf(t), t.Node); n.Kind == def.Call && n.Async {
				return // finished from outside
			}
		}
	case *command.FailTask:
		t, ok := c.a.Tasks.Get(b.Task)
		if stalls := b.CodeMismatch || ok && c.a.ExecOf(t).IsFunctionTask(t); stalls && (!ok || t.DoneLease != b.Lease) {
			return // the same attempt was requeued
		}
	case *command.Signal:
	case *command.UpdateTask:
		if b.Status == types.TaskStatusInProgress {
			return
		}
	default:
		return
	}
	if c.again[r.Task] {
		return // finished before and after it was opened again, in one entry
	}
	if c.accepted[r.Task] {
		c.t.Fatalf("index %d: task %s was finished twice", c.index, r.Task)
	}
	c.accepted[r.Task] = true
}

// checkLimits holds the machine to its limits at every index: what is leased is what
// is counted, a grant leaves no type above its limit, no slot is used twice, and leases
// of a task ascend.
func (c *chaos) checkLimits(grants []command.Leased) {
	leased := map[string]int{}
	for _, t := range c.a.Tasks.All() { // a call that waits for its end is in progress too
		if t.Job == state.JobNone && (t.Place == state.PlaceLeased || t.Awaited()) { // jobs count against no type
			leased[c.a.NodeOf(c.a.ExecOf(t), t.Node).Name]++
		}
	}
	for name, l := range c.a.Limits.All() {
		if name.Kind() == state.LimitOfType && leased[string(name)] != int(l.Inflight) {
			c.t.Fatalf("index %d: %d tasks of %s are leased, %d counted", c.index, leased[string(name)], name, l.Inflight)
		}
	}
	for _, g := range grants {
		q, _ := c.a.FindQueue(g.Queue)
		t, _ := c.a.Tasks.Get(g.Task)
		name := c.a.NodeOf(c.a.ExecOf(t), t.Node).Name
		if tt, ok := c.a.TaskTypes.Get(name); ok && t.Job == state.JobNone {
			if n := int(tt.Parsed.ConcurrentLimit); n > 0 && leased[name] > n {
				c.t.Fatalf("index %d: %d tasks of %s are leased, %d allowed", c.index, leased[name], name, n)
			}
			c.checkRate(name, int(tt.Parsed.RateLimit), 1000*types.Millis(tt.Parsed.RateWindow))
		}
		if q.Paused || c.slots[g.Slot] || g.Lease <= c.last[g.Task] {
			c.t.Fatalf("index %d: wrong grant %+v, paused %v, lease before %s", c.index, g, q.Paused, c.last[g.Task])
		}
		c.slots[g.Slot], c.last[g.Task] = true, g.Lease
	}
}

// checkRate holds the leases of a type, noted while it has a rate, to that.
func (c *chaos) checkRate(name string, most int, window types.Millis) {
	if most == 0 {
		return
	}
	c.rates[name] = append(c.rates[name], c.now)
	n := 0
	for _, at := range c.rates[name] {
		if at > c.now-window {
			n++
		}
	}
	if n > most {
		c.t.Fatalf("index %d: %d leases of %s in a window of %d ms, %d allowed", c.index, n, name, window, most)
	}
}

func (c *chaos) offer() command.Offer {
	c.slot++
	q := command.Queue("hot")
	if n := c.a.Queues.Len(); n > 0 && c.r.IntN(10) > 0 {
		if x, ok := c.a.Queues.Get(state.QueueID(1 + c.r.IntN(n))); ok {
			q = x.Name
		}
	}
	worker := "w"
	if c.r.IntN(4) == 0 {
		worker = "$own"
	}
	return command.Offer{Slot: command.Slot{Node: testNode, Boot: 1 + c.boot, N: c.slot}, Queue: q, Worker: worker}
}

func (c *chaos) exec() types.ExecID {
	if len(c.execs) == 0 || c.r.IntN(20) == 0 {
		return types.ExecID{Hi: 8 << 12, Lo: 1 << 63}
	}
	return c.execs[c.r.IntN(len(c.execs))]
}

// task picks a task, an open one if it can, or one that is not there.
func (c *chaos) task() types.TaskID {
	id := c.exec()
	for t := range view.Snapshot(c.a).Tasks(id, uint32(c.r.IntN(6))) {
		if !t.Status.Terminal() || c.r.IntN(8) == 0 {
			return t.ID
		}
	}
	return types.TaskID{Exec: id, Serial: uint32(1 + c.r.IntN(9))}
}

// held picks a lease: often one that holds, at times one that held once.
func (c *chaos) held() (types.TaskID, command.Lease) {
	if len(c.leased) > 0 && c.r.IntN(6) > 0 {
		i := c.r.IntN(len(c.leased))
		l := c.leased[i]
		if c.r.IntN(3) > 0 {
			c.leased = append(c.leased[:i], c.leased[i+1:]...)
			c.old = append(c.old, l)
		}
		return l.Task, l.Lease
	}
	if len(c.old) > 0 && c.r.IntN(4) > 0 {
		l := c.old[c.r.IntN(len(c.old))]
		return l.Task, l.Lease + command.Lease(c.r.IntN(2))
	}
	return c.task(), command.Lease(1 + c.r.IntN(1<<20))
}

func (c *chaos) output() []byte {
	switch c.r.IntN(6) {
	case 0:
		return nil
	case 1:
		return []byte(`{"x":3,"deep":{"a":[1,2,{"b":null}]},"big":12345678901234567890}`)
	}
	return fmt.Appendf(nil, `{"x":%d,"s":%q}`, 1+c.r.IntN(3), []string{"a", "b"}[c.r.IntN(2)])
}

func (c *chaos) command() *command.Command {
	if k := c.past.kept[c.exec()]; k != nil && c.r.IntN(3) == 0 {
		if list, err := view.Snapshot(c.a).Recall(k); err == nil {
			return list[c.r.IntN(len(list))]
		}
	}
	cmd := &command.Command{Body: c.body()}
	switch b := cmd.Body.(type) {
	case *command.StartExecution:
		if b.Key != "" && c.r.IntN(4) > 0 {
			cmd = c.past.withEvidence(view.Snapshot(c.a), b)
		}
	case *command.DeleteExecution:
		if k := c.past.kept[b.Exec]; k != nil {
			cmd.Outside, _ = view.Snapshot(c.a).CopyEvidence(k)
		}
	}
	if c.r.IntN(5) == 0 {
		cmd.RequestID = command.RequestID{1: byte(c.r.IntN(12)), 15: 1}
		cmd.Reason = "why"
	}
	return c.prove(cmd)
}

func (c *chaos) body() command.Body {
	if c.a.Since(command.Interaction) && c.r.IntN(100) == 0 {
		return c.entityChange()
	}
	if c.a.Since(command.Checkpoints) && c.r.IntN(25) == 0 {
		return c.declarationOrCheckpoint()
	}
	if c.a.Since(command.DurableFunctions) && c.r.IntN(100) < c.functionShare {
		return c.functionBody()
	}
	if c.a.Since(command.Policies) && c.r.IntN(100) < c.policyShare {
		return c.policyCommand()
	}
	switch x := c.r.IntN(100); {
	case x < 3:
		return c.schema()
	case x < 4 && c.r.IntN(8) == 0:
		return &command.AcceptLoss{From: c.r.Uint64N(c.index), To: c.r.Uint64N(c.index)}
	case x < 4:
		return c.past.resolution(view.Snapshot(c.a))
	case x < 17:
		return c.startBody()
	case x < 24:
		return c.finishJob()
	case x < 28:
		return c.eventBody()
	case x < 30:
		return c.appendChunks()
	case x < 44:
		t, l := c.held()
		return &command.CompleteTask{Task: t, Lease: l, Output: c.output(), Worker: "w"}
	case x < 51:
		t, l := c.held()
		return &command.FailTask{Task: t, Lease: l, Output: c.output(), Reason: "down", Terminal: c.r.IntN(4) == 0, RetryAfter: types.Millis(c.r.IntN(4) / 3 * 2000)}
	case x < 55:
		t, l := c.held()
		return &command.ProgressTask{Task: t, Lease: l, Output: c.output(), CallbackSeconds: int32(c.r.IntN(3))}
	case x < 68:
		return c.update()
	case x < 72:
		b := &command.ExtendLeases{}
		for range 1 + c.r.IntN(3) {
			t, l := c.held()
			b.Items = append(b.Items, command.Extension{Task: t, Lease: l})
		}
		return b
	case x < 76:
		t, l := c.held()
		return &command.ReturnLease{Task: t, Lease: l, ByWorker: x < 74}
	}
	return c.verb()
}

func (c *chaos) startBody() command.Body {
	b := &command.StartExecution{Name: c.names[c.r.IntN(len(c.names))], Priority: int32(c.r.IntN(5)),
		Input: fmt.Appendf(nil, `{"n":%d,"s":"a","list":[1,2],"id":%q}`, 1+c.r.IntN(3), c.exec())}
	switch c.r.IntN(12) {
	case 0:
		b.Name = "nothing"
	case 1, 2:
		b.Key, b.Strategy = fmt.Sprint("k", c.r.IntN(3)), command.Strategy(c.r.IntN(3))
	case 3:
		b.Domains = []command.Domain{{Type: "*", Domain: "west,NO_DOMAIN"}}
	case 4:
		b.Definition = []byte(`{"name":"inline","version":1,"schemaVersion":2,"tasks":[{"name":"hot","taskReferenceName":"h","type":"SIMPLE"}]}`)
		b.Key, b.Strategy = "inline", command.Strategy(c.r.IntN(3))
	case 5:
		b.Correlation = "c1"
	}
	return b
}

func (c *chaos) update() command.Body {
	b := &command.UpdateTask{Task: c.task(), Output: c.output(), Reason: "by hand",
		Status: [...]types.TaskStatus{types.TaskStatusCompleted, types.TaskStatusCompleted, types.TaskStatusFailed, types.TaskStatusFailedTerminal, types.TaskStatusInProgress}[c.r.IntN(5)]}
	if c.r.IntN(4) == 0 {
		if t, ok := view.Snapshot(c.a).Task(b.Task); ok {
			b.Task, b.Exec, b.Ref = types.TaskID{}, t.ID.Exec, t.Ref
		}
	}
	return b
}

func (c *chaos) verb() command.Body {
	if c.r.IntN(2) == 0 {
		return c.verbs()
	}
	switch c.r.IntN(28) {
	case 24, 25, 26, 27:
		return c.assignment()
	case 14, 15:
		return c.setting()
	case 20, 21, 22:
		return c.schedule()
	case 16, 17:
		return c.quotaDefinition()
	case 0, 1:
		return &command.PauseExecution{Exec: c.exec()}
	case 2, 3, 4:
		return &command.ResumeExecution{Exec: c.exec()}
	case 5, 6:
		return &command.TerminateExecution{Exec: c.exec(), Reason: "enough"}
	case 7:
		return &command.Signal{Exec: c.exec(), Output: c.output()}
	case 23:
		return &command.AppendLogs{Task: c.task(), Lines: make([]command.LogLine, 1+c.r.IntN(400))}
	case 8, 18, 19:
		return &command.PushMessage{Exec: c.exec(), Message: c.output()}
	case 9:
		return &command.PauseQueue{Queue: c.offer().Queue}
	case 10:
		if c.a.Since(command.KeysSurviveRestores) && (c.a.DispatchPaused || c.index%8 == 0) {
			return &command.PauseDispatch{Resume: c.a.DispatchPaused}
		}
		return &command.ResumeQueue{Queue: c.offer().Queue}
	case 11:
		names := c.taskNames()
		if name := names[c.r.IntN(len(names))]; c.r.IntN(3) == 0 {
			return &command.DeleteTaskType{Name: name}
		} else {
			return &command.PutTaskType{Source: c.taskTypeSource(name)}
		}
	case 12:
		return c.definition()
	}
	if c.r.IntN(2) == 0 {
		return &command.RaiseVersion{To: command.Newest}
	}
	return &command.RaiseIncarnation{To: uint8(1 + c.r.IntN(4))}
}

func (c *chaos) definition() command.Body {
	name := c.names[c.r.IntN(len(c.names))]
	switch c.r.IntN(6) {
	case 5:
		return &command.PutDefinition{}
	case 0:
		return &command.DeleteDefinition{Name: name, Version: int32(1 + c.r.IntN(2))}
	case 1:
		return &command.PutDefinition{Source: []byte(`{"name":"bad"}`)}
	}
	o := model.Options{Name: name, Depth: 2, Width: 3, Steps: 10, Children: c.names, Timing: true, Scripts: true, Kinds: chaosKinds()}
	if c.acyclic {
		o.Children = c.names[:slices.Index(c.names, name)]
	}
	return &command.PutDefinition{Source: c.withOptions(model.Random(c.r, o)), Overwrite: c.r.IntN(2) == 0}
}

// rest ends everything: nothing stays behind, and the whole State is sound.
func (c *chaos) rest() {
	if err := verify.State(c.a, verify.Full); err != nil {
		c.t.Fatalf("index %d: %v", c.index, err)
	}
	for _, id := range c.execs {
		c.apply(&command.Entry{Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: id}}}})
	}
	c.tick(0)
	c.tick(3_600_000)
	if err := verify.State(c.a, verify.Full); err != nil {
		c.t.Fatalf("index %d: %v", c.index, err)
	}
	waiting := 0 // unread messages outlive their execution
	for k := range c.a.Inbox.All() {
		if k.List == state.InboxPulls || !c.a.Since(state.MessagesOutliveEnd) {
			waiting++
		}
	}
	if n := c.a.Ready.Len() + c.a.WaitlistMembers.Len() + c.a.Leases.Len() + c.a.Agenda.Len() + c.a.Held.Len() + c.a.Waits.Len() + waiting + c.a.Questions.Len() + c.a.Hooks.Len(); n != 0 {
		for _, e := range c.a.Executions.All() {
			if !e.Status.Terminal() {
				return // a failure workflow started behind the walk
			}
		}
		c.t.Fatalf("%d rows are left of executions that have all ended", n)
	}
}

// chaosKinds are the kinds of steps that random definitions have beside the usual.
func chaosKinds() []string {
	return []string{"HUMAN", "YIELD", "HTTP", "EVENT", "DYNAMIC", "FORK_JOIN_DYNAMIC", "EXCLUSIVE_JOIN", "START_WORKFLOW", "PULL_WORKFLOW_MESSAGES",
		"GET_WORKFLOW", "TERMINATE_WORKFLOW", "UPDATE_TASK", "WAIT_FOR_WEBHOOK", "nested", "tells"}
}
