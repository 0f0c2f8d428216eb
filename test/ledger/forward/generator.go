package forward

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
)

const (
	// maxDepth and maxNodes keep programs small. Beyond either limit, the generator adds only payments.
	maxDepth, maxNodes = 3, 10
	// lasting is the number of requests of a fault that continues until the bank recovers.
	lasting = math.MaxInt16
	// never is the answerTick of a partner that does not answer.
	never = math.MaxInt16
	// One seed in dayRatio has an outage that outlasts all retries. Skipping through them takes seconds.
	dayRatio = 200
)

// operatorKind selects the commands that the operator tries during the faults.
type operatorKind string

const (
	absent   operatorKind = "absent"
	careful  operatorKind = "careful" // never decides to end work
	decisive operatorKind = "decisive"
)

// scenario is the part of a run that the seed fixes. It is the same for all SDKs.
type scenario struct {
	seed uint64
	// script is the name of a scripted case, and empty for a generated scenario.
	script string
	kind   string
	// root is a child statement that represents the driver's start.
	root     *node
	nodes    map[string]*node
	operator operatorKind
	// routine, if set, is the only action of the operator in each tick of a scripted case.
	routine func(*run, context.Context)
	faulty  deployment
	// startTick and deployTick are the ticks of the start and of the faulty deployment.
	startTick, deployTick int
}

type generator struct {
	*rand.Rand
	scenario
	// keyed allows keyed children instead of registered compensations. A program with both is unclear.
	keyed bool
}

func newGenerator(seed uint64) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(seed, 'f')), scenario: scenario{seed: seed, nodes: map[string]*node{}}}
}

// kinds lists the programs that successive seeds select. Its length is odd, so each program runs in both namespaces.
var kinds = []string{"general", "batch", "dunning", "general", "rounds", "batch", "dunning", "saga", "children", "unclear",
	"approval", "billing", "approval"}

func generate(seed uint64) scenario {
	g := newGenerator(seed)
	g.kind = kinds[seed%uint64(len(kinds))]
	g.keyed, g.startTick = g.kind == "batch" || g.oneIn(2), pick(g.Rand, 0, 0, 0, failoverTick, killTick)
	g.operator = pick(g.Rand, absent, careful, careful, decisive, decisive)
	if seed%dayRatio == 10 {
		g.kind, g.operator = "day", absent
		g.root = g.call("plain", g.node("seq", g.step("book", fault{}), g.step("pay", fault{"lose", lasting})))
		return g.scenario
	}
	g.root = g.call(g.functionName(), g.program())
	if g.kind != "unclear" && g.oneIn(4) {
		g.faulty.Broken, g.deployTick = pick(g.Rand, g.root.find(is("pay", "read", "wait", "signal", "callback", "continue"))...).ID, g.startTick+g.IntN(2)
	}
	return g.scenario
}

func (g *generator) program() *node {
	switch g.kind {
	case "batch":
		return g.batch()
	case "dunning":
		return g.dunning()
	case "rounds":
		return g.rounds()
	case "saga":
		return g.node("seq", g.refundable(), g.refundable(), g.refundable(), g.failure())
	case "children":
		stuck := g.call("plain", g.node("seq", g.payment(), g.step("wire", fault{"outage", lasting})))
		return g.node("seq", g.refundable(), g.each(stuck, g.classicChild()))
	case "unclear":
		return g.unclear()
	case "approval":
		g.operator = pick(g.Rand, absent, careful, g.operator) // A decisive operator ends most orders before their timeouts.
		return g.approval()
	case "billing":
		g.operator, g.startTick = pick(g.Rand, careful, careful, decisive), 0
		return g.billing(pick(g.Rand, "once", "once", "wire"))
	}
	return g.node("seq", g.statement(0), g.node("wait"), g.statement(0), g.ending())
}

