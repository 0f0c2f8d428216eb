//go:build unix

package ledger_test

import "slices"

// repairScenario returns a scenario without cancellations, and usually without compensations, so that it must complete.
func (g *generator) repairScenario(seed uint64) scenario {
	s := scenario{seed: seed, async: g.oneIn(2), strict: g.oneIn(2), keyed: g.oneIn(4), program: seq()}
	subjects := []func(*scenario){g.addBatch, g.addFailure, g.addFailure, g.addFailure, g.addRerun, g.addCollectedFailures, g.addCollectedFailures,
		g.addCompensatedChild, g.addRepeat, g.addRepeat, g.addUnsafeEdit, g.addParkedCalls, g.addJoin}
	if g.oneIn(3) {
		s.append(g.transfer(""))
	}
	subjects[seed%uint64(len(subjects))](&s) // In turn, so that a short run covers all subjects.
	s.append(g.transfer(""))
	if s.fault = pick(g, "", "", "", "", "kill-workers", "kill-leader"); s.fault != "" {
		s.add(s.fault, g.point(s.program))
	}
	if g.oneIn(4) {
		g.inlineSteps(s.program)
	}
	return s
}

// uncompensatedWorkflow returns a JSON workflow that fails without a compensation, so a retry must repair it.
func (g *generator) uncompensatedWorkflow(seed uint64) scenario {
	s := scenario{seed: seed, json: true, program: g.block(position{}, 3)}
	s.append(g.transfer(""))
	payments := s.program.find(is("pay"))
	for _, n := range payments {
		n.Undo = ""
	}
	pick(g, payments...).bank = "decline"
	return s
}

func (s *scenario) append(statements ...*node) {
	s.program.Body = append(s.program.Body, statements...)
}

func (g *generator) wrap(op, kind string, blocks ...*node) *node {
	n := g.node(op)
	n.Kind, n.Body = kind, blocks
	return n
}

// transfer returns a payment without a compensation.
func (g *generator) transfer(bank string) *node {
	n := g.node("pay")
	n.N, n.Step, n.bank = 100, pick(g, "pay", "pay", "wire"), bank
	return n
}

func (g *generator) alert() *node {
	n := g.transfer("")
	n.Step = "alert"
	return n
}

// failingBlock returns up to three payments, of which one fails. In a batch, it fails for only some of the items.
func (g *generator) failingBlock() *node {
	block := seq()
	for range pick(g, 1, 2, 2, 3) {
		n := g.transfer(pick(g, "", "", "slow"))
		n.UUID = g.oneIn(4)
		block.Body = append(block.Body, n)
	}
	n := pick(g, block.Body...)
	n.bank, n.every = pick(g, "decline", "decline", "fail-after"), pick(g, 2, 3, 5)
	return block
}

// batch returns a batch that has a limit or any concurrency form. An outer batch is small, to bound the number of calls.
func (g *generator) batch(block *node) *node {
	n := g.wrap("each", "", block)
	if n.N = 3 + g.IntN(3); len(block.find(is("each", "child"))) > 0 {
		n.N = 2
	}
	if n.Limit = pick(g, 0, 0, 1, 2, 2, 3); n.Limit == 0 {
		n.Form = g.IntN(forms)
	}
	return n
}

// addBatch adds a batch whose first item fails while the others are between two payments.
func (g *generator) addBatch(s *scenario) {
	first, second := g.transfer("decline"), g.transfer("")
	n := g.wrap("each", "", seq(first, second))
	n.N, n.Limit, first.every, second.UUID = 6, pick(g, 2, 3, 4), pick(g, 3, 6), g.oneIn(2)
	s.append(n)
}

// addRerun adds a payment that fails after its effect, and a rerun with new data.
func (g *generator) addRerun(s *scenario) {
	p := g.transfer("fail-after")
	s.append(g.layer(pick(g, "each", "all", "handle"), seq(g.transfer(""), p)))
	s.add("repair-bank", "end")
	s.disturbances = append(s.disturbances, disturbance{action: "rerun", at: "end", from: p.ID, with: []string{"task-input", "input", "result"}[s.seed%3]})
}

// addFailure adds an unhandled failure inside batches, children and error handlers.
func (g *generator) addFailure(s *scenario) {
	if g.oneIn(5) {
		s.append(g.wrap("handle", "fallback", seq(g.transfer("decline")), seq(g.transfer(""))))
	}
	block := g.failingBlock()
	layers := []string{"each", "each", "child", "child", "handle", "handle", "all", "try"}
	for _, i := range g.Perm(len(layers))[:1+g.IntN(3)] {
		if block = seq(g.layer(layers[i], block)); g.oneIn(3) {
			block.Body = slices.Insert(block.Body, g.IntN(2), g.transfer(""))
		}
	}
	s.append(block.Body...)
	switch g.IntN(6) {
	case 0:
		s.add("retry", "end") // The bank still declines, so the recovery is the second retry.
	case 1:
		s.add("repair-bank", "end")
		s.disturbances = append(s.disturbances, disturbance{action: "rerun", at: "end", from: g.point(s.program), with: g.newInput()})
	default:
		for _, n := range block.find(is("child")) {
			n.Key = pick(g, "", "", n.ID)
		}
		if children := block.find(is("child")); len(children) > 0 && children[0].Key == "" && s.seed%4 == 1 {
			children[0].Op = "method"
		}
	}
}

func (g *generator) newInput() string { return pick(g, "", "task-input", "input", "result") }

