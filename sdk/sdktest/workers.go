package sdktest

import (
	"context"
	"errors"
	"slices"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/internal/testhook"
)

// workerSet controls all workers of the process that connect to a Cluster. The workers of Serve are fallbacks: they
// serve only the queues that no worker of the application serves.
type workerSet struct {
	mocks sync.Map // pawl.Declaration by queue

	mu           sync.Mutex
	serving      *serving // the latest call of Serve; nil before it, and after its end
	applications []*testhook.Worker
	fallbacks    []func() // Each stops the current run of a fallback worker, and waits for it.
	fallbackName *string  // the application name of the latest fallback worker; nil if there is none
}

// Worker.Run passes its context to RunWorker, which identifies the kit's own calls by these keys.
type (
	fallbackKey   struct{} // the *serving of a fallback worker
	registeredKey struct{} // a func() to call after the worker's registration
)

// controlWorkers installs the cluster's workerSet until the end of the test.
func (c *Cluster) controlWorkers(ctx context.Context) {
	c.t.Helper()
	var status *apiv1.ClusterStatusResponse
	var err error
	if !await(func() bool { // A node has no id until it has joined.
		status, err = c.Client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		return status.GetClusterId() != ""
	}) {
		c.t.Fatalf("sdktest: the cluster has reported no id: %v", err)
	}
	testhook.Kits.Store(status.ClusterId, &c.workers)
	c.t.Cleanup(func() { testhook.Kits.Delete(status.ClusterId) })
}

// launch runs w until the end of the test. After Serve, it waits until w has registered its declarations.
func (c *Cluster) launch(ctx context.Context, w *pawl.Worker) {
	ready, registered := context.WithTimeout(ctx, patience)
	ctx, cancel := context.WithCancel(context.WithValue(ctx, registeredKey{}, func() { registered() }))
	var running sync.WaitGroup
	running.Go(func() {
		defer registered()
		if err := w.Run(ctx); err != nil {
			c.t.Errorf("sdktest: %v", err)
			c.kit.fail(errReported)
		}
	})
	c.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	if c.workers.isServing() {
		<-ready.Done()
	}
}

// Mock implements testhook.Kit.
func (ws *workerSet) Mock(step string) any {
	mock, _ := ws.mocks.Load(step)
	return mock
}

// Application implements testhook.Kit. A fallback worker exchanges queues with the other workers, so all of them must
// belong to one application. Otherwise the owner of a name could stop serving it, and its tasks would wait.
func (ws *workerSet) Application(own string) string {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.fallbackName != nil {
		return *ws.fallbackName
	}
	return own
}

// RunWorker implements testhook.Kit.
func (ws *workerSet) RunWorker(ctx context.Context, w testhook.Worker) error {
	warnOfClock(w.Functions)
	var settings testhook.Settings
	settings.Registered, _ = ctx.Value(registeredKey{}).(func())
	if s, ok := ctx.Value(fallbackKey{}).(*serving); ok {
		return ws.runFallback(ctx, s, w, settings)
	}
	if len(w.Queues) == 0 {
		return w.Run(ctx, settings)
	}
	var s *serving
	ws.update(func() {
		ws.applications = append(ws.applications, &w)
		if s = ws.serving; s != nil {
			s.background.Add(1)
		}
	})
	defer ws.update(func() {
		ws.applications = slices.DeleteFunc(ws.applications, func(other *testhook.Worker) bool { return other == &w })
	})
	if s == nil {
		return w.Run(ctx, settings)
	}
	defer s.background.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)() // The worker's hooks must not outlive the test.
	return s.run(ctx, w, settings)
}

// update calls change with the lock held, and then restarts the fallback workers with their new queues.
func (ws *workerSet) update(change func()) {
	ws.mu.Lock()
	change()
	fallbacks := slices.Clone(ws.fallbacks)
	ws.mu.Unlock()
	for _, stop := range fallbacks {
		stop()
	}
}

func (ws *workerSet) runFallback(ctx context.Context, s *serving, w testhook.Worker, settings testhook.Settings) error {
	for slot := -1; ctx.Err() == nil; {
		current, cancel := context.WithCancel(ctx)
		stopped := make(chan struct{})
		settings.Omit, settings.OmitMethods = nil, true
		ws.mu.Lock()
		for _, application := range ws.applications {
			settings.Omit = append(settings.Omit, application.Queues...)
		}
		if slot < 0 {
			ws.fallbackName = &w.Application
			slot, ws.fallbacks = len(ws.fallbacks), append(ws.fallbacks, nil)
		}
		ws.fallbacks[slot] = func() {
			cancel()
			<-stopped
		}
		ws.mu.Unlock()
		err := s.run(current, w, settings)
		cancel()
		close(stopped)
		if err != nil && !errors.Is(err, pawl.ErrAbandon) {
			return err
		}
	}
	return nil
}

func (ws *workerSet) setServing(s *serving) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.serving = s
}

func (ws *workerSet) isServing() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.serving != nil
}
