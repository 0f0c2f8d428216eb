package pawl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// This file registers a named application, which is not pinned to a build; see docs/internals/applications.md.

// sendApplication lists all handlers in one request. A worker with a domain lists none, because it owns no name.
func (r registration) sendApplication(ctx context.Context, handlers map[string]*handler) error {
	if err := r.client.require(ctx, featureApplications); err != nil {
		return fmt.Errorf("register application %s: %w", r.application, err)
	}
	if r.domain != "" {
		handlers = nil
	}
	req := &apiv1.RegisterApplicationRequest{Name: r.application, Prune: r.prune}
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		h := handlers[name]
		if h.function != nil {
			req.Functions = append(req.Functions, r.buildFunction(h.function))
			continue
		}
		req.Steps = append(req.Steps, name)
		if h.step != nil && h.step.shared && !h.inline {
			req.SharedSteps = append(req.SharedSteps, name)
		}
	}
	resp, err := r.client.builds.RegisterApplication(ctx, req)
	if err != nil {
		return fmt.Errorf("register application %s: %w", r.application, err)
	}
	for _, warning := range resp.Warnings {
		r.client.log.Warn("the cluster has registered the application with a warning", "application", r.application, "reason", warning)
	}
	for _, removed := range resp.Removed {
		r.client.log.Info("removed a declaration that the application no longer has", "application", r.application, "removed", removed)
	}
	return nil
}

// checkPrune returns an error unless a worker with these options can register a whole named application.
func (o *workerOptions) checkPrune() error {
	switch {
	case o.build == "":
		return errors.New(`the option Prune needs the name of the application; pass WithBuild("NAME"), or set PAWL_BUILD`)
	case o.pinnedBuild() != "":
		return fmt.Errorf("the option Prune needs a name without an id, but the build is %q; promote that build to replace its application's declarations", o.build)
	case o.domain != "":
		return fmt.Errorf("the option Prune cannot be used with the domain %q, because a worker with a domain owns no names; remove WithDomain", o.domain)
	}
	return nil
}

// checkServerless returns an error for a named application, because the cluster wakes only pinned builds.
func (o *workerOptions) checkServerless() error {
	if name := o.application(); name != "" {
		return fmt.Errorf("a serverless handler needs a build with an id, but %q only names the application; set PAWL_BUILD=%s/ID", name, name)
	}
	return nil
}
