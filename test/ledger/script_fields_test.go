//go:build unix

package ledger_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// stateVersions has the state version of each release of the entity purse. README.md describes their fields.
var stateVersions = map[string]int{"first": 1, "added": 1, "unmigrated": 1, "validator": 1, "renamed": 2, "scaled": 3}

// fieldChanges calls one entity while releases with different fields are deployed.
type fieldChanges []purseCall

// purseCall is one call, with the deployments before it and during its wait. An empty deployment changes nothing.
type purseCall struct {
	before, during []hostedWorker
	body           *node
}

func (g *generator) fieldChanges(s *scenario) script {
	calls, releases := fieldChanges{{before: []hostedWorker{{Serves: "first"}}, body: seq()}}, []string{"first", "added", "added", "validator"}
	if s.strict { // Any other entity only logs a warning for this rename.
		releases = append(releases, "unmigrated")
	}
	deployment := func() (workers []hostedWorker) {
		for range pick(g, 1, 1, 2) {
			workers = append(workers, hostedWorker{pick(g, releases...), g.oneIn(2)})
		}
		return workers
	}
	for i := range 5 + g.IntN(3) {
		if i == 3 {
			releases = []string{"first", "added", "renamed", "renamed", "renamed", "scaled", "scaled"}
		}
		pay := g.plainPayment()
		c := purseCall{body: pick(g, seq(), seq(pay))}
		if g.oneIn(4) {
			pay.bank = "decline"
		}
		if !g.oneIn(4) {
			c.before = deployment()
		}
		if g.oneIn(5) {
			c.during, c.body.Body = deployment(), slices.Insert(c.body.Body, 0, g.node("wait"))
		}
		calls, s.program.Body = append(calls, c), append(s.program.Body, c.body)
	}
	return append(calls, purseCall{before: []hostedWorker{{Serves: "scaled"}}, body: seq()})
}

func (f fieldChanges) String() string {
	var lines []string
	for _, c := range f {
		lines = append(lines, fmt.Sprintf("deploy %v, call %s, deploy %v", c.before, c.body, c.during))
	}
	return strings.Join(lines, "\n  ")
}

// purseView is the state that a call has found. Only releases after the first have Tips and Tags.
type purseView struct {
	Release     string
	Cents, Tips int
	Ages, Tags  []int
}

// purseModel is the expected state of the entity.
type purseModel struct {
	purseView
	version int
	// exposed lists the workers that may have received the current call, and deployed those that still run.
	exposed, deployed []hostedWorker
}

func (f fieldChanges) drive(ctx context.Context, r *run) {
	m := &purseModel{version: 1}
	for i, c := range f {
		m.deploy(r, c.before...)
		m.exposed = m.deployed
		cents := 1 << i
		r.root = r.startInDomain(ctx, r.order, r.function("purse")+".add", object{"entityKey": r.order, "order": r.order, "cents": cents, "program": c.body})
		if c.during != nil {
			m.await(ctx, r, "the wait", func() bool { return slices.ContainsFunc(r.executions[r.root].GetTasks(), openWait) })
			m.deploy(r, c.during...)
			r.fail(r.execution(r.root).Signal(ctx, c.body.Body[0].ID, object{}))
		}
		m.await(ctx, r, "the end of the call", func() bool { return r.executions[r.root].GetExecution().GetEnded() != nil })
		if len(c.body.find(func(n *node) bool { return n.bank == "decline" })) == 0 {
			var seen purseView
			r.result(r.root, &seen)
			r.fail(m.commit(seen, cents))
			r.taken["release "+seen.Release] = 1
		}
		if r.err != nil {
			return
		}
	}
	for _, p := range r.payments {
		if v := r.checkCount(p); v != nil {
			r.fail(v)
		}
	}
}

func (m *purseModel) deploy(r *run, workers ...hostedWorker) {
	if workers != nil {
		m.deployed, m.exposed = workers, slices.Concat(m.exposed, workers)
		r.replaceWorkers(workers...)
	}
}

// await waits for a condition of the current call. After a justified stall, it deploys a release that fits the state.
func (m *purseModel) await(ctx context.Context, r *run, description string, condition func() bool) {
	r.await(ctx, description, func() bool {
		x := r.get(ctx, r.root).GetExecution()
		if !x.GetStalled() {
			return condition()
		}
		r.logf("stalled: %.300q", x.StallReason)
		r.fail(m.checkStall(x.StallReason))
		if slices.ContainsFunc(m.deployed, func(w hostedWorker) bool { return m.obstacle(w.Serves) != "" }) {
			r.taken["state stall"] = 1
			m.deploy(r, hostedWorker{Serves: []string{"added", "renamed", "scaled"}[m.version-1]})
			r.accepted("retry now", r.execution(r.root).RetryNow(ctx))
		}
		return false
	})
}

// obstacle returns the text that the stall of a release must contain, or "" if the release fits the state.
func (m *purseModel) obstacle(release string) string {
	switch {
	case stateVersions[release] < m.version:
		return fmt.Sprint("has version ", m.version)
	case release == "unmigrated", release == "validator":
		return "balance"
	}
	return ""
}

func (m *purseModel) checkStall(reason string) error {
	for _, w := range m.exposed {
		if text := m.obstacle(w.Serves); text != "" && strings.Contains(reason, text) {
			return nil
		}
	}
	return violated("stall without a cause", "%s", reason)
}

// commit checks the view of a completed call, and applies the call's changes.
func (m *purseModel) commit(seen purseView, cents int) error {
	want, tag := m.purseView, cents
	if want.Release = seen.Release; seen.Release == "first" {
		want.Tips, want.Tags, tag = 0, nil, 0
	} else {
		m.Tips++
	}
	if fmt.Sprint(seen) != fmt.Sprint(want) || stateVersions[seen.Release] < m.version {
		return violated("lost field", "the call has seen %+v, want %+v of state version %d", seen, want, m.version)
	}
	for i := range m.Ages {
		m.Ages[i]++
	}
	m.version, m.Cents, m.Ages, m.Tags = stateVersions[seen.Release], m.Cents+cents, append(m.Ages, 0), append(m.Tags, tag)
	return nil
}
