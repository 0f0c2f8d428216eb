package pawl

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// healthRequestTime limits a probe, so that a client that sends no request does not keep its connection.
const healthRequestTime = 5 * time.Second

// WithHealthAddress makes the worker answer HTTP probes at HOST:PORT or :PORT while it runs. /readyz passes while the
// worker is registered and connected, and is not shutting down. /livez passes while the worker responds, even during
// a cluster outage. The empty string turns the probes off. The default is PAWL_HEALTH_ADDR, except in a test kit.
// Run returns an error if the address is invalid or in use. Serverless handlers ignore the option.
func WithHealthAddress(address string) WorkerOption {
	return workerOption(func(o *workerOptions) { o.healthAddress = &address })
}

// health holds the state of a worker's connections, which the probes report. A worker shares it with its copies in a test kit.
type health struct {
	lanes atomic.Pointer[[]*lane] // nil until the worker has registered

	wasConnected atomic.Bool // a node has responded on a lane that is not secondary
	// lastRefusal is the last inconclusive error. Run returns it if the worker stops before it has been connected.
	lastRefusal atomic.Pointer[error]
}

// serveHealth answers probes until stop is called. It does nothing if the worker has no health address.
func (w *Worker) serveHealth(inKit bool) (stop func(), err error) {
	var address string
	if w.options.healthAddress != nil {
		address = *w.options.healthAddress
	} else if !inKit {
		address = os.Getenv("PAWL_HEALTH_ADDR")
	}
	if address == "" || w.invocation != nil { // Concurrent invocations cannot share a port.
		return func() {}, nil
	}
	_, port, _ := net.SplitHostPort(address)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return nil, fmt.Errorf("WithHealthAddress or PAWL_HEALTH_ADDR: found %q, want HOST:PORT or :PORT, such as :8081", address)
	}
	listener, err := net.Listen("tcp", address) //nolint:noctx // The port stays open while the worker drains.
	if err != nil {
		return nil, fmt.Errorf("serve health checks: %w; give each worker its own WithHealthAddress or PAWL_HEALTH_ADDR", err)
	}
	server := &http.Server{Handler: w.health, ReadTimeout: healthRequestTime, WriteTimeout: healthRequestTime}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			w.client.log.Error("the health endpoint has stopped", "err", err)
		}
	})
	return func() {
		_ = server.Close() // The worker has already stopped, so nobody can act on the error.
		serving.Wait()
	}, nil
}

// ServeHTTP answers a probe.
func (h *health) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	problem := h.readinessProblem() // It takes the locks of the lanes, so a deadlocked worker fails both probes.
	switch {
	case r.URL.Path != "/livez" && r.URL.Path != "/readyz":
		http.Error(w, "use /livez or /readyz", http.StatusNotFound)
	case r.URL.Path == "/readyz" && problem != "":
		http.Error(w, problem, http.StatusServiceUnavailable)
	default:
		_, _ = fmt.Fprintln(w, "ok") // The prober reports a broken connection.
	}
}

// readinessProblem returns why the worker cannot take tasks, or "".
func (h *health) readinessProblem() string {
	const disconnected = "the worker is not connected to the cluster"
	lanes := h.lanes.Load()
	if lanes == nil {
		return disconnected
	}
	for _, l := range *lanes {
		l.mu.Lock()
		leaving := l.leaving
		l.mu.Unlock()
		if leaving {
			return "the worker is shutting down"
		}
		if !l.connected.Load() {
			return disconnected
		}
	}
	return ""
}
