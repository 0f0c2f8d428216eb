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
// lack a permission. If PAWL_BUILD is set, Register stores the declarations in that build or application; see WithBuild.
// To set that name in code, or to remove old declarations, use Worker.Register.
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
	return w.Register(ctx, RegisterOptions{})
}

// RegisterOptions configures Worker.Register.
type RegisterOptions struct {
	// Prune states that the worker has all functions, steps and task handlers of its application. The cluster then removes
	// the application's other names and triggers, and the client logs each of them. It needs a name without an id (see
	// WithBuild), no domain, and at least one declaration.
	Prune bool
}

// Register is like the function Register, but sends the worker's declarations with its build and its domains. It does
// not start the worker, and must not be called concurrently with Run.
func (w *Worker) Register(ctx context.Context, o RegisterOptions) error {
	w.mu.Lock()
	clone := &Worker{client: w.client, options: w.options, handlers: maps.Clone(w.handlers)}
	w.mu.Unlock()
	kit, err := clone.findKit(ctx)
	if err != nil {
		return fmt.Errorf("register: %w", err)
	}
	if kit == nil {
		clone.options.useBuildFromEnvironment()
	}
	if err = clone.options.checkBuild(); err == nil && o.Prune {
		err = clone.options.checkPrune()
	}
	if err != nil {
		return fmt.Errorf("register: %w", err)
	}
	if kit != nil {
		clone.options.useApplicationOfKit(kit)
	}
	r := clone.registration()
	r.explicit, r.prune = true, o.Prune
	return r.run(ctx, clone.handlers)
}

// registration sends the declarations of a program to the cluster.
type registration struct {
	client *Client
	health *health // of the worker
	domain string  // of the worker
	// At most one of build and application is set. A build has an id.
	build, application string
	// explicit is set for Register, which fails on a missing permission or an outage. A worker warns or waits instead.
	explicit      bool
	prune         bool
	skipTriggers  bool
	hasStepDomain bool
}

func (w *Worker) registration() registration {
	return registration{client: w.client, health: w.health, build: w.options.pinnedBuild(), application: w.options.application(),
		domain: w.options.domain, hasStepDomain: w.options.stepDomain != "", skipTriggers: w.settings.SkipTriggers}
}

func (r registration) run(ctx context.Context, handlers map[string]*handler) error {
	if err := r.registerName(ctx, handlers); err != nil || r.build != "" { // The request of a build has all declarations.
		return err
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
			// A build or a named application has already waited for its feature.
			again = r.build == "" && r.application == "" && time.Since(firstConflict) < enableTime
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
	req, hasDefaults := &apiv1.RegisterStepsRequest{Domain: r.domain, Program: program, Application: r.application}, false
	for _, h := range steps {
		if h.inline {
			if err := r.client.require(ctx, featureInlineSteps); err != nil {
				return fmt.Errorf("%s: register step %s: %w", h.step.location, h.name, err)
			}
		}
		if h.step.defaults != nil {
			feature := featureStepDefaults
			if h.step.defaults.GetPark() {
				feature = featureRepairs
			}
			if err := r.client.require(ctx, feature); err != nil {
				return fmt.Errorf("%s: register step %s: %w", h.step.location, h.name, err)
			}
			hasDefaults = true
		}
		req.Steps = append(req.Steps, h.stepRegistration())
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

// stepRegistration describes a step or a task handler to the cluster.
func (h *handler) stepRegistration() *apiv1.StepDefaults {
	step := &apiv1.StepDefaults{Name: h.name, Compensation: new("")}
	if h.step != nil {
		proto.Merge(step, h.step.defaults)
		step.Fields = payloadFields(h.step.input, h.step.result)
		step.Compensation, step.AlsoRemote = new(h.step.compensation), h.isAlsoRemote()
	}
	return step
}

// isAlsoRemote reports whether h serves an own step for which the process also has a remote declaration.
// The mock of a remote step is not an own step.
func (h *handler) isAlsoRemote() bool {
	return h.step != nil && !h.step.remote && declared.isRemote(remoteName{name: h.name})
}

// warnOfRemoteDeclarations logs the served steps that the process also declares as remote.
func (w *Worker) warnOfRemoteDeclarations(handlers map[string]*handler) {
	steps := slices.DeleteFunc(slices.Sorted(maps.Keys(handlers)), func(name string) bool { return !handlers[name].isAlsoRemote() })
	if len(steps) > 0 {
		w.client.log.Warn("the program declares a step both as its own and as remote, so its remote calls run its own step; "+
			"remove one declaration, or rename the own step", "steps", steps)
	}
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
	resp, err := r.client.register(ctx, f, replay.Protocol, list, r.domain, r.application)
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
func (c *Client) register(ctx context.Context, f *functionCode, protocol uint32, triggers *apiv1.TriggerList, domain, application string) (*apiv1.RegisterFunctionResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, registerTime)
	defer cancel()
	req := f.registerRequest(protocol, triggers)
	req.Domain, req.Application = domain, application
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
