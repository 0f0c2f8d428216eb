package forward

import (
	"context"
	"maps"
	"slices"
)

// scripts has the programs of the scripted cases. Their outcomes do not depend on timing, or on a random operator.
var scripts = map[string]func(*generator) *node{
	"outage-expires-a-callback": func(g *generator) *node {
		return g.node("seq", g.step("book", fault{}), g.timedWait("callback", 0, g.link(fault{"outage", lasting})))
	},
	"read-blocks-a-declined-item": func(g *generator) *node {
		g.kind = "batch"
		return g.node("catch", g.call("plain", g.priced(g.step("pay", fault{"decline", lasting}))).withKey())
	},
	"resolve-reaches-the-next-round": func(g *generator) *node {
		g.routine = (*run).repeatFirstResult
		return g.billing("once")
	},
	"item-is-declined-after-it-has-paid": func(g *generator) *node {
		g.kind = "batch"
		return g.node("catch", g.call("plain", g.step("pay", fault{"revoke", lasting})).withKey())
	},
	"repeat-loses-its-race": func(g *generator) *node {
		return g.node("dun", g.node("race", g.step("pay", fault{"lose", lasting})))
	},
	"next-round-reuses-a-step-key": func(g *generator) *node {
		first, second := g.step("once", fault{"lose", lasting}), g.step("once", fault{})
		first.Raise, first.Key, second.Key = true, "subscription", "subscription"
		return g.node("seq", g.node("catch", first), g.node("continue", second))
	},
	"callback-is-not-answered": func(g *generator) *node {
		return g.node("seq", g.step("book", fault{}), g.timedWait("callback", never, g.link(fault{})))
	},
	"signal-is-too-late": func(g *generator) *node {
		return g.node("seq", g.step("book", fault{}), g.timedWait("signal", killTick+1))
	},
	"outage-outlasts-answered-waits": func(g *generator) *node {
		return g.node("seq", g.step("book", fault{}), g.each(g.timedWait("signal", killTick), g.timedWait("callback", killTick, g.link(fault{}))))
	},
	"cancel-is-caught":           caughtCancel("cancel"),
	"final-cancel-is-caught":     caughtCancel("final cancel"),
	"parked-refund-is-resumed":   parkedRefund(again),
	"parked-refund-is-completed": parkedRefund(giveResult),
	"parked-refund-is-given-up":  parkedRefund(giveError),
}

// caughtCancel returns a case that catches the cancellation of a failing payment, and then pays for another item.
func caughtCancel(name string) func(*generator) *node {
	return func(g *generator) *node {
		g.routine = func(r *run, ctx context.Context) {
			if !r.did("cancel", r.root.ID) && len(r.payments) == 2 {
				r.decide(ctx, name, r.executions[0])
			}
		}
		return g.node("seq", g.step("book", fault{}), g.catch(g.step("pay", fault{"lose", lasting}), true), g.step("pay", fault{}))
	}
}

// parkedRefund returns a case whose operator applies one action to a parked refund.
func parkedRefund(a action) func(*generator) *node {
	return func(g *generator) *node {
		g.routine = func(r *run, ctx context.Context) {
			if o := last(offered(r.explain(ctx, r.roots[0])...), func(o option) bool { return o.action == a }); o.WaitReason != nil {
				r.apply(ctx, o)
			}
		}
		payment := g.step("wire", fault{})
		payment.refundFault = fault{"outage", lasting}
		return g.node("seq", payment, g.node("reject"))
	}
}

// Cases returns the sorted names of the scripted cases.
func Cases() []string { return slices.Sorted(maps.Keys(scripts)) }

func scripted(name string) scenario {
	g := newGenerator(0)
	g.script, g.kind, g.operator = name, "scripted", absent
	g.root = g.call("plain", scripts[name](g))
	return g.scenario
}

// repeatFirstResult runs the first printed command that supplies a result, and repeats it in each later tick.
func (r *run) repeatFirstResult(ctx context.Context) {
	if r.postponed != nil {
		r.postponed[0](ctx)
		return
	}
	options, err := r.advised(r.explain(ctx, r.roots[0]))
	r.fail(err)
	if o := last(options, func(o option) bool { return o.action == giveResult }); o.WaitReason != nil {
		r.apply(ctx, o)
	}
}
