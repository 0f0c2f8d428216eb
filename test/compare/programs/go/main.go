// Command go serves a function, runs a fixed number of executions, and checks their results. It prints the elapsed
// time and the median latency as JSON. It must compile in every tree since release 0.3.0.
// The function is classic, unless the environment variable FORWARD_ONLY is set.
//
//	go ADDRESS IN_FLIGHT EXECUTIONS STEPS
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// width is the length of payload.P that makes the JSON 256 bytes long.
	width        = 248
	dialAttempts = 5
)

type payload struct {
	P string `json:"p"`
}

// newDurable is nil if the SDK has no forward-only functions.
var newDurable func(string, func(*pawl.Context, payload) (payload, error), ...pawl.FunctionOption) *pawl.Function[payload, payload]

// newStep returns a step that drops the first character and appends its name, so a result shows which steps ran.
func newStep(name string) *pawl.Step[payload, payload] {
	return pawl.NewStep(name, func(_ context.Context, in payload) (payload, error) { return payload{in.P[1:] + name}, nil })
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	var address string
	var inFlight, executions, steps int
	_, err := fmt.Sscan(strings.Join(os.Args[1:], " "), &address, &inFlight, &executions, &steps)
	if err != nil {
		err = fmt.Errorf("expected the arguments ADDRESS IN_FLIGHT EXECUTIONS STEPS: %w", err)
	} else {
		err = run(address, inFlight, executions, steps)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(address string, inFlight, executions, steps int) error {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	abc := []*pawl.Step[payload, payload]{newStep("a"), newStep("b"), newStep("c")}
	declare := pawl.NewFunction[payload, payload]
	if os.Getenv("FORWARD_ONLY") != "" {
		declare = newDurable
	}
	if declare == nil {
		return errors.New("FORWARD_ONLY is set, but this SDK has no forward-only functions")
	}
	chain := declare(fmt.Sprint("chain", steps), func(ctx *pawl.Context, p payload) (payload, error) {
		for i := range steps {
			p = abc[i%3].Must(ctx, p)
		}
		return p, nil
	})
	client, err := dial(ctx, address)
	if err == nil { // Unlike a session, Start registers the function.
		_, err = chain.Start(ctx, client, payload{strings.Repeat("0", width)})
	}
	if err != nil {
		return err
	}
	worker := pawl.NewWorker(client, pawl.WithLeaseTime(5*time.Minute)) // The default can expire under valgrind.
	worker.Add(abc[0], abc[1], abc[2], chain)
	go func() { cancel(worker.Run(ctx)) }()
	session, err := client.Session(ctx)
	if err != nil {
		return err
	}
	marks := strings.Repeat("abc", steps)[:steps]
	return measure(inFlight, executions, func(n int) error {
		in := payload{fmt.Sprintf("%0*d", width, n)}
		out, err := execute(ctx, session, chain.Name, in)
		if want := in.P[steps:] + marks; err == nil && out.P != want {
			err = fmt.Errorf("wrong result %q, expected %q", out.P, want)
		}
		return err
	})
}

// dial retries, because the first request can time out while valgrind translates its code.
func dial(ctx context.Context, address string) (client *pawl.Client, err error) {
	for range dialAttempts {
		if client, err = pawl.Dial(ctx, pawl.WithAddresses(address)); err == nil {
			break
		}
	}
	return client, err
}

// measure shares the executions among inFlight callers. The first execution is not timed, because it waits for the worker.
func measure(inFlight, executions int, one func(n int) error) error {
	if err := one(executions); err != nil {
		return err
	}
	latencies, errs := make([]time.Duration, executions), make([]error, inFlight)
	var callers sync.WaitGroup
	start := time.Now()
	for caller := range inFlight {
		callers.Go(func() {
			for n := caller; n < executions && errs[caller] == nil; n += inFlight {
				began := time.Now()
				errs[caller] = one(n)
				latencies[n] = time.Since(began)
			}
		})
	}
	callers.Wait()
	elapsed := time.Since(start)
	if err := errors.Join(errs...); err != nil {
		return err
	}
	slices.Sort(latencies)
	return json.NewEncoder(os.Stdout).Encode(map[string]time.Duration{"elapsed": elapsed, "median": latencies[executions/2]})
}

// execute starts an execution, and waits for its result.
func execute(ctx context.Context, session *pawl.Session, name string, in payload) (out payload, err error) {
	input, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	pending, err := session.Start(ctx, name, 1, input)
	if err != nil {
		return out, err
	}
	end, err := pending.Ended(ctx)
	if err != nil {
		return out, err
	}
	if end.Status != pawl.Completed {
		return out, fmt.Errorf("execution %s is %s: %s", end.ID, end.Status, end.Reason)
	}
	err = json.Unmarshal(end.Output, &out)
	return out, err
}
