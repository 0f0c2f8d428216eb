package pawl

import (
	"context"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/sdk/internal/testhook"
)

// This file connects a worker to the test kit of its cluster; see package testhook.

// findKit returns nil unless the worker's cluster is a test cluster in this process.
func (w *Worker) findKit(ctx context.Context) (testhook.Kit, error) {
	for id, kit := range testhook.Kits.Range {
		if w.client.nodes.clusterID() == "" {
			if err := w.client.locate(ctx); err != nil && ctx.Err() == nil {
				return nil, err
			}
		}
		if id == w.client.nodes.clusterID() {
			return kit.(testhook.Kit), nil
		}
	}
	return nil, nil
}

// runInKit lets the kit run copies of the worker, so that it can replace a copy after a simulated crash.
func (w *Worker) runInKit(ctx context.Context, kit testhook.Kit) error {
	var queues []string
	for _, h := range w.handlers {
		if h.step != nil || h.function != nil {
			queues = append(queues, h.queue(w.options.queueDomain()))
		}
	}
	name := w.options.application()
	return kit.RunWorker(ctx, testhook.Worker{Queues: queues, Functions: w.functionBodies(), Application: name, Run: func(ctx context.Context, s testhook.Settings) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		clone := &Worker{client: w.client, options: w.options, health: w.health, handlers: w.handlers, stop: cancel, kit: kit, settings: s}
		if s.Options != nil {
			for _, opt := range s.Options(clone.Kill).([]WorkerOption) {
				opt.applyWorker(&clone.options)
			}
		}
		clone.options.useApplicationOfKit(kit)
		if w.clone.Store(clone); w.killed.Load() {
			clone.Kill()
		}
		return clone.serve(ctx)
	}})
}

// useApplicationOfKit lets the kit replace the application name of a worker that is not pinned.
func (o *workerOptions) useApplicationOfKit(kit testhook.Kit) {
	if o.pinnedBuild() == "" {
		o.build = kit.Application(o.build)
	}
}

// servedHandlers returns the handlers that the kit has not left to other workers.
func (w *Worker) servedHandlers() map[string]*handler {
	served := maps.Clone(w.handlers)
	maps.DeleteFunc(served, func(_ string, h *handler) bool {
		if slices.Contains(w.settings.Omit, h.queue(w.options.queueDomain())) {
			return true
		}
		if err := w.checkReceiver(h); err != nil && w.settings.OmitMethods {
			w.client.log.Warn("the test kit leaves a step to the application's worker", "err", err)
			return true
		}
		return false
	})
	return served
}

// mocked returns the handler of the mock that replaces h, or else h.
func (w *Worker) mocked(h *handler) *handler {
	if w.kit == nil {
		return h
	}
	name := h.name
	if h.step != nil {
		name = h.step.name // h may serve an earlier name.
	}
	if mock, ok := w.kit.Mock(name).(Declaration); ok {
		return mock.handlers()[0]
	}
	return h
}
