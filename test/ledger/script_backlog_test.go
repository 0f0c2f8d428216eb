//go:build unix

package ledger_test

import (
	"context"
	"fmt"
	"slices"
)

// backlog sends messages under several names to a function that handles one at a time.
type backlog struct {
	form    int
	eager   bool
	sources []source
	bursts  []burst
}

// source is one name for which the function waits.
type source struct {
	Name    string `json:"name"`
	Request bool   `json:"request"`
	// Stays keeps a wait open after it has lost. Timed gives it a timeout that never expires.
	Stays   bool  `json:"stays"`
	Timed   bool  `json:"timed"`
	Handler *node `json:"handler"`
}

// burst is a series of messages, given as the indexes of their sources.
type burst struct {
	// while is the state of the receiver: "away", "busy", "paused" or "running".
	while    string
	messages []int
	// drained makes the driver wait for the payments of the burst before it continues.
	drained bool
}

func (g *generator) backlog(s *scenario) script {
	b := &backlog{form: int(s.seed % forms), eager: g.oneIn(2)}
	for _, name := range []string{"a", "b", "c"}[:2+g.IntN(2)] {
		pay, sleep := g.plainPayment(), g.node("sleep")
		pay.Inline, sleep.N = g.oneIn(4), pick(g, 1, 50)
		handler := pick(g, seq(pay), seq(pay), seq(sleep, pay), seq(pay, sleep), seq(sleep), seq())
		b.sources = append(b.sources, source{name, g.oneIn(2), g.oneIn(2), g.oneIn(4), handler})
		s.program.Body = append(s.program.Body, handler)
	}
	for range 1 + g.IntN(3) {
		next := burst{while: pick(g, "away", "away", "busy", "busy", "paused", "running"), drained: g.oneIn(2)}
		for range 3 + g.IntN(4) {
			next.messages = append(next.messages, g.IntN(len(b.sources)))
		}
		b.bursts = append(b.bursts, next)
	}
	return b
}

func (b *backlog) String() string {
	text := fmt.Sprintf("form=%d eager=%t bursts=%v", b.form, b.eager, b.bursts)
	for _, s := range b.sources {
		text += fmt.Sprintf("\n  %+v", s)
	}
	return text
}

// sent records the acknowledged messages of a backlog, in order.
type sent struct {
	function string
	numbers  []int
	// items are the payments that the messages must cause.
	items []string
	// requests maps the id of each request to its number.
	requests map[string]int
}

func (b *backlog) drive(ctx context.Context, r *run) {
	count, log := 0, &sent{requests: map[string]int{}}
	for _, next := range b.bursts {
		count += len(next.messages)
	}
	r.replaceWorkers(hostedWorker{"inbox", b.eager})
	log.function = r.startRoot(ctx, r.order, r.function("inbox"), object{"order": r.order, "form": b.form, "count": count, "sources": b.sources})
	r.await(ctx, "the first waits", func() bool {
		return r.hasEnded(ctx, r.root) || slices.ContainsFunc(r.executions[r.root].GetTasks(), openWait)
	})
	for _, next := range b.bursts {
		b.sendBurst(ctx, r, next, log)
	}
	r.awaitEnd(ctx, r.root)
	var out struct{ Result []int }
	r.result(r.root, &out)
	r.fail(log.check(out.Result, r.payments))
	for id, number := range log.requests {
		if r.awaitEnd(ctx, id); !r.completed(id) || r.output(id).Receipt != number {
			r.fail(violated("lost reply", "request %d has the output %s", number, r.executions[id].GetExecution().GetOutput()))
		}
	}
}

func (b *backlog) sendBurst(ctx context.Context, r *run, next burst, log *sent) {
	paid := func() bool { return len(r.payments) >= len(log.items) || r.hasEnded(ctx, r.root) }
	resume := r.release
	switch next.while {
	case "away":
		r.replaceWorkers()
		resume = func() { r.replaceWorkers(hostedWorker{"inbox", b.eager}) }
	case "paused":
		r.fail(r.execution(r.root).Pause(ctx))
		resume = func() { r.fail(r.execution(r.root).Resume(ctx)) }
	}
	for _, index := range next.messages {
		if item := b.send(ctx, r, index, log); item != "" && next.while == "busy" && r.held == "" {
			r.hold(item)
			r.await(ctx, "the payment "+item, func() bool { return len(r.paymentsOf(item)) > 0 || paid() })
		}
	}
	if next.while != "busy" || r.held != "" {
		r.taken["backlog while "+next.while] = 1
	}
	if resume(); next.drained {
		r.await(ctx, "the payments of a burst", paid)
	}
}

// send waits for the acknowledgement of a message, and returns the item that its handler pays, if any.
func (b *backlog) send(ctx context.Context, r *run, index int, log *sent) (item string) {
	s, number := b.sources[index], len(log.numbers)+1
	if payload := (object{"number": number, "source": index}); s.Request {
		log.requests[r.startInDomain(ctx, "", log.function+"."+s.Name, object{"id": r.root, "payload": payload})] = number
	} else {
		r.fail(r.execution(r.root).Signal(ctx, s.Name, payload))
	}
	r.logf("sent message %d to %s", number, s.Name)
	log.numbers = append(log.numbers, number)
	for _, pay := range s.Handler.find(is("pay")) {
		item = fmt.Sprint(pay.ID, "_", number)
		log.items = append(log.items, item)
	}
	return item
}

// check requires that the last replay and the bank have each seen every message once, in the order of arrival.
func (s *sent) check(received []int, payments []*payment) error {
	var items []string
	for _, p := range payments {
		items = append(items, p.Item)
	}
	switch {
	case !slices.Equal(received, s.numbers):
		return violated("wrong message order", "the function received %v, want %v", received, s.numbers)
	case !slices.Equal(items, s.items):
		return violated("wrong payment order", "the bank paid %v, want %v", items, s.items)
	}
	return nil
}
