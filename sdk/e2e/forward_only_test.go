package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

var forwardOnly = pawl.Rules("0.6")

func failAlways(context.Context, int) (int, error) { return 0, errors.New("outage") }

func errorOf[T any](_ T, err error) error { return err }

func TestEveryKindOfEffectWaitsWithoutOnError(t *testing.T) {
	s := newSite(t, 1)
	step, inline := pawl.NewStep("down", failAlways, pawl.Retries(0)), pawl.NewInlineStep[int]("inline_down", pawl.Retries(0))
	child := pawl.NewFunction("classic", func(c *pawl.Context, n int) (int, error) { return step.Call(c, n) })
	method := pawl.NewMethod(pawl.NewEntity[struct{}]("Classic"), "run", func(c *pawl.Context, _ *struct{}, n int) (int, error) { return step.Call(c, n) })
	type call struct {
		Kind   string
		Policy pawl.ErrorPolicy
	}
	f := pawl.NewDurable("caller", func(c *pawl.Context, in call) (bool, error) {
		var err error
		switch p := in.Policy; in.Kind {
		case "step":
			_, err = step.OnError(p).Call(c, 1)
		case "inline":
			_, err = inline.OnError(p).Call(c, nil, func(ctx context.Context) (int, error) { return failAlways(ctx, 1) })
		case "task":
			_, err = pawl.TaskType[int, int]{Name: "down"}.OnError(p).Call(c, 1)
		case "child":
			_, err = child.OnError(p).Call(c, 1)
		case "method":
			_, err = method.On("a").OnError(p).Call(c, 1)
		case "start":
			_, err = pawl.Definition[int, int]{Name: "missing"}.OnError(p).Detach(c, 1)
		case "signal":
			_, err = pawl.NewSignal[int]("go").ToKey("caller", "missing").OnError(p).Send(c, 1)
		}
		return errors.Is(err, pawl.ErrStepFailed), nil
	})
	s.serve(f, step, inline, child, method)
	for kind := range strings.FieldsSeq("step inline task child method start signal") {
		t.Log(kind)
		if failed, err := sdktest.Run(s.Cluster, f, call{kind, pawl.Raise}); !failed {
			t.Errorf("%s: got %v, %v; want the function to receive the error", kind, failed, err)
		}
		e := start(s, f, call{Kind: kind})
		s.must(e.Resolve(s.ctx, sdktest.WaitStalled(s.Cluster, e)[0].Remedy.CallId, pawl.ResolveError("given up")))
		wantResult(s, e, "true")
	}
}

