package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

const (
	// registerTime limits one attempt to register a function. It is long enough for an election.
	registerTime = 10 * time.Second
	// enableTime is how long a worker retries a conflict. A cluster that has just started refuses
	// functions until its leader knows the versions of all nodes.
	enableTime = 3 * time.Second
)

// Declaration is a *Step or a *Function.
type Declaration interface {
	// Queue returns the name of the queue that a worker serves for it.
	Queue() string
	handlers(w *Worker) []*handler
}

// declarations holds the steps and functions of the process.
type declarations struct {
	mu     sync.Mutex
	all    []Declaration
	remote map[remoteName]bool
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

// Declared returns the results of all calls of NewStep and NewFunction so far.
func Declared() []Declaration {
	declared.mu.Lock()
	defer declared.mu.Unlock()
	return slices.Clone(declared.all)
}

// Serve connects to the cluster in PAWL_ADDR, and serves all declared steps and functions until ctx
// ends or the process receives SIGINT or SIGTERM. It then shuts down like Worker.Run. To serve a subset
// or to configure the client, use NewWorker and Worker.Add.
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
		for _, h := range d.handlers(w) {
			w.add(h)
		}
	}
}

// addAll is like Add, but returns an error for a duplicate. The worker must not be shared yet.
func (w *Worker) addAll(ds []Declaration) error {
	for _, d := range ds {
		for _, h := range d.handlers(w) {
			if w.handlers[h.name] != nil {
				return fmt.Errorf("%s is declared twice", h.name)
			}
			w.add(h)
		}
	}
	return nil
}

// declares reports whether the worker's code has the step or the function that a call refers to.
func (w *Worker) declares(kind apiv1.CallKind, name string) bool {
	if kind != apiv1.CallKind_CALL_KIND_CHILD && kind != apiv1.CallKind_CALL_KIND_START {
		return w.handlers[name] != nil || declared.isRemote(remoteName{name: name})
	}
	for _, h := range w.handlers {
		if h.function != nil && h.function.name == name {
			return true
		}
	}
	return declared.isRemote(remoteName{name: name, function: true})
}

// registerFunctions registers the worker's functions. It waits for an unavailable cluster until ctx ends.
func (w *Worker) registerFunctions(ctx context.Context) error {
	for _, h := range w.handlers {
		if h.function == nil {
			continue
		}
		if err := w.registerFunction(ctx, h.function); err != nil {
			return err
		}
	}
	return nil
}

func (w *Worker) registerFunction(ctx context.Context, f *functionCode) error {
	denied := denials{client: w.client}
	pause := backoff{first: reconnectFirst, most: reconnectMost}
	var firstConflict time.Time
	for {
		err := w.client.register(ctx, f, replay.Protocol)
		var again bool
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case isDenial(err):
			again = denied.tolerate(err)
		case errors.Is(err, ErrConflict):
			firstConflict = cmp.Or(firstConflict, time.Now())
			again = time.Since(firstConflict) < enableTime
		default:
			again = !errors.Is(err, errNoFunctions) && !errors.Is(err, errOldProtocol) && fault(err).passes()
		}
		if !again {
			return err
		}
		_ = sleep(ctx, pause.next(0)) // The next attempt checks ctx.
	}
}

var errNoFunctions = errors.New("the cluster does not support durable functions; upgrade all its nodes")

var errOldProtocol = errors.New("the cluster does not support version 2 of the function protocol; upgrade the servers before the workers")

// register creates the definition of a function if it does not exist. It fails if the cluster does not support
// protocol, which is 0 for a client that only starts the function.
func (c *Client) register(ctx context.Context, f *functionCode, protocol uint32) error {
	ctx, cancel := context.WithTimeout(ctx, registerTime)
	defer cancel()
	resp, err := c.functions.Register(ctx, &apiv1.RegisterFunctionRequest{Name: f.name, Version: int32(f.version), Protocol: protocol})
	if err != nil && strings.Contains(err.Error(), notImplemented) {
		err = errNoFunctions
	} else if err == nil && resp.Protocol < protocol {
		err = errOldProtocol
	}
	if err != nil {
		return fmt.Errorf("register function %s: %w", f.name, err)
	}
	return nil
}
