package owners

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// program is the application without builds.
	program = "mail"
	// retryDelay is so long that a retry runs only when the operator skips time.
	retryDelay = time.Hour
)

var (
	applications = []string{"shop", "stock", program}
	// stepNames are the names that the applications compete for. Each has the compensation undo_NAME.
	stepNames = []string{"charge", "label", "notify", "reserve", "ship"}
	commands  = pawl.NewSignal[command]("command")
)

// release is one version of an application's code. It does not change after its deployment.
type release struct {
	app       string
	name      string // APPLICATION/NUMBER, which is also the name of the build
	functions []string
	steps     []string
	// split means that two workers each serve one function and a fixed half of stepNames.
	split bool
}

func (r *release) String() string {
	return fmt.Sprintf("%s (functions %v, steps %v, split %t)", r.name, r.functions, r.steps, r.split)
}

func (r *release) declares(step string) bool { return slices.Contains(r.steps, step) }

// parts returns the functions and steps of each worker.
func (r *release) parts() []release {
	if !r.split {
		return []release{*r}
	}
	parts := []release{{functions: r.functions[:1]}, {functions: r.functions[1:]}}
	for _, step := range r.steps {
		p := &parts[slices.Index(stepNames, step)%len(parts)]
		p.steps = append(p.steps, step)
	}
	return parts
}

// probe returns the name of a step that only one worker of the program has. Its job shows that the worker has connected.
func (r *release) probe(part int) string {
	return fmt.Sprintf("probe_%s_%d", r.name[len(r.app)+1:], part)
}

// command is the signal that drives a function, and the input of a step.
type command struct {
	Op   string `json:"op"` // call, continue, complete or fail
	Step string `json:"step"`
	Item int    `json:"item"`
	// FailOnce makes the first attempt of the call fail.
	FailOnce bool `json:"failOnce"`
}

type empty struct{}

// newWorker returns the worker of one part of a release. Its steps record their effects in l.
func (r *release) newWorker(client *pawl.Client, part int, forwardOnly bool, l *ledger) *pawl.Worker {
	code, build := r.parts()[part], r.name
	if r.app == program {
		build = ""
	}
	// An idle function must release its lease at once, because the operator waits until no task is leased.
	w := pawl.NewWorker(client, pawl.WithBuild(build), pawl.WithName(r.name+"/"), pawl.WithKeepTime(0))
	if r.app == program {
		w.Add(pawl.NewStep(r.probe(part), func(context.Context, command) (empty, error) { return empty{}, nil }))
	}
	steps := map[string]*pawl.Step[command, empty]{}
	for _, name := range stepNames {
		if !code.declares(name) {
			steps[name] = pawl.RemoteStep[command, empty](name, pawl.CompensatedBy(pawl.RemoteStep[command, empty]("undo_"+name)))
			continue
		}
		undo := pawl.NewStep("undo_"+name, func(_ context.Context, in command) (empty, error) {
			l.record(effect{in.Item, "compensation"}, r)
			return empty{}, nil
		})
		steps[name] = pawl.NewStep(name, r.stepBody(l), pawl.CompensatedBy(undo), pawl.RetryDelay(retryDelay, retryDelay))
		w.Add(steps[name], undo)
	}
	for _, name := range code.functions {
		body := func(c *pawl.Context, _ empty) (empty, error) { return empty{}, interpret(c, steps) }
		if forwardOnly {
			w.Add(pawl.NewDurable(name, body))
		} else {
			w.Add(pawl.NewFunction(name, body, pawl.OnContinue(pawl.KeepCompensations)))
		}
	}
	return w
}

func (r *release) stepBody(l *ledger) func(context.Context, command) (empty, error) {
	return func(ctx context.Context, in command) (empty, error) {
		if attempt, _ := pawl.AttemptOf(ctx); attempt.Number > 1 {
			l.record(effect{in.Item, "retry"}, r)
			return empty{}, nil
		}
		if l.record(effect{in.Item, "call"}, r); in.FailOnce {
			return empty{}, errors.New("the bank is down")
		}
		return empty{}, nil
	}
}

// interpret is the body of every function. It executes the operator's commands in order.
func interpret(c *pawl.Context, steps map[string]*pawl.Step[command, empty]) error {
	for {
		next, err := commands.Wait(c)
		switch {
		case err != nil, next.Op == "complete":
			return err
		case next.Op == "continue":
			return pawl.ContinueWith(empty{})
		case next.Op == "fail":
			return pawl.Terminal(errors.New("rejected"))
		}
		if _, err := steps[next.Step].Call(c, next); err != nil {
			return err
		}
	}
}
