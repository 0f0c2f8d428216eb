package pawl

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
)

// headerTimeout limits the wait for the response headers of a stream. A proxy answers pings itself, so
// pings cannot detect that the node behind it has died.
const headerTimeout = 10 * time.Second

// keepalive configures the detection of dead connections. The zero value selects the adaptive default.
type keepalive struct {
	timeout  time.Duration
	disabled bool
}

// WithKeepaliveTimeout sets how long a connection may leave an HTTP/2 ping unanswered before the client
// closes it and fails over. A value of 0 turns pings off, for a proxy that does not answer them. The default is
// PAWL_KEEPALIVE_TIMEOUT. Without either setting, the client detects a dead connection within two seconds.
func WithKeepaliveTimeout(d time.Duration) Option {
	return func(o *options) { o.keepaliveTimeout = &d }
}

func newKeepalive(option *time.Duration) (keepalive, error) {
	if option != nil {
		if *option < 0 {
			return keepalive{}, fmt.Errorf("keepalive timeout: found %s, want a positive duration, or 0 to turn pings off", *option)
		}
		return keepalive{timeout: *option, disabled: *option == 0}, nil
	}
	text := os.Getenv("PAWL_KEEPALIVE_TIMEOUT")
	if text == "" {
		return keepalive{}, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return keepalive{}, fmt.Errorf("PAWL_KEEPALIVE_TIMEOUT: found %q, want a duration such as 30s, or 0 to turn pings off", text)
	}
	return newKeepalive(&d)
}

// pingInterval returns the idle time before a ping, or 0 if pings are off.
func (k keepalive) pingInterval() time.Duration {
	if k == (keepalive{}) {
		return pingAfter
	}
	return k.timeout / 4
}

const (
	// toleratedTimeouts do not change the keepalive timeout, so failover from a dead node stays fast.
	toleratedTimeouts = 2
	// maxKeepaliveDoublings keeps the default timeout below the default lease.
	maxKeepaliveDoublings = 2
	// keepaliveReset is the time without a timeout after which the backoff ends.
	keepaliveReset = 10 * time.Minute
)

// keepaliveBackoff raises the keepalive timeout of a node whose connections keep timing out, so that a long transfer can finish.
type keepaliveBackoff struct {
	timeouts int
	last     time.Time
}

// transferTimedOut records the timeout of a connection that has carried large messages.
func (ns *nodes) transferTimedOut(host string) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if n := ns.byHost[host]; n != nil {
		if time.Since(n.keepalive.last) > keepaliveReset {
			n.keepalive.timeouts = 0
		}
		n.keepalive = keepaliveBackoff{n.keepalive.timeouts + 1, time.Now()}
	}
}

// keepaliveDoublings returns how often the keepalive timeout of a node is doubled.
func (ns *nodes) keepaliveDoublings(host string) int {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	n := ns.byHost[host]
	if n == nil || time.Since(n.keepalive.last) > keepaliveReset {
		return 0
	}
	return min(max(n.keepalive.timeouts-toleratedTimeouts, 0), maxKeepaliveDoublings)
}

// sendWithHeaderTimeout applies headerTimeout to the streams whose headers a node sends immediately.
// Unary calls have their own timeouts, and a backup or an export may take long to start.
func (r *router) sendWithHeaderTimeout(req *http.Request, n *node) (*http.Response, error) {
	switch req.URL.Path {
	case apistub.WorkerServiceWorkProcedure, apistub.ExecutionServiceSessionProcedure,
		apistub.ExecutionServiceWatchProcedure, apistub.ExecutionServiceStreamProcedure:
	default:
		return r.send(req, n)
	}
	limit := max(headerTimeout, r.nodes.keepalive.timeout)
	ctx, cancel := context.WithCancel(req.Context()) // The stream's own context releases it.
	timer := time.AfterFunc(limit, cancel)
	resp, err := r.send(req.WithContext(ctx), n)
	if timer.Stop() {
		return resp, err
	}
	if err == nil {
		_ = resp.Body.Close() // The request is already canceled.
	}
	return nil, fmt.Errorf("%s sent no response headers within %s", n.host, limit)
}
