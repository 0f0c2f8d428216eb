package pawl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// WithBuild makes the worker part of a build, such as "shop/4f2a". An execution and its steps stay on the build that
// started it, and a build gets new executions only after "pawl build promote". An empty name means no build.
//
// A name without an id, such as "shop", only names the application. The worker is then not pinned, and is deployed by a
// rolling restart. The application's own steps, compensations and entities never run in another application.
//
// The default is the environment variable PAWL_BUILD, except in a cluster of package sdktest. The variable also
// overrides a name without an id if it selects a build of that application, such as "shop/4f2a" for "shop".
// Run returns an error if the worker has both an id and WithDomain, or if the build already exists with other declarations.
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
	build := os.Getenv("PAWL_BUILD")
	if name := o.application(); !o.buildIsSet || name != "" && strings.HasPrefix(build, name+"/") {
		o.build = build
	}
}

// pinnedBuild returns the worker's build if it has an id, and otherwise "".
func (o *workerOptions) pinnedBuild() string {
	if strings.Contains(o.build, "/") {
		return o.build
	}
	return ""
}

// application returns the name of the worker's application if the worker is not pinned, and otherwise "".
func (o *workerOptions) application() string {
	if o.pinnedBuild() != "" {
		return ""
	}
	return o.build
}

func (o *workerOptions) checkBuild() error {
	if o.pinnedBuild() != "" && o.domain != "" {
		return fmt.Errorf(`a worker cannot have both the build %q and the domain %q; remove WithDomain, or unset PAWL_BUILD or pass WithBuild("")`, o.build, o.domain)
	}
	return nil
}

// queueDomain returns the prefix of the worker's queues, which may be empty.
func (o *workerOptions) queueDomain() string {
	return cmp.Or(o.pinnedBuild(), o.domain)
}

// stepQueueDomain returns the prefix of the queues that WithStepDomain adds, or "".
func (o *workerOptions) stepQueueDomain() string {
	if o.pinnedBuild() != "" && o.stepDomain != "" {
		return o.build + "@" + o.stepDomain
	}
	return o.stepDomain
}

// registerBuildAgain runs before a reconnect, because a cluster that was restored from a backup may lack the build
// or the named application.
func (w *Worker) registerBuildAgain(ctx context.Context) error {
	if w.options.build == "" {
		return nil
	}
	return w.registration().registerName(ctx, w.servedHandlers())
}

// registerName registers the build or the named application. It does nothing for a program that has neither.
func (r registration) registerName(ctx context.Context, handlers map[string]*handler) error {
	switch {
	case r.build != "":
		return r.retry(ctx, func(ctx context.Context) error { return r.sendBuild(ctx, handlers) })
	case r.application != "":
		return r.retry(ctx, func(ctx context.Context) error { return r.sendApplication(ctx, handlers) })
	}
	return nil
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
		if h.step != nil && r.hasStepDomain {
			req.DomainSteps = append(req.DomainSteps, name)
		}
		req.Steps = append(req.Steps, h.stepRegistration())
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
