package testcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/fsm"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// maxSkipTimeout bounds the real time of one skip.
	maxSkipTimeout = 10 * time.Minute
	// maxCrashed and maxWorkerName bound the list of crashed workers.
	maxCrashed    = 10_000
	maxWorkerName = 255
)

// Control is the HTTP API with which a test in any language skips time and kills nodes.
// docs/internals/test-kits.md specifies it.
type Control struct {
	// Entry is the node for clients that know only one address. It was a follower at the start.
	Entry int

	cluster  *Cluster
	client   *pawl.Client
	skipping chan struct{} // holds a value during a skip
	changing chan struct{} // holds a value while nodes are killed or started
}

// NewControl waits until every node of a new cluster supports all features, and returns the cluster's API.
func NewControl(c *Cluster, client *pawl.Client) (*Control, error) {
	leader, err := c.Leader()
	if err != nil {
		return nil, err
	}
	for i, n := range c.Nodes {
		if !Await(func() bool { return n.Server().CaughtUp() && n.Server().View().Version() == fsm.Newest }) {
			return nil, fmt.Errorf("node %s did not become ready", nodeName(i))
		}
	}
	return &Control{
		Entry: (leader + 1) % len(c.Nodes), cluster: c, client: client,
		skipping: make(chan struct{}, 1), changing: make(chan struct{}, 1),
	}, nil
}

// controlError is a response other than 200.
type controlError struct {
	status  int
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *controlError) Error() string { return e.Message }

func invalidf(format string, args ...any) error {
	return &controlError{http.StatusBadRequest, "invalid", fmt.Sprintf(format, args...)}
}

func responseTo(err error) *controlError {
	var known *controlError
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, ErrNotFound):
		return &controlError{http.StatusNotFound, "not_found", err.Error()}
	case errors.Is(err, ErrStalled):
		return &controlError{http.StatusConflict, "stalled", err.Error()}
	case errors.Is(err, ErrBlocked):
		return &controlError{http.StatusConflict, "blocked", err.Error()}
	case errors.Is(err, ErrBusy):
		return &controlError{http.StatusGatewayTimeout, "busy", err.Error()}
	}
	return &controlError{http.StatusServiceUnavailable, "unavailable", err.Error()}
}

// ServeHTTP responds with JSON, also to errors.
func (s *Control) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	body, err := s.route(r)
	if err != nil {
		failure := responseTo(err)
		w.WriteHeader(failure.status)
		body = failure
	}
	_ = json.NewEncoder(w).Encode(body) // The client has disconnected.
}

func (s *Control) route(r *http.Request) (any, error) {
	handle, ok := map[string]func(context.Context, url.Values) (any, error){
		"/": s.state, "/skip": s.skip, "/crashed": s.crashed, "/failover": s.failover, "/kill": s.kill, "/start": s.start,
	}[r.URL.Path]
	if !ok {
		return nil, &controlError{http.StatusNotFound, "not_found",
			r.URL.Path + " does not exist; use GET /, or POST to /skip, /crashed, /failover, /kill or /start"}
	}
	method := http.MethodPost
	if r.URL.Path == "/" {
		method = http.MethodGet
	}
	if r.Method != method {
		return nil, &controlError{http.StatusMethodNotAllowed, "invalid", fmt.Sprintf("%s takes %s, not %s", r.URL.Path, method, r.Method)}
	}
	return handle(r.Context(), r.URL.Query())
}

func (s *Control) state(context.Context, url.Values) (any, error) {
	var nodes []map[string]any
	for i, n := range s.cluster.Nodes {
		nodes = append(nodes, map[string]any{"name": nodeName(i), "address": n.Config.Listen, "running": n.Server() != nil})
	}
	leader := ""
	if i := s.cluster.currentLeader(); i >= 0 {
		leader = nodeName(i)
	}
	return map[string]any{"leader": leader, "entry": nodeName(s.Entry), "nodes": nodes, "time": s.time()}, nil
}

func (s *Control) time() string { return s.cluster.time().UTC().Format("2006-01-02T15:04:05.000Z") }