func (g *generator) layer(op string, block *node) *node {
	switch op {
	case "each":
		return g.batch(block)
	case "handle":
		return g.wrap(op, pick(g, "rethrow", "rethrow", "wrap"), block, pick(g, seq(), seq(g.alert()), seq(g.alert())))
	case "try":
		cleanup := g.alert()
		cleanup.Kind = "cleanup"
		return g.wrap(op, "", block, seq(cleanup))
	case "all":
		n := g.wrap(op, "", block, seq(g.transfer("slow"), g.transfer("")))
		n.Form = g.IntN(forms)
		return n
	}
	return g.wrap(op, "", block)
}

// addCollectedFailures adds a batch or a loop that catches the error of each item. The function fails at its end.
func (g *generator) addCollectedFailures(s *scenario) {
	if s.seed%10 == 5 {
		g.addPossibleRepeat(s)
		return
	}
	block := g.failingBlock()
	if g.oneIn(5) {
		block = seq(g.wrap("child", "", block))
	}
	n := g.batch(seq(g.wrap("handle", "collect", block, pick(g, seq(), seq(g.alert())))))
	switch g.IntN(4) {
	case 0:
		n.Op, n.Limit, n.Form = "loop", 0, 0
	case 1:
		n = g.batch(seq(n))
	}
	if s.append(n); g.oneIn(4) {
		s.add("retry", "end")
	}
}

// addPossibleRepeat adds a loop whose first item fails before its second payment. After a retry, that payment may be
// the recorded one of the next item, so the server asks the operator. Random programs cover this case too rarely.
func (g *generator) addPossibleRepeat(s *scenario) {
	first := g.transfer("decline")
	n := g.wrap("loop", "", seq(g.wrap("handle", "collect", seq(first, g.transfer("")), seq())))
	n.N, first.every, s.keyed = 3, 3, false
	s.append(n)
}

// addCompensatedChild adds a child that fails, and undoes some or all of its payments.
func (g *generator) addCompensatedChild(s *scenario) {
	block := seq(g.transfer(""), g.transfer(""), g.transfer("decline"))
	block.Body[0].Undo, block.Body[1].Undo = pick(g, "", "", "after"), pick(g, "after", "before", "declared")
	if block.Body[1].Undo == "declared" {
		block.Body[1].Step = "book"
	}
	n := g.wrap("child", "", block)
	if g.oneIn(3) {
		n = g.wrap("child", "", seq(g.transfer(""), n))
	}
	s.append(n)
	s.add("repair-bank", "end")
	s.add("retry", "end")
}

// addRepeat adds a payment that the code repeats, because its first call has an unknown outcome.
func (g *generator) addRepeat(s *scenario) {
	p, backoff := g.transfer("hang"), g.node("sleep")
	backoff.N = pick(g, 50, int(hangTime.Milliseconds()))
	n := g.wrap("repeat", "race", seq(p), pick(g, seq(), seq(g.alert()), seq(backoff)))
	n.N, n.Form = 500, g.IntN(forms)
	switch g.IntN(4) {
	case 0:
		n.Kind, p.Step, p.bank = "error", "once", pick(g, "hang", "lose-reply")
	case 1:
		child := g.wrap("child", "", pick(g, seq(p), seq(p, g.transfer("")))) // The race cancels the second payment.
		child.Key, n.Body[0] = child.ID, seq(child)
	default:
		if s.keyed { // Without a key, the second call of a completed step is new work.
			n.Body[0] = seq(g.transfer(""), p)
		}
	}
	if g.oneIn(4) {
		n = g.batch(seq(n))
		n.N = 2
	}
	s.append(n)
}

// addUnsafeEdit changes a strict payment after the execution has passed it. The edit moves it or rejects its result.
func (g *generator) addUnsafeEdit(s *scenario) {
	p, wait := g.transfer(""), g.node("wait")
	if !s.strict {
		p.Step = "wire"
	}
	edit := g.wrap("edit", "move", seq(p), seq(g.wrap("child", "", seq(p.clone()))))
	switch g.IntN(4) {
	case 0:
		edit.Kind, edit.Body[1] = "reject", seq(p.clone(), g.node("reject"))
	case 1:
		slices.Reverse(edit.Body)
	}
	s.append(edit, wait)
	s.add("deploy", wait.ID)
}

func (g *generator) addParkedCalls(s *scenario) {
	p := g.transfer([]string{"park-resume", "park-complete", "park-fail"}[s.seed%3])
	if p.bank == "park-complete" && s.seed%4 == 1 {
		p.bank = "unusable"
	} else {
		p.Step = pick(g, "park", "park_by_type")
	}
	block := seq(g.transfer(""), p)
	if p.bank != "park-fail" {
		block.Body[0].Undo = "after"
	}
	s.append(g.layer(pick(g, "each", "child", "all", "handle"), block))
}

// addJoin adds two children that have the same key and different inputs.
func (g *generator) addJoin(s *scenario) {
	first, second := g.wrap("child", "", seq(g.transfer(""))), g.wrap("child", "", seq(g.transfer("")))
	first.Key, second.Key, s.keyed = first.ID, first.ID, false
	s.append(first, second)
}

// extend adds strict functions, keys, limits and reruns with new input to a general scenario.
func (g *generator) extend(s *scenario) {
	if !g.json {
		s.strict, s.keyed = !g.oneIn(3), g.oneIn(3)
	}
	for _, n := range s.program.find(is("each")) {
		if g.oneIn(2) {
			n.N, n.Limit, n.Form = 3, 2, 0
		}
	}
	for i, d := range s.disturbances {
		if d.action == "rerun" {
			s.disturbances[i].with = g.newInput()
		}
	}
}