func TestBugDoesNotEndAForwardOnlyExecution(t *testing.T) {
	l := newLedger(newSite(t, 1))
	type undecodable struct{ Value fmt.Stringer }
	bad, entity := undecodable{time.Second}, pawl.NewEntity[struct{}]("Buggy")
	child := pawl.NewFunction("picky", func(*pawl.Context, undecodable) (int, error) { return 0, nil })
	request := pawl.NewRequest[undecodable, int]("picky", "ask")
	method := pawl.NewMethod(entity, "run", func(*pawl.Context, *struct{}, undecodable) (int, error) { return 0, pawl.ContinueWith(0) }, forwardOnly)
	large := pawl.NewInlineStep[string]("large")
	bugs := map[string]func(*pawl.Context) error{
		"plain":               func(*pawl.Context) error { return errors.New("plain") },
		"panic":               func(*pawl.Context) error { panic("typo") },
		"input for buggy":     func(*pawl.Context) error { return pawl.ContinueWith(7) },
		"input for picky":     func(c *pawl.Context) error { return errorOf(child.Call(c, bad)) },
		"input for Buggy.run": func(c *pawl.Context) error { return errorOf(method.On("a").Detach(c, bad)) },
		"call of picky.ask":   func(c *pawl.Context) error { return errorOf(request.ToKey("a").Call(c, bad)) },
		"remove OnError":      func(c *pawl.Context) error { pawl.Compensate(c, l.refund.OnError(pawl.Raise), "x"); return nil },
		"invalid signal":      func(c *pawl.Context) error { defer double.Must(c, 1); return awaitGo(c) },
		"does not fit": func(c *pawl.Context) error {
			return errorOf(pawl.TaskType[map[string]string, any]{Name: "handled"}.Call(c, map[string]string{"N": "x"}))
		},
		"bytes": func(c *pawl.Context) error {
			return errorOf(large.Call(c, nil, func(context.Context) (string, error) { return strings.Repeat("x", 10<<20), nil }))
		},
	}
	f := pawl.NewDurable("buggy", func(c *pawl.Context, bug string) (int, error) {
		l.buy(c, "book")
		return 0, bugs[bug](c)
	})
	l.must(l.Client.Apply(l.ctx, []byte(`{"name": "handled", "retryCount": 0}`)))
	w := pawl.NewWorker(l.Client)
	w.Add(f, child, method, large, double, l.pay, l.refund)
	pawl.Handle(w, "handled", func(context.Context, *pawl.Task[struct{ N int }]) (struct{}, error) { return struct{}{}, nil })
	l.Work(w)
	for bug := range bugs {
		e := start(l.site, f, bug)
		l.must(e.Signal(l.ctx, "go", "not a number"))
		wantStall(l.site, e, bug)
	}
	e, err := method.On("a").Start(l.ctx, l.Client, undecodable{})
	l.must(err)
	wantStall(l.site, e, "cannot use ContinueWith")
	changed := pawl.NewDurable("changed", func(*pawl.Context, undecodable) (int, error) { return 0, nil })
	parent := pawl.NewDurable("parent", func(c *pawl.Context, _ int) (string, error) {
		return pawl.RemoteFunction[any, int]("changed").Detach(c, bad)
	})
	l.serve(changed, parent)
	wantResult(l.site, start(l.site, changed, bad), "input: ")
	id, err := start(l.site, parent, 0).Wait(l.ctx)
	l.must(err)
	wantStall(l.site, changed.Execution(l.Client, id), "input")
}

func TestErrorOfABranchDoesNotEndAForwardOnlyExecution(t *testing.T) {
	l := newLedger(newSite(t, 1))
	returns := func(err error) func(*pawl.Context) (string, error) {
		return func(*pawl.Context) (string, error) { return "", err }
	}
	waits := func(c *pawl.Context) (string, error) {
		defer l.refund.Must(c, "book")
		return pawl.WaitFor[string](c, "never")
	}
	const bug, lostRound = "a branch returned an error that is not terminal", "without starting the next round"
	typo := returns(errors.New("typo"))
	cases := []struct {
		want string
		body func(*pawl.Context)
	}{
		{bug, func(c *pawl.Context) { _, _, _ = pawl.Race(c, waits, typo) }},
		{bug, func(c *pawl.Context) { _, _, _ = pawl.Race(c, returns(nil), typo) }},
		{bug, func(c *pawl.Context) { pawl.Spawn(c, typo) }},
		{lostRound, func(c *pawl.Context) { pawl.Spawn(c, returns(pawl.ContinueWith(0))) }},
		{lostRound, func(c *pawl.Context) { _, _ = pawl.Spawn(c, returns(pawl.ContinueWith(0))).Get() }},
		{"", func(c *pawl.Context) { _, _, _ = pawl.Race(c, returns(pawl.Terminal(errors.New("no")))) }},
		{"", func(c *pawl.Context) { _, _ = pawl.Spawn(c, typo).Get() }},
	}
	body := func(c *pawl.Context, i int) (string, error) { cases[i].body(c); return "done", nil }
	f, classic := pawl.NewDurable("branches", body), pawl.NewFunction("classic", body)
	l.serve(f, classic, l.refund)
	for i, x := range cases {
		if e := start(l.site, f, i); x.want != "" {
			wantStall(l.site, e, x.want)
		} else {
			wantResult(l.site, e, "done")
		}
	}
	if len(l.effects) > 0 {
		t.Errorf("got the effects %v, want no deferred step of a losing branch", l.effects)
	}
	for i := range cases {
		wantResult(l.site, start(l.site, classic, i), "done")
	}
}

