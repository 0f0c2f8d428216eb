//go:build unix

package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

const (
	// maxDepth and maxNodes keep programs small. Beyond either limit, the generator adds only simple statements.
	maxDepth = 3
	maxNodes = 10
	// forms is a multiple of the number of concurrency forms of each statement in each language.
	forms = 12
)

type generator struct {
	*rand.Rand
	nodes int
	// firstID is added to the number in each id, so that an edit reuses no id.
	firstID int
	// json restricts the program to the statements of JSON workflows.
	json bool
	// repeatable excludes programs whose effects depend on timing. After a restore, such a program may take another
	// path, and the restored cluster has no record of the effects of the first path.
	repeatable bool
	// declines allows payments that fail. Programs without them reach their later statements and disturbances.
	declines bool
	// extended allows nested children, and the options that extend adds.
	extended bool
}

// position describes the statements that enclose a new statement.
type position struct {
	depth                    int
	concurrent, equal, child bool
}

// generate returns the scenario of a seed. It is the same for all SDKs. The last digit selects its family.
func generate(seed uint64, json bool) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), json: json}
	if !json && slices.Contains([]uint64{1, 5, 9}, seed%10) {
		return g.repairScenario(seed)
	}
	if json && seed%20 == 9 {
		return g.uncompensatedWorkflow(seed)
	}
	g.extended = seed%10 == 2 || seed%10 == 4
	s := scenario{seed: seed, json: json, async: g.oneIn(2), fault: pick(g, "", "", "", "", "breaker", "kill-workers", "kill-leader", "restore")}
	g.repeatable, g.declines = s.fault == "restore", g.IntN(5) < 2
	s.program = g.block(position{}, 1+g.IntN(3))
	last := g.payment(position{})
	if g.declines && !g.oneIn(3) {
		last.bank = "decline"
	}
	s.program.Body = append(s.program.Body, last)
	if !g.repeatable {
		if !json && g.oneIn(2) {
			g.deployment(&s)
		}
		g.operations(&s)
	}
	if s.fault != "" {
		at := g.point(s.program)
		if i := slices.IndexFunc(s.disturbances, func(d disturbance) bool { return d.action == "cancel" }); i >= 0 && g.oneIn(2) {
			at = s.disturbances[i].at
		}
		s.add(s.fault, at)
	}
	if !json && g.oneIn(2) {
		g.interactions(s.program, false)
	}
	if !json && g.IntN(5) < 2 {
		g.inlineSteps(s.program)
	}
	if g.extended {
		g.extend(&s)
	}
	return s
}

func (s *scenario) add(action, at string) {
	s.disturbances = append(s.disturbances, disturbance{action: action, at: at})
}

