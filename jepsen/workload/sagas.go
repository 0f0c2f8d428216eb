package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// sagaSignals is the number of signals that a saga receives, one in each iteration of its loop.
	sagaSignals = 3
	// doEarlySignal marks a signal to a saga. Value is "kept" if the signal arrived before its WAIT.
	doEarlySignal = "early signal"
	// The Value of a doEffect is one of these prefixes and the name of the effect. That of a step in the loop is
	// "loop", the iteration and the number of the signal that the iteration has received.
	didPrefix, undidPrefix = "do ", "undo "
	// The Value of a doPlan.
	planComplete, planFail, planCancel = "complete", "fail", "cancel"
)

// sagaStep returns a step with an effect, and its compensation.
func sagaStep(ref, effect string) string {
	return fmt.Sprintf(`{"name":"chaos_saga_do","taskReferenceName":%[1]q,"inputParameters":{"effect":%[2]q,"plan":"${workflow.input.plan}"},
		"pawl":{"compensation":{"name":"chaos_saga_undo","inputParameters":{"effect":"${%[1]s.input.effect}"}}}}`, ref, effect)
}

// sagas runs JSON workflows with compensations and early signals.
var sagas = kind{
	name: "sagas", about: "send early signals to JSON sagas that complete, fail or are canceled",
	documents: []string{
		`{"name":"chaos_saga_do","retryCount":100,"retryDelaySeconds":0,"responseTimeoutSeconds":2}`,
		`{"name":"chaos_saga_undo","retryCount":100,"retryDelaySeconds":0,"responseTimeoutSeconds":2}`,
		`{"name":"chaos_saga_json","version":1,"tasks":[` + sagaStep("first", "first") + `,
			{"name":"loop","taskReferenceName":"loop","type":"DO_WHILE","inputParameters":{"keepLastN":1},"loopCondition":"$.loop.iteration < 3","loopOver":[
				{"name":"take","taskReferenceName":"take","type":"WAIT","pawl":{"keepSignals":true}},` + sagaStep("use", "loop ${take.iteration} ${take.output.n}") + `]},
			{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[[` + sagaStep("left", "left") + `],[` + sagaStep("right", "right") + `]]},
			{"name":"join","taskReferenceName":"join","type":"JOIN"}]}`,
	},
	clients: 4,
	turn:    sagaTurn,
	serve:   serveSagas,
	checks: []check{
		{"A saga that fails or is canceled undoes every effect, newest first", checkUndone, dropAnUndo},
		{"A saga receives each acknowledged signal once and in order, also before it waits", checkEarlySignals, repeatASignal},
	},
}

func sagaTurn(ctx context.Context, c *client) error {
	plan := []string{planComplete, planFail, planFail, planCancel}[c.random.IntN(4)]
	e, err := c.start(ctx, "chaos_saga_json", map[string]string{"plan": plan})
	if err != nil {
		return err
	}
	_ = c.op(Op{Do: doPlan, Of: e.ID, Value: plan}, func(*Op) error { return nil })
	for n := 1; n <= sagaSignals; n++ {
		if err := c.op(Op{Do: doEarlySignal, Of: e.ID}, func(o *Op) error {
			res, err := c.Executions().Signal(ctx, &apiv1.SignalExecutionRequest{ExecutionId: e.ID, Ref: "take", Output: fmt.Sprintf(`{"n":%d}`, n)})
			if res.GetKept() {
				o.Value = "kept"
			}
			return err
		}); err != nil {
			return err
		}
	}
	if plan == planCancel {
		if err := Pause(ctx, time.Duration(c.random.Int64N(int64(6*workTime)))); err != nil {
			return err
		}
		err := c.op(Op{Do: "cancel", Of: e.ID}, func(*Op) error { return e.Cancel(ctx, "planned") })
		if err != nil && !errors.Is(err, pawl.ErrConflict) { // it may have completed
			return err
		}
	}
	return c.end(ctx, e)
}

// serveSagas runs the worker. In a saga that is to fail, the left branch fails while the right one is usually running.
func serveSagas(ctx, _ context.Context, c *client) error {
	type input struct{ Effect, Plan string }
	record := func(t *pawl.Task[input], prefix string) {
		_ = c.op(Op{Do: doEffect, Of: t.Execution, Value: prefix + t.Input.Effect}, func(*Op) error { return nil })
	}
	w := pawl.NewWorker(c.Client, pawl.WithBuild(""), pawl.WithConcurrency(16))
	pawl.Handle(w, "chaos_saga_do", func(ctx context.Context, t *pawl.Task[input]) (struct{}, error) {
		if record(t, didPrefix); t.Input.Effect == "left" && t.Input.Plan == planFail {
			return struct{}{}, pawl.Terminal(errors.New("a planned failure"))
		}
		return struct{}{}, Pause(ctx, workTime)
	})
	pawl.Handle(w, "chaos_saga_undo", func(_ context.Context, t *pawl.Task[input]) (struct{}, error) {
		if t.Attempt == 1 && c.number()%8 == 0 {
			return struct{}{}, errors.New("a planned failure that is retried")
		}
		record(t, undidPrefix)
		return struct{}{}, nil
	})
	return w.Run(ctx)
}

