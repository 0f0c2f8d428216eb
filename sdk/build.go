package pawl

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// WithBuild makes the worker part of a build, such as "shop/4f2a". An execution and its steps stay on the build that
// started it, and a build gets new executions only after "pawl build promote". An empty name means no build.
//
// The default is the environment variable PAWL_BUILD, except in a cluster of package sdktest. Run returns an error if
// the worker also has WithDomain, or if the build already exists with other declarations.
func WithBuild(name string) WorkerOption {
	return workerOption(func(o *workerOptions) { o.build, o.buildIsSet = name, true })
}

// OnBuild runs the execution on a build, such as "shop/4f2a", even if that build is not promoted. By default, the
// cluster selects the application's current build or its canary.
func OnBuild(name string) StartOption {
	return func(r *apiv1.StartExecutionRequest) { r.Build = name }
}

// useBuildFromEnvironment applies PAWL_BUILD, unless WithBuild has overridden it.
func (o *workerOptions) useBuildFromEnvironment() {
	if !o.buildIsSet {
		o.build = os.Getenv("PAWL_BUILD")
	}
}

func (o *workerOptions) checkBuild() error {
	if o.build != "" && o.domain != "" {
		return fmt.Errorf(`a worker cannot have both the build %q and the domain %q; remove WithDomain, or unset PAWL_BUILD or pass WithBuild("")`, o.build, o.domain)
	}
	return nil
}

// queueDomain returns the prefix of the worker's queues, which may be empty.
func (o *workerOptions) queueDomain() string {
	if o.build != "" {
		return o.build
	}
	return o.domain
}

// stepQueueDomain returns the prefix of the queues that WithStepDomain adds, or "".
func (o *workerOptions) stepQueueDomain() string {
	if o.build != "" && o.stepDomain != "" {
		return o.build + "@" + o.stepDomain
	}
	return o.stepDomain
}

// registerBuildAgain runs before a reconnect, because a cluster that was restored from a backup may lack the build.
func (w *Worker) registerBuildAgain(ctx context.Context) error {
	if w.options.build == "" {
		return nil
	}
	return w.registration().run(ctx, w.servedHandlers())
}

// sendBuild registers all handlers in one request. A handler from Handle counts as a step without options.
func (r registration) sendBuild(ctx context.Context, handlers map[string]*handler) error {
	if err := r.client.require(ctx, featureBuilds); err != nil {
		return fmt.Errorf("register build %s: %w", r.build, err)
	}
	req := &apiv1.RegisterBuildRequest{Name: r.build}
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		h := handlers[name]
		if h.function != nil {
			if err := r.client.requireRules(ctx, h.function); err != nil {
				return fmt.Errorf("register build %s: %w", r.build, err)
			}
			req.Functions = append(req.Functions, r.buildFunction(h.function))
			continue
		}
		step := &apiv1.StepDefaults{Name: name}
		if h.step != nil {
			proto.Merge(step, h.step.defaults)
			step.Fields = payloadFields(h.step.input, h.step.result)
			if r.hasStepDomain {
				req.DomainSteps = append(req.DomainSteps, name)
			}
		}
		req.Steps = append(req.Steps, step)
	}
	resp, err := r.client.builds.Register(ctx, req)
	if err != nil {
		return fmt.Errorf("register build %s: %w", r.build, err)
	}
	for _, warning := range resp.Warnings {
		r.client.log.Warn("the cluster has registered the build with a warning", "build", r.build, "reason", warning)
	}
	return nil
}

func (r registration) buildFunction(f *functionCode) *apiv1.RegisterFunctionRequest {
	triggers := new(apiv1.TriggerList)
	if !r.skipTriggers {
		for _, t := range f.triggers {
			triggers.Triggers = append(triggers.Triggers, t.message)
		}
	}
	req := f.registerRequest(replay.Protocol, triggers)
	resolveTools(req)
	return req
}
