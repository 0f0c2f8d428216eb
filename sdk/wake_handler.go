package pawl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"
)

// HandlerConfig configures a serverless worker.
type HandlerConfig struct {
	// MaxDuration is the platform's request timeout, minus the time of a cold start. It is required. An earlier
	// deadline of the request's context takes precedence.
	MaxDuration time.Duration
	// StepBudget is the time that the longest step needs. The default is about half of MaxDuration.
	StepBudget time.Duration
	// Secret is the secret of the webhook integration. The default is PAWL_WAKE_SECRET.
	Secret string
}

// NewHandler is the serverless form of Serve: it returns a Worker.Handler for all declared steps and functions, and
// the cluster in PAWL_ADDR. It also returns an error if a name is declared twice.
func NewHandler(config HandlerConfig, opts ...WorkerOption) (http.Handler, error) {
	c, err := newClient(nil)
	if err != nil {
		return nil, fmt.Errorf("create handler: %w", err)
	}
	w := NewWorker(c, opts...)
	if err := w.addAll(Declared()); err != nil {
		return nil, fmt.Errorf("create handler: %w", err)
	}
	return w.Handler(config)
}

// Handler returns an HTTP handler that runs a copy of the worker whenever the cluster wakes it. Call it once, instead
// of Run. Set PAWL_BUILD, and connect the URL with "pawl build wake". WithName and WithDrainTimeout have no effect.
//
// A step that outlasts the invocation is canceled, and its attempt fails unless it has saved a new checkpoint. If the
// step does not return, the handler ends the process, so that the platform cannot freeze the step and resume it later.
//
// Handler returns an error if the worker has nothing to serve, if WithBuild or PAWL_BUILD has a name without an id,
// or if StepBudget does not fit into MaxDuration.
func (w *Worker) Handler(config HandlerConfig) (http.Handler, error) {
	_, err := newInvocation(config.MaxDuration, config.StepBudget)
	if err == nil {
		err = w.begin(func() {})
	}
	w.options.useBuildFromEnvironment()
	if err = cmp.Or(err, w.options.checkBuild(), w.options.checkServerless()); err != nil {
		return nil, fmt.Errorf("create handler: %w", err)
	}
	config.Secret = cmp.Or(config.Secret, os.Getenv("PAWL_WAKE_SECRET"))
	return &wakeHandler{w, config}, nil
}

type wakeHandler struct {
	template *Worker
	config   HandlerConfig
}

// ServeHTTP responds after the worker has closed its streams.
func (h *wakeHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodHead { // "pawl integration check" sends an unsigned HEAD request.
		w.WriteHeader(http.StatusOK)
		return
	}
	status, result := http.StatusOK, wakeResult{Type: "pawl.wake.result"}
	req, err := verifyWake(h.config.Secret, r)
	if err == nil {
		result.Build = h.template.options.build
		if result.Progress, err = h.invoke(r.Context(), r.Header.Get("Webhook-Id"), req); err != nil {
			h.template.client.log.Error("the wake request failed", "err", err)
		}
		result.Namespace = h.template.client.ReportedNamespace()
	}
	if err != nil {
		status, result.Error = http.StatusInternalServerError, err.Error()
	}
	if e, ok := errors.AsType[*wakeError](err); ok {
		status = e.status
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(result) // The leader treats a lost response as a failed wake.
}

func (h *wakeHandler) invoke(ctx context.Context, id string, req wakeRequest) (progress int64, err error) {
	t, duration := h.template, h.config.MaxDuration
	if req.Build == "" || req.Build != t.options.build {
		return 0, &wakeError{http.StatusConflict, "the request is for another build"}
	}
	if deadline, ok := ctx.Deadline(); ok {
		duration = min(duration, time.Until(deadline))
	}
	in, err := newInvocation(duration, h.config.StepBudget)
	if err != nil {
		return 0, err
	}
	if !invocations.add(in) {
		return 0, &wakeError{http.StatusServiceUnavailable, "the process is about to exit, because a step has ignored its cancellation"}
	}
	defer invocations.remove(in)
	defer t.client.Close() // Idle connections would not survive a freeze. The client stays usable.
	if req.Probe {
		ctx, cancel := context.WithTimeout(ctx, min(invocationConnectTime, duration/2))
		defer cancel()
		if err = (registration{client: t.client, build: req.Build, explicit: true}).run(ctx, t.handlers); err != nil && ctx.Err() != nil {
			err = errClusterUnreachable
		}
		return 0, err
	}
	w := &Worker{client: t.client, options: t.options, health: new(health), handlers: t.handlers, invocation: in}
	w.options.name, w.options.drain = id, invocationDrainTime
	err = in.run(ctx, w)
	return in.progress.Load(), err
}
