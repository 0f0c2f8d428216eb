package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

const (
	// registerTime limits one registration request. It is long enough for an election.
	registerTime = 10 * time.Second
	// maxStepsPerRequest is the cluster's limit for RegisterSteps.
	maxStepsPerRequest = 256
)

var (
	errNoFunctions = missingCallError{"the cluster does not support durable functions; upgrade all its nodes"}
	errOldProtocol = unsupportedError("the cluster does not support version 2 of the function protocol; upgrade the servers before the workers")
)

// Register sends the functions, triggers and step defaults of ds to the cluster, without serving them. If ds is empty,
// it sends all declarations. A worker does the same when it starts, so a deployment needs Register only if its workers
// lack a permission. If PAWL_BUILD is set, Register stores the declarations in that build; see WithBuild.
//
// Register returns ErrPermissionDenied if the client may not make a change, errors.ErrUnsupported if the cluster is too
// old, and an *Error if a declaration is invalid. Earlier changes stay in effect, and it is safe to call Register again.
func Register(ctx context.Context, c *Client, ds ...Declaration) error {
	if len(ds) == 0 {
		ds = Declared()
	}
	w := NewWorker(c)
	if err := w.addAll(ds); err != nil {
		return fmt.Errorf("register: %w", err)
	}
	if kit, err := w.findKit(ctx); err != nil {
		return fmt.Errorf("register: %w", err)
	} else if kit == nil {
		w.options.useBuildFromEnvironment()
	}
	return registration{client: c, build: w.options.build, explicit: true}.run(ctx, w.handlers)
}

// registration sends the declarations of a program to the cluster.
type registration struct {
	client *Client
	health *health // of the worker
	build  string
	domain string // of the worker
	// explicit is set for Register, which fails on a missing permission or an outage. A worker warns or waits instead.
	explicit      bool
	skipTriggers  bool
	hasStepDomain bool
}

func (w *Worker) registration() registration {
	return registration{client: w.client, health: w.health, build: w.options.build, domain: w.options.domain,
		hasStepDomain: w.options.stepDomain != "", skipTriggers: w.settings.SkipTriggers}
}

func (r registration) run(ctx context.Context, handlers map[string]*handler) error {
	if r.build != "" {
		return r.retry(ctx, func(ctx context.Context) error { return r.sendBuild(ctx, handlers) })
	}
	var steps []*handler
	var functions []*functionCode
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		switch h := handlers[name]; {
		case h.function != nil:
			functions = append(functions, h.function)
		case h.step != nil:
			steps = append(steps, h)
		}
	}
	program := ""
	if len(functions) > 0 {
		program = functions[0].name
	}
	for batch := range slices.Chunk(steps, maxStepsPerRequest) {
		if err := r.retry(ctx, func(ctx context.Context) error { return r.sendSteps(ctx, batch, program) }); err != nil {
			return err
		}
	}
	// The highest version goes first, so that the triggers of an older version never become active.
	slices.SortStableFunc(functions, func(a, b *functionCode) int { return cmp.Compare(b.version, a.version) })
	for _, f := range functions {
		if err := r.retry(ctx, func(ctx context.Context) error { return r.sendFunction(ctx, f) }); err != nil {
			return err
		}
	}
	return nil
}

// retry calls send until it succeeds, fails permanently, or ctx ends.
func (r registration) retry(ctx context.Context, send func(context.Context) error) error {
	refusals := refusals{client: r.client, health: r.health, message: "worker registration failed; retrying"}
	pause := backoff{first: reconnectFirst, most: reconnectMost}
	var firstConflict time.Time
	for {
		began := time.Now()
		once, cancel := context.WithTimeout(ctx, registerTime)
		err := send(once)
		cancel()
		refusals.attempted(began)
		var again bool
		switch {
		case err == nil, ctx.Err() != nil:
		case errors.Is(err, ErrConflict):
			firstConflict = cmp.Or(firstConflict, time.Now())
			again = r.build == "" && time.Since(firstConflict) < enableTime // sendBuild has already waited for its feature.
		case r.explicit:
		case !errors.Is(err, errors.ErrUnsupported) && fault(err).passes():
			again = true
		default:
			again = refusals.tolerate(err)
		}
		if !again {
			return err
		}
		_ = sleep(ctx, pause.next(0)) // The next attempt checks ctx.
	}
}

// sendSteps also lists the steps without options, which deletes the defaults of earlier code.
func (r registration) sendSteps(ctx context.Context, steps []*handler, program string) error {
	req, hasDefaults := &apiv1.RegisterStepsRequest{Domain: r.domain, Program: program}, false
	for _, h := range steps {
		if h.inline {
			if err := r.client.require(ctx, featureInlineSteps); err != nil {
				return fmt.Errorf("%s: register step %s: %w", h.step.location, h.name, err)
			}
		}
		defaults := new(apiv1.StepDefaults)
		if h.step.defaults != nil {
			feature := featureStepDefaults
			if h.step.defaults.GetPark() {
				feature = featureRepairs
			}
			if err := r.client.require(ctx, feature); err != nil {
				return fmt.Errorf("%s: register step %s: %w", h.step.location, h.name, err)
			}
			defaults, hasDefaults = proto.CloneOf(h.step.defaults), true
		}
		defaults.Name, defaults.Fields = h.name, payloadFields(h.step.input, h.step.result)
		req.Steps = append(req.Steps, defaults)
	}
	resp, err := r.client.functions.RegisterSteps(ctx, req)
	if err == nil || !hasDefaults && fault(err).Code == codeUnimplemented {
		return r.report("step", resp.GetDeclarations())
	}
	if i, ok := invalidIndex(err, "steps", len(steps)); ok {
		return fmt.Errorf("%s: register step %s: %w", steps[i].step.location, steps[i].name, err)
	}
	return fmt.Errorf("register steps: %w", err)
}

func (r registration) sendFunction(ctx context.Context, f *functionCode) error {
	var list *apiv1.TriggerList
	if !r.skipTriggers {
		list = new(apiv1.TriggerList) // An empty list deletes the triggers of earlier code.
		for _, t := range f.triggers {
			if err := r.client.require(ctx, featureTriggers); err != nil {
				return fmt.Errorf("%s: register function %s: %w", t.location, f.name, err)
			}
			list.Triggers = append(list.Triggers, t.message)
		}
	}
	resp, err := r.client.register(ctx, f, replay.Protocol, list, r.domain)
	if err == nil {
		return cmp.Or(r.report("function", resp.Settings), r.report("trigger", resp.Triggers))
	}
	location := f.location
	if i, ok := invalidIndex(err, "triggers", len(f.triggers)); ok {
		location = f.triggers[i].location
	}
	return fmt.Errorf("%s: %w", location, err)
}

// report logs the cluster's warnings about declarations. For Register, it returns an error if one was denied.
func (r registration) report(kind string, states []*apiv1.Declaration) error {
	for _, d := range states {
		if r.explicit && d.State == apiv1.Declaration_DENIED {
			return fmt.Errorf("register %s %s: %w", kind, d.Name, &Error{Code: codePermissionDenied, Message: d.Warning, Definite: true})
		}
		switch {
		case d.Warning == "":
		case d.State == apiv1.Declaration_ACTIVE:
			r.client.log.Warn("the cluster has accepted a declaration with a warning", kind, d.Name, "reason", d.Warning)
		default:
			r.client.log.Warn("the cluster's settings differ from the code", kind, d.Name, "reason", d.Warning)
		}
	}
	return nil
}

// invalidIndex returns the index of the element that the cluster has rejected in a list field of the request.
func invalidIndex(err error, field string, length int) (i int, ok bool) {
	e := fault(err)
	path := e.Field
	if len(e.Problems) > 0 {
		path = e.Problems[0].Path
	}
	_, err = fmt.Sscanf(path, field+"[%d]", &i)
	return i, err == nil && i >= 0 && i < length
}

// register creates the definition of a function if it does not exist, and replaces its triggers unless the list is
// nil. It fails if the cluster does not support protocol, which is 0 for a client that only starts the function.
func (c *Client) register(ctx context.Context, f *functionCode, protocol uint32, triggers *apiv1.TriggerList, domain string) (*apiv1.RegisterFunctionResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, registerTime)
	defer cancel()
	req := f.registerRequest(protocol, triggers)
	req.Domain = domain
	if resolveTools(req) {
		if err := c.require(ctx, featureTools); err != nil {
			return nil, fmt.Errorf("register function %s: %w", f.name, err)
		}
	}
	if err := c.requireRules(ctx, f); err != nil {
		return nil, fmt.Errorf("register function %s: %w", f.name, err)
	}
	if len(req.Requests) > 0 || req.Entity != "" {
		if err := c.require(ctx, featureInteraction); err != nil {
			return nil, fmt.Errorf("register function %s: %w", f.name, err)
		}
	}
	resp, err := c.functions.Register(ctx, req)
	if err != nil && strings.Contains(err.Error(), notImplemented) {
		err = errNoFunctions
	} else if err == nil && resp.Protocol < protocol {
		err = errOldProtocol
	}
	if err != nil {
		return nil, fmt.Errorf("register function %s: %w", f.name, err)
	}
	return resp, nil
}

func (f *functionCode) registerRequest(protocol uint32, triggers *apiv1.TriggerList) *apiv1.RegisterFunctionRequest {
	req := &apiv1.RegisterFunctionRequest{
		Name: f.name, Version: int32(f.version), Protocol: protocol, Triggers: triggers, Requests: declared.requestsOf(f.name), Entity: f.entity,
		Tool: f.tool, Strict: f.strict, ForwardOnly: f.forwardOnly(), Settings: f.settings, InputFields: f.inputFields.text,
		Fields: payloadFields(f.input, f.result),
	}
	if f.state != nil {
		req.StateFields, req.StateVersion = f.state.fields.text, uint32(max(f.state.version, 1))
	}
	return req
}