func (g *generator) statement(depth int) *node {
	if depth >= maxDepth || len(g.nodes) >= maxNodes {
		return g.payment()
	}
	switch op := pick(g.Rand, "pay", "seq", "each", "catch", "race", "child", "child", "method", "detach", "refundable", "priced"); op {
	case "seq":
		return g.node(op, g.statement(depth+1), g.node("sleep"), g.statement(depth+1))
	case "each":
		return g.each(g.statement(depth+1), g.statement(depth+1), g.payment())
	case "catch":
		block := g.statement(depth + 1)
		block.Raise = is("pay", "child", "method")(block) && !g.oneIn(3)
		return g.catch(block, depth == 0)
	case "race":
		return g.node(op, g.delegated(g.payment()))
	case "child":
		n := g.call(g.functionName(), g.node("seq", g.statement(depth+1), g.ending()))
		if g.keyed && g.oneIn(2) {
			n.Key = n.ID
		}
		return n
	case "method", "detach":
		return g.node(op, g.node("seq", g.payment(), g.ending()))
	case "refundable":
		return g.refundable()
	case "priced":
		return g.priced(g.payment())
	}
	return g.payment()
}

// catch returns a catch statement. For even seeds, one in the root function also catches cancellations. A child's does
// not, because the failure of its parent cancels it without a decision about that child.
func (g *generator) catch(block *node, inRoot bool) *node {
	n := g.node("catch", block)
	n.Greedy = inRoot && g.seed%2 == 0
	return n
}

// batch follows the manual's recipe: the funding and each item are keyed children, and the parent catches their errors.
func (g *generator) batch() *node {
	var items []*node
	for range 2 + g.IntN(2) {
		last := g.payment()
		if g.oneIn(2) {
			last.payFault = pick(g.Rand, fault{"decline", 1}, fault{"decline", lasting}, fault{"revoke", lasting})
		}
		var item *node
		if g.oneIn(4) {
			item = g.keyedChild(g.priced(last))
		} else {
			item = g.keyedChild(g.node("seq", g.statement(pick(g.Rand, maxDepth-1, maxDepth, maxDepth)), last))
		}
		item.Raise = g.oneIn(3)
		items = append(items, g.catch(item, true))
	}
	return g.node("seq", g.keyedChild(g.step("book", fault{})), g.each(items...))
}

// dunning repeats a payment in a new round after each failure.
func (g *generator) dunning() *node {
	call := g.uncertainPayment()
	if g.oneIn(2) {
		call.Key = "invoice"
	} else {
		call = g.delegated(call)
		call.Raise = true
	}
	return g.node("seq", g.node("dun", g.node(pick(g.Rand, "catch", "catch", "race"), call)), g.ending())
}

// rounds commits a round. In half of the programs, the next round reuses a step key for another payment.
func (g *generator) rounds() *node {
	var first, second *node
	if g.oneIn(2) {
		first, second = g.statement(1), g.statement(1)
	} else {
		first = g.uncertainPayment()
		second = g.step(first.Name, fault{})
		first.Key, second.Key = "subscription", "subscription"
		first = g.node("catch", first)
	}
	next := g.node("continue", g.node("seq", second, g.node("wait"), g.ending()))
	return g.node("seq", g.step("book", fault{}), g.node("wait"), first, next)
}

// billing charges an invoice in each of three rounds. The bank loses its responses, so each round needs an operator.
func (g *generator) billing(step string) *node {
	block := g.step(step, fault{"lose", lasting})
	for range 2 {
		block = g.node("seq", g.step(step, fault{"lose", lasting}), g.node("continue", block))
	}
	return block
}

// approval pays, and then waits for a callback, a signal or both. It catches no timeout, so a timeout refunds the order.
func (g *generator) approval() *node {
	blocks, waits := []*node{g.refundable()}, pick(g.Rand, "callback", "callback", "signal", "both")
	answerTick := func() int { return pick(g.Rand, 0, failoverTick, killTick, killTick, killTick+1, never, never) }
	if waits != "signal" {
		f := fault{pick(g.Rand, "outage", "bug", "throttle", "lose"), pick(g.Rand, 0, 2, lasting, lasting)}
		blocks = append(blocks, g.delegated(g.timedWait("callback", answerTick(), g.link(f))))
	}
	if waits != "callback" {
		signal := g.timedWait("signal", answerTick())
		if g.oneIn(3) {
			signal = g.each(signal, g.payment())
		}
		blocks = append(blocks, signal)
	}
	return g.node("seq", append(blocks, g.priced(g.payment()))...)
}

func (g *generator) timedWait(op string, answerTick int, body ...*node) *node {
	n := g.node(op, body...)
	n.value, n.answerTick = g.value(), answerTick
	return n
}

