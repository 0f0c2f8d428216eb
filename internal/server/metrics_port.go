package server

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/internal/connlimit"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/transport"
)

// metricsTimeout bounds each phase of a request to metrics_listen.
const metricsTimeout = 30 * time.Second

// metricsPort serves metrics_listen from the beginning of Open to the end of Run. Its methods accept a nil receiver.
type metricsPort struct {
	server  *http.Server
	handler atomic.Pointer[http.Handler]
	done    chan struct{} // closed when the server has stopped with err
	err     error
}

// openMetrics starts to serve metrics_listen, and returns the handler for metrics on the client port during startup.
// The handler checks no credential, so it is nil for a node with a cluster key.
func (n *Node) openMetrics(cfg Config) (http.Handler, error) {
	hosts, err := cfg.Hosts()
	if err != nil {
		return nil, fmt.Errorf("allow_hosts: %w", err)
	}
	starting := transport.StartingMetrics(hosts, n.version, n.tls.metrics)
	if cfg.MetricsListen != "" {
		if n.metricsPort, err = listenForMetrics(cfg.MetricsListen, n.limits.metrics, starting); err != nil {
			return nil, fmt.Errorf("metrics_listen: %w", err)
		}
	}
	if n.clusterKeys != nil {
		return nil, nil
	}
	return starting, nil
}

func listenForMetrics(address string, limit *connlimit.Limiter, starting http.Handler) (*metricsPort, error) {
	ln, err := platform.Listen(address, nil)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", starting)
	p := &metricsPort{done: make(chan struct{})}
	p.use(mux)
	p.server = &http.Server{ReadTimeout: metricsTimeout, WriteTimeout: metricsTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*p.handler.Load()).ServeHTTP(w, r)
	})}
	go func() {
		defer close(p.done)
		p.err = p.server.Serve(limit.Listen(ln))
	}()
	return p, nil
}

func (p *metricsPort) use(h http.Handler) { p.handler.Store(&h) }

// run serves the metrics of the running node until ctx ends, and reports a failure on failed.
func (p *metricsPort) run(ctx context.Context, h http.Handler, failed chan<- error) {
	if p == nil {
		return
	}
	defer p.close()
	p.use(h)
	select {
	case <-ctx.Done():
		return
	case <-p.done:
	}
	select {
	case failed <- fmt.Errorf("metrics_listen: %w", p.err):
	case <-ctx.Done():
	}
}

func (p *metricsPort) close() {
	if p != nil {
		_ = p.server.Close() // a failure to close the listener loses nothing
		<-p.done
	}
}
