package pawl

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Declaration is a *Step, an *InlineStep, a *Function or a *Method.
type Declaration interface {
	// Queue returns the name of the queue that a worker serves for it.
	Queue() string
	handlers() []*handler
}

// declarations holds the steps and functions of the process.
type declarations struct {
	mu     sync.Mutex
	all    []Declaration
	remote map[remoteName]bool

	requests  map[string][]*requestOptions // by function
	functions map[string]*functionCode     // the highest version of each name
}

// remoteName identifies a remote step or function.
type remoteName struct {
	name     string
	function bool
}

var declared declarations

func (d *declarations) add(item Declaration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, item)
}

func (d *declarations) addFunction(code *functionCode) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.functions == nil {
		d.functions = make(map[string]*functionCode)
	}
	if other := d.functions[code.name]; other == nil || other.version <= code.version {
		d.functions[code.name] = code
	}
}

// function returns the highest version of a function, or nil if the process does not declare it.
func (d *declarations) function(name string) *functionCode {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.functions[name]
}

func (d *declarations) addRemote(name remoteName) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.remote == nil {
		d.remote = make(map[remoteName]bool)
	}
	d.remote[name] = true
}

func (d *declarations) isRemote(name remoteName) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.remote[name]
}

// declarationLocation returns FILE:LINE of the application code that has called the SDK.
func declarationLocation() string {
	for frame := range replay.UserFrames {
		return fmt.Sprint(frame.File, ":", frame.Line)
	}
	return "unknown location"
}

// Declared returns the results of all calls of NewStep, NewMethodStep, NewInlineStep, NewDurable, NewFunction and
// NewMethod so far.
func Declared() []Declaration {
	declared.mu.Lock()
	defer declared.mu.Unlock()
	return slices.Clone(declared.all)
}

// Serve connects to PAWL_ADDR and PAWL_NAMESPACE, and serves all declared steps and functions until ctx
// ends or the process receives SIGINT or SIGTERM. It then shuts down like Worker.Run. To serve a subset
// or to configure the client, use NewWorker and Worker.Add. Serve returns the errors of Worker.Run, and
// an error if a name is declared twice.
func Serve(ctx context.Context, opts ...WorkerOption) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // A second signal ends the process.
	c, err := newClient(nil)
	if err != nil {
		return fmt.Errorf("serve: %w", err)
	}
	defer c.Close()
	w := NewWorker(c, opts...)
	if err := w.addAll(Declared()); err != nil {
		return fmt.Errorf("serve: %w", err)
	}
	return w.Run(ctx)
}

// Add makes the worker serve steps and functions. List the steps of a function too, unless another
// worker serves them. Run registers the functions. Add panics if it is called after Run, twice for
// the same queue, or with a remote step or function.
func (w *Worker) Add(ds ...Declaration) {
	for _, d := range ds {
		for _, h := range d.handlers() {
			w.add(h)
		}
	}
}

// addAll is like Add, but returns an error for a duplicate. The worker must not be shared yet.
func (w *Worker) addAll(ds []Declaration) error {
	for _, d := range ds {
		for _, h := range d.handlers() {
			if first := w.handlers[h.name]; first != nil {
				return fmt.Errorf("%s is declared twice, at %s and %s; rename one of them", h.name, first.location(), h.location())
			}
			w.add(h)
		}
	}
	return nil
}

// replayConfig describes the worker's declarations to a replay.
func (w *Worker) replayConfig() replay.Config {
	return replay.Config{Declared: w.declares, StrictStep: func(name string) bool {
		h := w.handlers[name]
		return h != nil && h.step != nil && h.step.Strict
	}}
}

// declares reports whether the worker's code has the step or the function that a call refers to.
func (w *Worker) declares(kind apiv1.CallKind, name string) bool {
	switch kind {
	case apiv1.CallKind_CALL_KIND_CHILD, apiv1.CallKind_CALL_KIND_START:
		return w.declaresFunction(name)
	case apiv1.CallKind_CALL_KIND_SEND:
		return false
	}
	return w.handlers[name] != nil || declared.isRemote(remoteName{name: name}) ||
		kind == apiv1.CallKind_CALL_KIND_COMPENSATION && w.declaresFunction(name)
}

// declaresFunction reports whether the worker's code has a function, method or request with this name.
func (w *Worker) declaresFunction(name string) bool {
	for _, h := range w.handlers {
		if h.function != nil && h.function.name == name {
			return true
		}
	}
	return declared.isRemote(remoteName{name: name, function: true})
}