func (g *generator) link(f fault) *node {
	n := g.node("link")
	n.payFault = f
	return n
}

// priced returns a block that reads the amount of a payment before it pays.
func (g *generator) priced(payment *node) *node {
	read := g.node("read")
	read.value, read.payFault = payment.value, g.fault("outage", "bug", "throttle")
	payment.Cents, payment.Price = 0, read.ID
	return g.node("seq", read, payment)
}

// value returns a number for the newest statement. It differs from those of the other statements.
func (g *generator) value() int { return 1000*len(g.nodes) + g.IntN(1000) }

// unclear returns a program whose first deployment must stall.
func (g *generator) unclear() *node {
	g.faulty.Unclear = true
	if g.oneIn(2) {
		return g.node("seq", g.keyedChild(g.step("pay", fault{})), g.failure())
	}
	call := g.uncertainPayment()
	call.Key = "invoice"
	return g.node("seq", g.node("loop", g.node(pick(g.Rand, "catch", "race"), call)), g.ending())
}

// refundable returns a payment with a declared or registered refund, or a child with a compensating function.
func (g *generator) refundable() *node {
	n := g.step(pick(g.Rand, "book", "wire", "pay"), fault{})
	if n.declaresRefund() {
		return n
	}
	if g.keyed || g.oneIn(2) {
		n = g.call("plain", n)
	}
	n.Undo = true
	return n
}

func (g *generator) ending() *node {
	if g.oneIn(3) {
		return g.failure()
	}
	return g.payment()
}

func (g *generator) failure() *node {
	if g.oneIn(2) {
		return g.node("reject")
	}
	return g.step("pay", fault{"decline", lasting})
}

func (g *generator) payment() *node {
	n := g.step(pick(g.Rand, "pay", "book", "book", "wire", "wire", "once", "inline"), g.fault("outage", "bug", "lose", "lose", "throttle", "unusable"))
	n.Undo = !g.keyed && !n.declaresRefund() && g.oneIn(2)
	return n
}

// uncertainPayment returns a call that delivers an error without revealing whether the bank has paid.
func (g *generator) uncertainPayment() *node {
	n := g.step(pick(g.Rand, "book", "wire", "wire", "once", "inline"), fault{pick(g.Rand, "lose", "lose", "outage"), 2})
	if n.Raise = true; n.Name == "book" {
		n.payFault.requests = 6
	}
	return n
}

func (g *generator) step(name string, f fault) *node {
	n := g.node("pay")
	n.value = g.value()
	n.Cents = n.value
	n.Name, n.payFault, n.refundFault = name, f, g.fault("outage", "bug", "lose", "decline", "decline")
	return n
}

func (g *generator) fault(kinds ...string) fault {
	if g.IntN(5) >= 2 {
		return fault{}
	}
	return fault{pick(g.Rand, kinds...), pick(g.Rand, 1, 2, lasting, lasting)}
}

// delegated sometimes moves a block into a child or a method.
func (g *generator) delegated(block *node) *node {
	switch g.IntN(4) {
	case 0:
		return g.call("plain", block)
	case 1:
		return g.node("method", block)
	}
	return block
}

// classicChild returns a child that runs out of retries. It then fails, and refunds its payment if it can.
func (g *generator) classicChild() *node {
	n := g.step(pick(g.Rand, "once", "wire"), fault{pick(g.Rand, "outage", "lose"), 2})
	n.refundFault = fault{}
	return g.call("classic", n)
}

func (g *generator) keyedChild(block *node) *node {
	return g.call(g.functionName(), block).withKey()
}

func (g *generator) functionName() string {
	if g.oneIn(6) {
		return "timed"
	}
	return pick(g.Rand, "plain", "async")
}

func (g *generator) call(function string, block *node) *node {
	n := g.node("child", block)
	n.Name = function
	return n
}

func (g *generator) each(items ...*node) *node {
	n := g.node("each", items...)
	n.Limit = 2 + g.IntN(2)
	return n
}

func (g *generator) node(op string, body ...*node) *node {
	n := &node{Op: op, ID: fmt.Sprint(op[:1], len(g.nodes)), Body: body}
	g.nodes[n.ID] = n
	for _, child := range body {
		child.parent = n
	}
	return n
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }
