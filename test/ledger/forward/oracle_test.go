package forward

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// order is the evidence of a completed execution that has paid once and received one ticket.
type order struct {
	evidence
	x   *execution
	err error
}

func newOrder() *order {
	g := newGenerator(1)
	g.root = g.call("plain", g.node("seq", g.node("catch", g.step("book", fault{})), g.node("wait")))
	x := &execution{block: g.root.Body[0], tasks: []*apiv1.Task{{Id: "task", Status: apiv1.Task_COMPLETED, Input: `{"item": "p0"}`}},
		Execution: &apiv1.Execution{Id: "root", Status: apiv1.Execution_COMPLETED, Ended: &timestamppb.Timestamp{}, Output: `{"results": {"p0": 1, "w2": 1}}`}}
	o := &order{x: x, evidence: evidence{scenario: g.scenario, account: account{recovered: true}, executions: []*execution{x}, commands: map[command]int{}}}
	return o.send("book", "a")
}

func (o *order) send(step, key string) *order {
	_, err := o.answer(request{Item: "p0", Step: step, Key: key, CompensatedKey: "a", Execution: "root", Task: "task", Cents: o.nodes["p0"].Cents}, o.nodes["p0"])
	o.err = cmp.Or(o.err, err)
	return o
}

func (o *order) stop(action string) *order {
	o.x.Status = apiv1.Execution_TERMINATED
	o.commands[command{action, o.root.ID}]++
	return o
}

func wantRule(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want+": ") {
		t.Errorf("got the violation %v, want %q", err, want)
	}
}

func TestOracleReportsEachViolation(t *testing.T) {
	for _, c := range []struct {
		name, want string
		change     func(*order)
	}{
		{"retry with the same key", "", func(o *order) { o.send("book", "a") }},
		{"refund after cancel", "", func(o *order) { o.stop("cancel").send("unbook", "b").send("unbook", "b") }},
		{"listed effect", "", func(o *order) { o.stop("terminate").x.listsEffects = true }},
		{"second payment", "duplicate payment", func(o *order) { o.send("book", "b") }},
		{"changed amount", "wrong amount", func(o *order) { o.nodes["p0"].Cents++; o.send("book", "a") }},
		{"partial refund", "wrong amount", func(o *order) { o.nodes["p0"].Cents--; o.stop("cancel").send("unbook", "b") }},
		{"invented answer", "lost message", func(o *order) { o.nodes["w2"].Op = "signal" }},
		{"second refund", "duplicate refund", func(o *order) { o.stop("cancel").send("unbook", "b").send("unbook", "c") }},
		{"refund with the payment's key", "shared key", func(o *order) { o.send("unbook", "a") }},
		{"refund after success", "refund without a decision", func(o *order) { o.send("unbook", "b") }},
		{"refund after terminate", "refund without a decision", func(o *order) { o.stop("terminate").send("unbook", "b") }},
		{"refund of an earlier round", "refund without a decision", func(o *order) { o.stop("cancel").send("unbook", "b").x.tasks = nil }},
		{"failure", "end without a decision", func(o *order) { o.payments, o.x.Status = nil, apiv1.Execution_FAILED }},
		{"delivered error", "end without a decision", func(o *order) { o.x.Output = `{"results": {"c1": -1, "w2": 1}}` }},
		{"skipped rejection", "ignored decision", func(o *order) { o.nodes["w2"].Op = "reject" }},
		{"success after a final cancel", "ignored decision", func(o *order) { o.finalCancels = map[string]progress{"root": {requests: 1}} }},
		{"new call after a final cancel", "ignored decision", func(o *order) {
			o.stop("cancel").send("unbook", "b").finalCancels = map[string]progress{"root": {}}
		}},
		{"invented receipt", "lost payment", func(o *order) { o.payments = nil }},
		{"cancel without a refund", "lost refund", func(o *order) { o.stop("cancel") }},
		{"skipped ticket", "lost message", func(o *order) { o.x.Output = `{"results": {"p0": 1, "w2": 2}}` }},
		{"hidden effect", "unlisted refund", func(o *order) { o.stop("terminate") }},
		{"hidden unknown outcome", "unlisted payment", func(o *order) { o.x.tasks[0].Status = apiv1.Task_FAILED }},
		{"state without a method", "wrong entity state", func(o *order) { o.tillCount = 1 }},
		{"open execution", "no progress", func(o *order) { o.x.Ended = nil }},
		{"second attempt", "repeat without a decision", func(o *order) { o.requests = nil; o.send("once", "a").send("once", "a") }},
		{"child that stays failed", "missing work", func(o *order) { o.err = o.checkReplaced(o.x) }},
		{"refusal with classic advice", "wrong advice", func(o *order) { o.err = checkRefusal(o.x, "run `pawl execution retry root`") }},
		{"revival", "rewritten history", func(o *order) { o.err = checkHistory(o.x, &execution{Execution: &apiv1.Execution{}}) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOrder()
			c.change(o)
			wantRule(t, cmp.Or(o.err, o.check()), c.want)
		})
	}
}

func TestOnlyATrueTimeoutAllowsARefund(t *testing.T) {
	const minute, none = time.Minute, time.Duration(-1)
	start := time.Unix(1<<30, 0)
	at := func(d time.Duration) (when time.Time) {
		if d != none {
			when = start.Add(d)
		}
		return when
	}
	for _, c := range []struct {
		name, op, want          string
		linked, answered, ended time.Duration
	}{
		{"no signal", "signal", "", none, none, waitTimeout},
		{"late answer", "callback", "", minute, waitTimeout + minute, waitTimeout},
		{"early timeout", "signal", "false timeout", none, none, minute},
		{"signal in time", "signal", "false timeout", none, minute, waitTimeout},
		{"answer in time", "callback", "false timeout", minute, minute, waitTimeout},
		{"no URL", "callback", "false timeout", none, none, waitTimeout},
		{"late URL", "callback", "false timeout", waitTimeout - minute, none, waitTimeout},
		{"extended timeout", "callback", "", time.Hour, none, time.Hour + waitTimeout},
		{"answer within an extended timeout", "callback", "false timeout", time.Hour, time.Hour + minute, time.Hour + waitTimeout},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOrder().send("unbook", "b")
			o.nodes["w2"].Op, o.x.Status = c.op, apiv1.Execution_FAILED
			o.linkedAt, o.answeredAt = at(c.linked), map[*node]time.Time{o.nodes["w2"]: at(c.answered)}
			o.x.tasks = append(o.x.tasks, &apiv1.Task{Ref: c.op, Status: apiv1.Task_TIMED_OUT, Scheduled: timestamppb.New(start), Ended: timestamppb.New(at(c.ended))})
			wantRule(t, o.check(), c.want)
		})
	}
}

func TestAdviceMustMatchItsRemedy(t *testing.T) {
	remedy := &apiv1.Remedy{ExecutionId: "root", Call: "book", CallId: "id", Actions: []action{giveResult, again}}
	for _, c := range []struct {
		command string
		listed  bool // The reason has the command as data too.
		want    string
	}{
		{"pawl execution resolve root --call id --result JSON", true, ""},
		{"pawl execution resolve root --call id --result JSON", false, "wrong advice"},
		{"pawl execution resolve root --call book --result JSON", true, "wrong advice"},
		{"pawl execution resolve root --call id --new-work", true, "wrong advice"},
		{"pawl execution resolve root --call other --again", true, "wrong advice"},
		{"pawl execution retry root", true, "wrong advice"},
		{"pawl execution restart root", true, "wrong advice"},
		{"pawl execution why root", true, "wrong advice"},
	} {
		reason := &apiv1.WaitReason{Kind: "stalled", Text: "Run `" + c.command + "`.", Remedy: remedy}
		if c.listed {
			reason.Advice = []*apiv1.Advice{{Command: c.command, Excerpt: "`" + c.command + "`"}}
		}
		_, err := newOrder().advised([]*apiv1.WaitReason{reason})
		wantRule(t, err, c.want)
	}
}
