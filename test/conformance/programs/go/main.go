// Command go is the conformance program of the Go SDK. The conformance driver starts it, and
// test/conformance/README.md specifies its behaviour.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

var config struct {
	Driver    string
	Functions []struct {
		Name             string
		Version, Variant int
		Dropped          []string
		Requests         bool
		MessageOrder     string
		Triggers         []struct {
			Name, Cron, Event, Condition, Key string
			Input                             any
		}
	}
	Steps []struct {
		Name, Kind   string
		Was          []string
		Strict       bool
		Shared       bool
		Compensation string
		Retries      *int

		Timeout, Progress int // seconds
	}
	Entities []struct {
		Name    string
		Variant int
	}
	Domain      string
	StepDomain  string
	Eager       bool
	ForwardOnly bool
	Concurrency int
	Run         any
}

type functionInput struct {
	Test   string `json:"test"`
	Script any    `json:"script"`
}

type stepInput struct {
	Test string `json:"test"`
	Arg  any    `json:"arg"`
}

type sample struct {
	At    time.Time      `json:"at"`
	Pair  [2]int         `json:"pair"`
	Names map[int]string `json:"names"`
}

func (s sample) summary() any { return []any{s.At.UTC().Year(), s.Pair[0] + s.Pair[1], s.Names[7]} }

var (
	steps       = map[string]*pawl.Step[stepInput, any]{}
	inlineSteps = map[string]*pawl.InlineStep[any]{}
	sampleSteps = map[string]*pawl.Step[stepInput, sample]{}
)

func main() {
	if err := json.Unmarshal([]byte(os.Getenv("CONFORMANCE")), &config); err != nil {
		log.Fatalf("CONFORMANCE: %v", err)
	}
	declareFunctions()
	declareSteps()
	declareEntities()
	if config.Run != nil {
		value, err := scope{ctx: context.Background()}.eval(config.Run)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("result %s\n", encode(value))
		return
	}
	opts := []pawl.WorkerOption{pawl.WithConcurrency(config.Concurrency), pawl.WithKeepTime(time.Second), pawl.WithStepDomain(config.StepDomain),
		pawl.WithDomain(config.Domain)}
	opts = append(opts, pawl.WithMiddleware(deny("outer"), deny("inner")), pawl.WithResource("warehouse"),
		pawl.WithOnStall(func(s pawl.Stall) { fmt.Println("stall hook:", s.Execution, s.Function, s.Version) }))
	if config.Eager {
		opts = append(opts, pawl.WithEagerReplay())
	}
	if err := pawl.Serve(context.Background(), opts...); err != nil {
		log.Fatal(err)
	}
}

// deny returns a middleware that fails a step if the request context asks for it.
func deny(name string) pawl.Middleware {
	return func(ctx context.Context, next func(context.Context) error) error {
		if strings.Contains(pawl.RequestContext(ctx)["deny"], name) {
			return pawl.Terminal(&pawl.Failure{Type: "Denied", Message: name})
		}
		return next(ctx)
	}
}

func declareFunctions() {
	declare := pawl.NewFunction[functionInput, any]
	if config.ForwardOnly {
		declare = pawl.NewDurable
	}
	for _, f := range config.Functions {
		opts := []pawl.FunctionOption{pawl.Version(f.Version), pawl.Dropped(f.Dropped...)}
		if f.MessageOrder != "" {
			opts = append(opts, pawl.MessageOrder(f.MessageOrder))
		}
		for _, t := range f.Triggers {
			if t.Cron != "" {
				opts = append(opts, pawl.Cron(t.Name, t.Cron, pawl.CronInput(t.Input)))
			} else {
				opts = append(opts, pawl.OnEvent(t.Name, t.Event, pawl.EventCondition(t.Condition), pawl.EventKey(t.Key)))
			}
		}
		if f.Requests {
			declareRequests(f.Name)
		}
		declare(f.Name, func(c *pawl.Context, in functionInput) (any, error) {
			run := &functionRun{name: f.Name, variant: f.Variant, futures: map[string]*pawl.Future[any]{}}
			return scope{ctx: c, test: in.Test, run: run}.eval(in.Script)
		}, opts...)
	}
}

func declareSteps() {
	for _, s := range config.Steps {
		if s.Kind == "sample" {
			sampleSteps[s.Name] = pawl.NewStep(s.Name, func(ctx context.Context, in stepInput) (out sample, err error) {
				value, err := drive(ctx, s.Name, in)
				if err == nil {
					err = json.Unmarshal(encode(value), &out)
				}
				return out, err
			}, pawl.Was(s.Was...))
			continue
		}
		opts := []pawl.StepOption{pawl.Was(s.Was...)}
		if s.Shared {
			opts = append(opts, pawl.Shared())
		}
		if s.Strict {
			opts = append(opts, pawl.Strict())
		}
		if s.Retries != nil {
			opts = append(opts, pawl.Retries(*s.Retries))
		}
		if s.Timeout > 0 {
			opts = append(opts, pawl.StepTimeout(time.Duration(s.Timeout)*time.Second))
		}
		if s.Progress > 0 {
			opts = append(opts, pawl.ProgressTimeout(time.Duration(s.Progress)*time.Second))
		}
		if s.Compensation != "" {
			opts = append(opts, pawl.CompensatedBy(steps[s.Compensation]))
		}
		if s.Kind == "inline" {
			inlineSteps[s.Name] = pawl.NewInlineStep[any](s.Name, opts...)
			continue
		}
		steps[s.Name] = pawl.NewStep(s.Name, func(ctx context.Context, in stepInput) (any, error) {
			if s.Kind == "echo" {
				return in.Arg, nil
			}
			return drive(ctx, s.Name, in)
		}, opts...)
	}
}

// drive reports the start of a step to the driver, and evaluates the response.
func drive(ctx context.Context, name string, in stepInput) (any, error) {
	a, _ := pawl.AttemptOf(ctx)
	resp, err := http.Post(config.Driver, "application/json", bytes.NewReader(encode(map[string]any{
		"test": in.Test, "arg": in.Arg, "step": name, "execution": a.Execution, "ref": a.Ref, "attempt": a.Number, "key": a.IdempotencyKey,
		"undoes": a.CompensatedKey,
	})))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var script any
	if err := json.NewDecoder(resp.Body).Decode(&script); err != nil {
		return nil, err
	}
	return scope{ctx: ctx, test: in.Test}.eval(script)
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		log.Fatal(err)
	}
	return text
}