func pick[T any](g *generator, values ...T) T { return values[g.IntN(len(values))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) node(op string) *node {
	g.nodes++
	return &node{Op: op, ID: fmt.Sprint(op[:1], g.firstID+g.nodes)}
}

func (g *generator) block(at position, length int) *node {
	block := seq()
	for range length {
		block.Body = append(block.Body, g.statement(at))
	}
	return block
}

func (g *generator) statement(at position) *node {
	ops := []string{"pay", "pay", "pay", "pay", "pay", "wait", "sleep"}
	if at.depth < maxDepth && g.nodes < maxNodes {
		ops = append(ops, "all", "all", "loop")
		if (!at.child || g.extended && !g.json) && !(g.repeatable && at.equal) {
			ops = append(ops, "child")
		}
		if !g.json {
			ops = append(ops, "each", "race", "select", "select", "try")
		}
		if !g.json && !at.child {
			ops = append(ops, "catch")
		}
		if !g.json && !(g.repeatable && at.concurrent) {
			ops = append(ops, "if")
		}
	}
	op := pick(g, ops...)
	if op == "pay" {
		return g.payment(at)
	}
	n := g.node(op)
	at.depth++
	if concurrent(n) {
		n.Form, at.concurrent = g.IntN(forms), true
	}
	g.fill(n, at)
	return n
}

// fill generates the parameters and the blocks of a statement.
func (g *generator) fill(n *node, at position) {
	block := func() *node { return g.block(at, 1+g.IntN(2)) }
	switch n.Op {
	case "sleep":
		n.N = pick(g, 1, 50)
	case "all":
		n.Body = []*node{block(), block()}
		if g.declines && !g.repeatable && g.oneIn(2) { // One branch fails while the other is paying.
			for i, behaviour := range []string{"decline", "slow"} {
				n.Body[i].Body[0] = g.payment(at)
				n.Body[i].Body[0].bank = behaviour
			}
		}
	case "if":
		n.Body = []*node{block(), block()}
	case "loop", "each":
		if n.N = 2; !g.json && g.oneIn(2) {
			n.Kind, at.equal = "equal", true
		}
		n.Body = []*node{block()}
	case "race", "select":
		if n.N = never; n.Op == "race" && !g.repeatable && !at.child {
			n.N = pick(g, never, never, 5, 100)
		}
		n.Body = []*node{block()}
	case "try":
		cleanup := g.node("pay")
		cleanup.Step, cleanup.N, cleanup.Kind = "pay", 1, "cleanup"
		n.Body = []*node{block(), seq(cleanup)}
	case "catch":
		at.depth = maxDepth // A concurrent branch could outlive the block, so its effects would be undefined.
		n.Kind, n.Body = pick(g, "failed", "canceled"), []*node{block()}
	case "child":
		at.child = true
		n.Body = []*node{block()}
		if g.json { // A JSON step has only one compensation, so the child has only one payment to undo.
			for _, p := range n.find(is("pay")) {
				p.Undo = ""
			}
			n.Body[0].Body = slices.Insert(n.Body[0].Body, 0, g.payment(at))
		}
	}
}

func (g *generator) payment(at position) *node {
	n := g.node("pay")
	n.N, n.Step, n.Undo = 100, pick(g, "pay", "pay", "pay", "wire"), pick(g, "", "", "after", "after", "after", "before", "declared")
	switch {
	case g.json && n.Undo != "":
		n.Undo = "before"
	case n.Undo == "declared":
		n.Step = "book"
	case n.Undo == "before" && at.equal: // The refund could not identify one of several equal payments.
		n.Undo = "after"
	}
	timingMatters := g.repeatable && at.concurrent
	n.UUID = !g.json && !timingMatters && g.oneIn(6)
	if at.concurrent && g.oneIn(3) {
		n.bank = "slow"
	} else if g.IntN(5) < 2 {
		n.bank = pick(g, "slow", "slow", "slow", "lose-reply", "reject-refund", "decline", "fail-after")
	}
	if n.bank == "fail-after" && n.Undo == "after" { // The code would never register the refund.
		n.bank = "decline"
	}
	if (timingMatters || !g.declines) && (n.bank == "decline" || n.bank == "fail-after") {
		n.bank = "slow"
	}
	return n
}

// interactions turns some children into methods and some waits into callbacks, and wraps some statements in requests.
// It keeps the ids, so the disturbances also occur in the new statements. Edits and the waits after them do not change.
func (g *generator) interactions(block *node, inChild bool) {
	for i, n := range block.Body {
		if n.Op == "edit" || n.Kind == "cleanup" || i > 0 && block.Body[i-1].Op == "edit" {
			continue
		}
		for _, inner := range n.Body {
			g.interactions(inner, inChild || n.Op == "child")
		}
		switch {
		case n.Op == "child" && !inChild: // A nested method would wait for its own lock.
			n.Op = "method"
		case n.Op == "wait":
			n.Op, n.Kind = "callback", pick(g, "early", "late")
		case !inChild && g.oneIn(5):
			block.Body[i] = g.node("request")
			block.Body[i].Body = []*node{seq(n)}
		}
	}
}

// inlineSteps makes most payments inline. A payment has the same form in both versions of an edit.
func (g *generator) inlineSteps(program *node) {
	inline := map[string]bool{}
	for _, n := range program.find(is("pay")) {
		if _, decided := inline[n.ID]; !decided {
			inline[n.ID] = !g.oneIn(5)
		}
		n.Inline = inline[n.ID] && n.bank != "unusable" && slices.Contains([]string{"pay", "wire", "book"}, n.Step)
	}
}

// deployment adds an edit to the program, and the disturbances that deploy it.
func (g *generator) deployment(s *scenario) {
	edit, block := g.edit(), s.program
	if edit.Kind != "bug" && g.oneIn(3) {
		for _, n := range s.program.find(is("all", "select", "try")) {
			if !s.program.inside(n.ID, is("child", "loop", "each")) {
				block = n.Body[0]
			}
		}
	}
	added := seq(edit)
	if !g.oneIn(3) {
		added.Body = append(added.Body, g.node("wait"))
	}
	block.Body = slices.Insert(block.Body, g.IntN(len(block.Body)), added.Body...)
	s.dropped = edit.Kind == "remove" && g.oneIn(3)
	last := added.Body[len(added.Body)-1]
	point := func() string { return g.point(pick(g, last, last, added, s.program)) }
	switch g.IntN(6) {
	case 0:
		s.add("mix", "start")
	case 1, 2:
		s.add("deploy", "start")
		s.add("rollback", point())
	case 3:
		s.add(pick(g, "deploy", "mix"), point())
		s.add("rollback", g.point(s.program))
	default:
		s.add("deploy", point())
	}
	if g.oneIn(3) {
		s.add(pick(g, "force", "force", "cancel"), "stall")
	}
}

func (g *generator) edit() *node {
	n, a, b := g.node("edit"), g.payment(position{}), g.payment(position{})
	switch n.Kind = pick(g, "guard", "guard", "guard", "remove", "remove", "insert", "swap", "amount", "bug"); n.Kind {
	case "guard":
		if a.Step == "pay" && b.Step == "pay" && !g.oneIn(3) {
			b.Step = "wire"
		}
		n.Body = []*node{pick(g, seq(), seq(a), seq(a)), seq(b)}
	case "remove":
		n.Body = []*node{seq(a), seq()}
	case "insert":
		n.Body = []*node{seq(), seq(a)}
	case "swap":
		n.Body = []*node{seq(a, b), seq(b, a).clone()}
	case "amount":
		b = a.clone()
		b.N = 120
		n.Body = []*node{seq(a), seq(b)}
	case "bug":
		n.Body = []*node{seq(a), seq(a.clone(), g.node("bug"))}
	}
	return n
}

// operations adds cancellations, time limits and repairs.
func (g *generator) operations(s *scenario) {
	for range pick(g, 0, 0, 0, 1, 1, 2) {
		s.add(pick(g, "cancel", "cancel", "cancel", "force", "timeout"), g.point(s.program))
	}
	if g.oneIn(2) {
		s.add("repair-bank", "end")
	}
	for range g.IntN(3) {
		d := disturbance{action: pick(g, "retry", "retry", "rerun", "rerun", "rerun", "restart"), at: "end"}
		if d.action == "rerun" {
			d.from = pick(g, s.program.find(is("pay"))...).ID
		}
		s.disturbances = append(s.disturbances, d)
	}
	s.add("compensate", "end")
}

func (g *generator) point(within *node) string {
	n := pick(g, within.find(is("pay", "wait"))...)
	if n.Undo != "" && g.oneIn(6) {
		return "refund " + n.ID
	}
	return n.ID
}