// sagaEffects returns the effects with a prefix by execution, in the order of their first occurrence. Tasks run at
// least once, so an effect may be repeated.
func sagaEffects(h *History, prefix string) map[string][]string {
	effects := map[string][]string{}
	for _, o := range h.Ops {
		if name, ok := strings.CutPrefix(o.Value, prefix); ok && o.Do == doEffect && !slices.Contains(effects[o.Of], name) {
			effects[o.Of] = append(effects[o.Of], name)
		}
	}
	return effects
}

func checkUndone(h *History) Finding {
	var f Finding
	did, undid, first := sagaEffects(h, didPrefix), sagaEffects(h, undidPrefix), h.first()
	for _, o := range h.Ops {
		s := first[o.Of]
		if o.Do != doPlan || s == nil {
			continue
		}
		f.Checked++
		allowed := map[string][]string{planComplete: {"COMPLETED"}, planFail: {"FAILED"}, planCancel: {"COMPLETED", "TERMINATED"}}[o.Value]
		switch undone := undid[o.Of]; {
		case !slices.Contains(allowed, s.Status):
			f.broken("execution %s was planned to %s, and is %s", o.Of, o.Value, s.Status)
		case s.Status == "COMPLETED" && len(undone) > 0:
			f.broken("execution %s has completed, and has undone %q", o.Of, undone)
		case s.Status != "COMPLETED" && slices.ContainsFunc(did[o.Of], func(name string) bool { return !slices.Contains(undone, name) }):
			f.broken("execution %s is %s with the effects %q, and has undone only %q", o.Of, s.Status, did[o.Of], undone)
		case !slices.IsSortedFunc(undone, func(a, b string) int { return int(effectOrder(s, b) - effectOrder(s, a)) }):
			f.broken("execution %s has undone its effects in the order %q", o.Of, undone)
		}
	}
	return f
}

// effectOrder returns a number that is higher for an effect whose step ended later. The definition orders the steps
// before the fork, whose tasks the loop may have deleted.
func effectOrder(s *judge.Seen, effect string) (order int64) {
	if _, err := fmt.Sscanf(effect, "loop %d", &order); err == nil || effect == "first" {
		return order
	}
	for _, t := range s.Tasks {
		if t.Ref == effect && t.Started > 0 {
			order = t.Ended
		}
	}
	return order
}

func checkEarlySignals(h *History) Finding {
	var f Finding
	acknowledged, kept := map[string]int{}, 0
	for _, o := range h.Ops {
		if o.Do == doEarlySignal && o.Outcome == Done {
			acknowledged[o.Of]++
			if f.Checked++; o.Value != "" {
				kept++
			}
		}
	}
	did := sagaEffects(h, didPrefix)
	for id, s := range h.first() {
		taken := 0
		for _, effect := range did[id] {
			var iteration int
			if _, err := fmt.Sscanf(effect, "loop %d", &iteration); err != nil {
				continue
			}
			if taken++; effect != fmt.Sprintf("loop %d %[1]d", iteration) {
				f.broken("iteration %d of execution %s has received the wrong signal: %s", iteration, id, effect)
			}
		}
		if taken < acknowledged[id] && s.Status != "TERMINATED" {
			f.broken("execution %s is %s, and has received %d of %d acknowledged signals", id, s.Status, taken, acknowledged[id])
		}
	}
	f.Note = fmt.Sprintf("%d signals arrived early", kept)
	return f
}

// dropAnUndo removes the compensation of the first step from all executions.
func dropAnUndo(h *History) bool {
	before := len(h.Ops)
	h.Ops = slices.DeleteFunc(h.Ops, func(o Op) bool { return o.Do == doEffect && o.Value == undidPrefix+"first" })
	return len(h.Ops) < before
}

// repeatASignal gives the first signal to the second iteration too.
func repeatASignal(h *History) bool {
	i := slices.IndexFunc(h.Ops, func(o Op) bool { return o.Do == doEffect && o.Value == didPrefix+"loop 2 2" })
	if i >= 0 {
		h.Ops[i].Value = didPrefix + "loop 2 1"
	}
	return i >= 0
}
