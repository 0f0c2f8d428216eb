package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/test/release/testbed"
)

const (
	// restartDelay is shorter than a kubelet's back-off, to keep the tests fast.
	restartDelay = 2 * time.Second
	// refreshInterval is the time between two updates of the files of Secrets and ConfigMaps.
	refreshInterval = 2 * time.Second
)

// podWorker runs one pod: its init containers, and then its only container.
type podWorker struct {
	*kubelet
	pod       pod
	cancel    context.CancelFunc
	projected map[string]string // the content of each projected volume, to detect changes

	mu    sync.Mutex
	grace time.Duration
	state podState
}

// podState is the state of a pod's current container.
type podState struct {
	uid, image string
	address    netip.Addr
	ready      bool
	exits      []int            // the exit codes of all earlier containers
	process    *testbed.Process // nil while no container runs
	container  testbed.Container
}

func startPod(k *kubelet, p pod) *podWorker {
	ctx, cancel := context.WithCancel(context.Background())
	w := &podWorker{kubelet: k, pod: p, cancel: cancel, projected: map[string]string{}}
	w.state = podState{uid: p.Metadata.UID, image: p.Spec.Containers[0].Image}
	go w.run(ctx)
	return w
}

func (w *podWorker) terminate(grace time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.grace = grace
	w.cancel()
}

func (w *podWorker) kill() {
	if p := w.snapshot().process; p != nil {
		p.Kill()
	}
}

// snapshot returns the zero state for a nil worker.
func (w *podWorker) snapshot() podState {
	if w == nil {
		return podState{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

func (w *podWorker) update(change func(*podState)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.state)
}

func (w *podWorker) run(ctx context.Context) {
	var sandbox *testbed.Sandbox
	phase := "Failed"
	if w.retry(ctx, func() (err error) { sandbox, err = w.newSandbox(w.pod.Metadata.key()); return err }) {
		w.update(func(s *podState) { s.address = sandbox.Address })
		w.report("Pending", false)
		if w.runContainers(ctx, sandbox) {
			phase = "Succeeded"
		}
		if err := sandbox.Close(); err != nil {
			w.logf("%v", err)
		}
	}
	w.report(phase, false)
	<-ctx.Done()
	w.send("DELETE", "", object{"gracePeriodSeconds": 0, "preconditions": object{"uid": w.pod.Metadata.UID}})
}

// runContainers reports whether the pod's container ended with exit code 0.
func (w *podWorker) runContainers(ctx context.Context, sandbox *testbed.Sandbox) bool {
	for _, c := range w.pod.Spec.InitContainers {
		if !w.retry(ctx, func() error { return w.runContainer(ctx, sandbox, c, "Pending") }) {
			return false
		}
	}
	for {
		err := w.runContainer(ctx, sandbox, w.pod.Spec.Containers[0], "Running")
		if w.pod.Spec.RestartPolicy == "Never" || !syncx.Sleep(ctx, restartDelay) {
			return err == nil
		}
	}
}

// runContainer waits until the container can start, and returns when it has exited.
func (w *podWorker) runContainer(ctx context.Context, sandbox *testbed.Sandbox, c container, phase string) error {
	var process *testbed.Process
	started := w.retry(ctx, func() error {
		spec, err := w.prepare(sandbox, c)
		if err == nil {
			process, err = w.bed.Start(spec)
		}
		w.update(func(s *podState) { s.process, s.container = process, spec })
		return err
	})
	if !started {
		return ctx.Err()
	}
	w.logf("started %s at %s on %s", w.snapshot().container.Name, sandbox.Address, w.pod.Spec.NodeName)
	w.report(phase, phase == "Running" && c.ReadinessProbe == nil)
	running, stop := context.WithCancel(context.Background())
	var watchers sync.WaitGroup
	watchers.Go(func() { w.probe(running, c.ReadinessProbe, false, func(ok bool) { w.report(phase, ok) }) })
	watchers.Go(func() { w.probe(running, c.LivenessProbe, true, func(bool) { process.Kill() }) })
	watchers.Go(func() { w.refreshVolumes(running) })
	select {
	case <-process.Done:
	case <-ctx.Done():
		w.mu.Lock()
		grace := w.grace
		w.mu.Unlock()
		w.logf("terminating within %s", grace)
		process.Stop(grace)
	}
	stop()
	watchers.Wait()
	code := process.Wait()
	w.logf("%s exited with %d", c.Name, code)
	w.update(func(s *podState) { s.process, s.exits = nil, append(s.exits, code) })
	w.report(phase, false)
	if code != 0 {
		return fmt.Errorf("exit code %d", code)
	}
	return nil
}

// probe calls changed whenever the result of a probe, which starts as passing, changes.
func (w *podWorker) probe(ctx context.Context, p *probe, passing bool, changed func(passing bool)) {
	if p == nil {
		return
	}
	client := &http.Client{Timeout: time.Duration(p.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	url := fmt.Sprintf("http://%s:%d%s", w.snapshot().address, p.HTTPGet.Port, p.HTTPGet.Path)
	for failures := 0; syncx.Sleep(ctx, time.Duration(p.PeriodSeconds)*time.Second); {
		failures++
		if resp, err := client.Get(url); err == nil {
			resp.Body.Close()
			if resp.StatusCode < 400 {
				failures = 0
			}
		}
		if now := failures == 0 || passing && failures < p.FailureThreshold; now != passing {
			w.logf("%s passes: %t", p.HTTPGet.Path, now)
			passing = now
			changed(now)
		}
	}
}

// report writes the pod's status.
func (w *podWorker) report(phase string, ready bool) {
	w.update(func(s *podState) { s.ready = ready })
	condition := object{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[ready], "lastTransitionTime": time.Now().Format(time.RFC3339)}
	status := object{"phase": phase, "conditions": []object{condition}}
	if address := w.snapshot().address; address.IsValid() {
		status["podIP"], status["podIPs"] = address, []object{{"ip": address}}
	}
	w.send("PATCH", "/status", object{"metadata": object{"uid": w.pod.Metadata.UID}, "status": status})
}

// send makes a request about the pod. It retries a few times, because a lost status would block a controller.
func (w *podWorker) send(method, subresource string, body object) {
	for range 3 {
		err := w.api.do(method, w.pod.Metadata.path("pods", w.pod.Metadata.Name)+subresource, body, nil)
		if err == nil || errors.Is(err, errNotFound) {
			return
		}
		w.logf("%v", err)
	}
}

// retry calls f until it succeeds, and returns false if the pod is deleted first.
func (w *podWorker) retry(ctx context.Context, f func() error) bool {
	for ctx.Err() == nil {
		err := f()
		if err == nil {
			return true
		}
		w.logf("%v", err)
		syncx.Sleep(ctx, restartDelay)
	}
	return false
}

func (w *podWorker) logf(format string, args ...any) {
	w.log.Printf("%s: %s", w.pod.Metadata.key(), fmt.Sprintf(format, args...))
}