func TestRetrySkipsACallThatNeedsADecision(t *testing.T) {
	l := newLedger(newSite(t, 1))
	once := pawl.NewStep("once", failAlways, pawl.Retries(0))
	l.serve(once)
	e := l.run(func(l *ledger, c *pawl.Context) error {
		l.buy(c, "book")
		return errorOf(once.Call(c, 1))
	}, forwardOnly)
	wantStall(l.site, e, "outage")
	if skipped, err := e.RetryStalled(l.ctx); len(skipped) != 1 || skipped[0].Remedy.GetCall() != "once" {
		t.Fatalf("got %v, %v; want the call once", skipped, err)
	}
	for want, err := range map[string]error{
		"is empty":        e.Resolve(l.ctx, "once", pawl.Resolution{}),
		"result: ":        e.Resolve(l.ctx, "once", pawl.ResolveResult(t.Log)),
		"does not belong": e.Resolve(l.ctx, "once", pawl.ResolveAgain(), pawl.WithForce()),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	l.must(e.Resolve(l.ctx, "once", pawl.ResolveError("out of stock")))
	l.want(e, "out of stock", "book -book")
	l.must(e.Resolve(l.ctx, "once", pawl.ResolveNotHappened()))
	if err := e.Retry(l.ctx); !errors.Is(err, pawl.ErrConflict) {
		t.Errorf("retry after the end: got %v, want ErrConflict", err)
	}
}

func TestRepeatInALaterRoundWaitsForItsResolution(t *testing.T) {
	s := newSite(t, 1)
	once := pawl.NewStep("once", failAlways, pawl.Retries(0))
	f := pawl.NewDurable("dunning", func(c *pawl.Context, round int) (int, error) {
		if _, err := once.OnError(pawl.Raise).Call(c, 900); err != nil && round == 1 {
			return 0, pawl.ContinueWith(2)
		}
		return round, nil
	})
	s.serve(f, once)
	e := start(s, f, 1)
	repeat := sdktest.WaitStalled(s.Cluster, e)[0].Remedy.Call
	earlier, err := e.UncertainCalls(s.ctx)
	if len(earlier) != 1 {
		t.Fatalf("got %v, %v; want the call of the first round", earlier, err)
	}
	s.must(e.Resolve(s.ctx, earlier[0].TaskId, pawl.ResolveHappened()))
	s.must(e.Resolve(s.ctx, repeat, pawl.ResolveNewWork()))
	wantResult(s, e, "2")
}

func TestExecutionKeepsItsRulesAfterADeployment(t *testing.T) {
	for want, rules := range map[string][2]string{"keeps the classic rules": {"0.4", "0.6"}, "stays forward-only": {"0.6", "0.4"}} {
		t.Run(want, func(t *testing.T) {
			l := newLedger(newSite(t, 1))
			e := l.run(payAround("fee"), pawl.Rules(rules[0]))
			l.until(e.ID, hasRef("go"))
			f := l.deploy(payAround("fee"), pawl.Rules(rules[1]))
			if found, err := pawl.Check(l.ctx, l.Client, "", f, l.pay); len(found) != 1 || found[0].Stalls || !strings.Contains(found[0].Reason, want) {
				t.Errorf("Check: got %v, %v; want %q", found, err, want)
			}
			if _, err := e.RetryStalled(l.ctx); errors.Is(err, pawl.ErrConflict) != (rules[0] == "0.4") {
				t.Errorf("RetryStalled: got %v, want a conflict only for a classic execution", err)
			}
			l.must(e.Signal(l.ctx, "go", 0))
			if got := l.want(e, "done", "fee seller").ForwardOnly; got != (rules[0] == "0.6") {
				t.Errorf("got ForwardOnly=%v, want the rules %s", got, rules[0])
			}
		})
	}
}

// The classic code in this test would continue with new input, so only the execution's rules can make it stall.
func TestRecordingsAndDrainsFollowTheRulesOfTheExecution(t *testing.T) {
	l := newLedger(newSite(t, 1))
	promote := func(build string, f pawl.Declaration) {
		l.opts = []pawl.WorkerOption{pawl.WithBuild(build)}
		l.serve(f, l.pay)
		testwait.Until(t, "the promotion of "+build, func() bool {
			return errorOf(l.Client.Builds().Promote(l.ctx, &apiv1.PromoteBuildRequest{Name: build, Force: true})) == nil
		})
	}
	old := pawl.NewDurable("order", func(c *pawl.Context, _ int) (string, error) { return l.pay.Must(c, "fee"), awaitGo(c) })
	classic := pawl.NewFunction("order", func(c *pawl.Context, _ int) (string, error) {
		l.pay.Must(c, "fee")
		pawl.Receive[int](c, "go")
		return "", pawl.ContinueWith("not a number")
	})
	promote("shop/1", old)
	e := start(l.site, old, 0)
	l.until(e.ID, func(t *apiv1.Task) bool { return t.Suspended })
	file := sdktest.Record(l.Cluster, e)
	sdktest.AssertSame(t, file, pawl.ReplayOnly(old, l.pay))
	broken := l.pay.Mock(func(context.Context, string) (string, error) { return "", errors.New("outage") })
	for want, opts := range map[string][]pawl.ReplayOption{
		"does not fit":       {pawl.ReplayOnly(classic, l.pay)},
		"no OnError: outage": {pawl.ReplayOnly(old), pawl.ReplayLive(broken)},
	} {
		if o, err := pawl.Replay(file, opts...); err != nil || o.Status != pawl.ReplayStalled || !strings.Contains(o.Reason, want) {
			t.Errorf("got %+v, %v; want a stall with %q", o, err, want)
		}
	}
	promote("shop/2", classic)
	resp, err := l.Client.Builds().Replay(l.ctx, &apiv1.ReplayOnBuildRequest{ExecutionId: e.ID, Target: "shop/2"})
	if !strings.Contains(resp.GetItem().GetReason(), "the function stalls") {
		t.Errorf("got %v, %v; want a stall", resp, err)
	}
}

func TestCompensationCanBeDeclaredLateBesideAKeyedChild(t *testing.T) {
	l := newLedger(newSite(t, 1))
	child := pawl.NewDurable("child", func(*pawl.Context, int) (int, error) { return 0, nil })
	l.serve(child)
	body := func(l *ledger, c *pawl.Context) error {
		l.pay.Must(c, "book")
		return cmp.Or(errorOf(child.WithKey("k").Call(c, 0)), awaitGo(c), pawl.Terminal(errors.New("returned")))
	}
	l.must(pawl.Register(l.ctx, l.Client, child))
	e := l.run(body, forwardOnly)
	l.until(e.ID, hasRef("go"))
	l.stop()
	l.pay = pawl.NewStep("pay", l.pay.Call, pawl.CompensatedBy(l.refund))
	l.deploy(body, forwardOnly)
	l.must(e.Signal(l.ctx, "go", 0))
	l.want(e, "returned", "book -book")
}

func TestDeclarationHasTheSettingsAndTheInputSchema(t *testing.T) {
	l := newLedger(newSite(t, 1))
	type payment struct {
		Card string `json:"card"`
	}
	f := pawl.NewDurable("limited", func(c *pawl.Context, in payment) (string, error) {
		l.buy(c, in.Card)
		return "", awaitGo(c)
	}, pawl.TimeLimit(time.Hour), pawl.MaskedFields("card"), pawl.Description("Sells a book"))
	l.Serve(sdktest.Only(f, l.pay, l.refund))
	definition, err := l.Client.Definitions().Get(l.ctx, &apiv1.GetDefinitionRequest{Name: f.Name})
	if !strings.Contains(definition.GetDefinition().GetSource(), "Sells a book") {
		t.Errorf("got %v, %v; want the description", definition, err)
	}
	if _, err := pawl.RemoteFunction[any, string](f.Name).Start(l.ctx, l.Client, map[string]int{"card": 1}); !strings.Contains(fmt.Sprint(err), "card") {
		t.Errorf("got %v, want a refusal that names the field", err)
	}
	e := start(l.site, f, payment{"4111"})
	l.Skip(2 * time.Hour)
	if input := l.want(e, "TIMED_OUT", "4111 -4111").Input; input != `{"card":"***"}` {
		t.Errorf("got the input %s, want a masked card", input)
	}
}