func (s *Control) skip(ctx context.Context, query url.Values) (any, error) {
	by, timeout, err := skipParameters(query)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := acquire(ctx, s.skipping); err != nil {
		return nil, err
	}
	defer func() { <-s.skipping }()
	skipper, response := Skipper{Cluster: s.cluster, Client: s.client, Force: query.Get("force") == "true"}, map[string]string{}
	switch {
	case query.Has("by"):
		err = skipper.Skip(ctx, by)
	case query.Has("until"):
		err = skipper.SkipUntilIdle(ctx)
	default:
		var status fsm.Status
		status, err = skipper.Finish(ctx, query.Get("execution"))
		response["status"] = status.String()
	}
	response["time"] = s.time()
	return response, err
}

func skipParameters(query url.Values) (by, timeout time.Duration, err error) {
	targets := 0
	for name := range query {
		switch value := query.Get(name); {
		case name == "until" && value != "idle":
			return 0, 0, invalidf("until: %q is not known; use idle", value)
		case name == "by" || name == "until" || name == "execution":
			targets++
		case name == "force" && (!query.Has("by") || value != "true" && value != "false"):
			return 0, 0, invalidf("force: must be true or false, and needs by")
		case name != "force" && name != "timeout":
			return 0, 0, invalidf("%s: unknown parameter; use by, until, execution, timeout or force", name)
		}
	}
	if targets != 1 {
		return 0, 0, invalidf("pass exactly one of by=DURATION, until=idle and execution=ID")
	}
	if by, err = duration(query, "by", 0, MaxSkip); err == nil {
		timeout, err = duration(query, "timeout", Timeout, maxSkipTimeout)
	}
	return by, timeout, err
}

func duration(query url.Values, name string, unset, most time.Duration) (time.Duration, error) {
	if !query.Has(name) {
		return unset, nil
	}
	d, err := time.ParseDuration(query.Get(name))
	if err != nil || d < 0 || d > most {
		return 0, invalidf("%s: %q is not a duration from 0s to %s, such as 1500ms, 90s or 720h", name, query.Get(name), most)
	}
	return d, nil
}

func (s *Control) crashed(_ context.Context, query url.Values) (any, error) {
	worker := query.Get("worker")
	if worker == "" || len(worker) > maxWorkerName {
		return nil, invalidf("worker: pass the name of a worker or a prefix of it, with at most %d bytes", maxWorkerName)
	}
	if len(s.cluster.crashedWorkers()) >= maxCrashed {
		return nil, invalidf("worker: at most %d workers can crash", maxCrashed)
	}
	s.cluster.Crashed(worker)
	return struct{}{}, nil
}

func (s *Control) failover(ctx context.Context, _ url.Values) (any, error) {
	if err := acquire(ctx, s.changing); err != nil {
		return nil, err
	}
	defer func() { <-s.changing }()
	killed, err := s.cluster.Failover()
	return map[string][]string{"killed": {nodeName(killed)}}, err
}

func (s *Control) kill(ctx context.Context, query url.Values) (any, error) {
	node := query.Get("node")
	if node == "leader" {
		leader, err := s.cluster.Leader()
		if err != nil {
			return nil, err
		}
		node = nodeName(leader)
	}
	killed, err := s.change(ctx, node, true, func(i int) error { return s.cluster.Nodes[i].Kill() })
	return map[string][]string{"killed": killed}, err
}

func (s *Control) start(ctx context.Context, query url.Values) (any, error) {
	started, err := s.change(ctx, query.Get("node"), false, s.cluster.Restart)
	return map[string][]string{"started": started}, err
}

// change applies f to the chosen nodes that are in the given state, and returns their names. It handles
// them concurrently, because restarted nodes need a quorum to catch up.
func (s *Control) change(ctx context.Context, node string, running bool, f func(int) error) ([]string, error) {
	if err := acquire(ctx, s.changing); err != nil {
		return nil, err
	}
	defer func() { <-s.changing }()
	names, known, results := []string{}, false, make(chan error)
	for i, n := range s.cluster.Nodes {
		chosen := node == "all" || node == nodeName(i)
		if known = known || chosen; chosen && (n.Server() != nil) == running {
			names = append(names, nodeName(i))
			go func() { results <- f(i) }()
		}
	}
	if !known {
		return nil, invalidf("node: %q is not known; use n1 to n%d, all, or leader with /kill", node, len(s.cluster.Nodes))
	}
	var err error
	for range names {
		err = errors.Join(err, <-results)
	}
	return names, err
}

func acquire(ctx context.Context, lock chan struct{}) error {
	select {
	case lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return &controlError{http.StatusGatewayTimeout, "busy", "an earlier request has not finished"}
	}
}

func nodeName(i int) string { return "n" + strconv.Itoa(i+1) }
