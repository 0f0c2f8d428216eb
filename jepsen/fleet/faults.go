package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Faults is an HTTP service by which a command kills nodes of a fleet and starts them again.
type Faults struct {
	// Entry is a node that did not lead when the service began, and is not killed as the
	// leader: for clients that know one address only.
	Entry *Node
	// Addr is where the service listens.
	Addr string

	fleet  *Fleet
	server *http.Server
	turn   chan struct{} // holds a value while nodes are killed or started

	rotations atomic.Int32
}

// faultLimit bounds one call: for the leader to be known, or for nodes to be ready.
const faultLimit = time.Minute

// ServeFaults serves on a free port of loopback until Close. The nodes run.
func (f *Fleet) ServeFaults(ctx context.Context) (*Faults, error) {
	leader, err := f.Leader(ctx)
	if err != nil {
		return nil, err
	}
	entry := f.Nodes[0]
	if entry == leader {
		entry = f.Nodes[len(f.Nodes)-1]
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s := &Faults{Entry: entry, Addr: l.Addr().String(), fleet: f, turn: make(chan struct{}, 1)}
	s.server = &http.Server{Handler: http.NewCrossOriginProtection().Handler(s), ReadHeaderTimeout: faultLimit}
	go func() { _ = s.server.Serve(l) }() // it ends when the server is closed
	return s, nil
}

// Close ends the service at once, and no node.
func (s *Faults) Close() { _ = s.server.Close() } // nothing is lost with a listener

// faultError is an answer other than 200.
type faultError struct {
	status  int
	message string
}

func (e *faultError) Error() string { return e.message }

func faultf(status int, format string, args ...any) error {
	return &faultError{status, fmt.Sprintf(format, args...)}
}

// ServeHTTP answers with JSON, errors too.
func (s *Faults) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), faultLimit)
	defer cancel()
	answer, err := s.answer(ctx, r)
	status := http.StatusOK
	if err != nil {
		status = http.StatusInternalServerError
		var f *faultError
		if errors.As(err, &f) {
			status = f.status
		}
		answer = map[string]string{"message": err.Error()}
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(answer) // the caller has gone
}

func (s *Faults) answer(ctx context.Context, r *http.Request) (any, error) {
	method, act := http.MethodPost, s.kill
	switch r.URL.Path {
	case "/":
		method, act = http.MethodGet, func(ctx context.Context, _ string) (any, error) { return s.state(ctx), nil }
	case "/kill":
	case "/start":
		act = s.start
	default:
		return nil, faultf(http.StatusNotFound, "%s does not exist; use GET /, POST /kill or POST /start", r.URL.Path)
	}
	if r.Method != method {
		return nil, faultf(http.StatusMethodNotAllowed, "%s takes %s, not %s", r.URL.Path, method, r.Method)
	}
	return act(ctx, r.URL.Query().Get("node"))
}

// State is what the service says of its fleet.
type State struct {
	Leader string      `json:"leader"`
	Entry  string      `json:"entry"`
	Nodes  []NodeState `json:"nodes"`
	// Rotations counts the completed key rotations.
	Rotations int `json:"rotations"`
}

// NodeState is what it says of a node.
type NodeState struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Running bool   `json:"running"`
}

func (s *Faults) state(ctx context.Context) State {
	out := State{Entry: s.Entry.Name, Rotations: s.Rotations()}
	for _, p := range s.fleet.Nodes {
		out.Nodes = append(out.Nodes, NodeState{p.Name, p.Client, p.Running()})
		if _, leads := p.leads(ctx); leads {
			out.Leader = p.Name
		}
	}
	return out
}

// take waits until no other call kills or starts nodes.
func (s *Faults) take(ctx context.Context) (giveBack func(), err error) {
	select {
	case s.turn <- struct{}{}:
		return func() { <-s.turn }, nil
	case <-ctx.Done():
		return nil, faultf(http.StatusGatewayTimeout, "another call did not finish within %s", faultLimit)
	}
}

func (s *Faults) kill(ctx context.Context, node string) (any, error) {
	giveBack, err := s.take(ctx)
	if err != nil {
		return nil, err
	}
	defer giveBack()
	var chosen []*Node
	if node == "leader" {
		p, err := s.leader(ctx)
		if err != nil {
			return nil, faultf(http.StatusGatewayTimeout, "%v", err)
		}
		chosen = []*Node{p}
	} else if chosen, err = s.choose(node, "NAME, leader and all"); err != nil {
		return nil, err
	}
	killed := []string{}
	var wg sync.WaitGroup
	for _, p := range chosen {
		if p.Running() {
			killed = append(killed, p.Name)
			wg.Go(func() { p.Kill() })
		}
	}
	wg.Wait()
	return map[string][]string{"killed": killed}, nil
}

// leader finds the node that leads. The entry hands its leadership on first, which it may
// have got by an election: a client that knows no other address would be cut off, and tell
// nothing of a change of the leader.
func (s *Faults) leader(ctx context.Context) (*Node, error) {
	for {
		p, err := s.fleet.Leader(ctx)
		if err != nil || p != s.Entry || len(s.fleet.Nodes) == 1 {
			return p, err
		}
		if err := p.handOver(ctx); err != nil {
			return nil, err
		}
	}
}

func (s *Faults) start(ctx context.Context, node string) (any, error) {
	giveBack, err := s.take(ctx)
	if err != nil {
		return nil, err
	}
	defer giveBack()
	chosen, err := s.choose(node, "NAME and all")
	if err != nil {
		return nil, err
	}
	started := []string{}
	for _, p := range chosen {
		switch {
		case p.Running():
			continue
		case p.Crashed():
			return nil, faultf(http.StatusConflict, "%s exited unexpectedly and is not restarted: %s", p.Name, p.LastLog())
		}
		if err := p.Start(); err != nil {
			return nil, err
		}
		started = append(started, p.Name)
	}
	for _, p := range chosen {
		if err := p.Ready(ctx); err != nil {
			return nil, faultf(http.StatusGatewayTimeout, "%v", err)
		}
	}
	return map[string][]string{"started": started}, nil
}

// choose gives the nodes that a call names.
func (s *Faults) choose(node, allowed string) ([]*Node, error) {
	if node == "all" {
		return s.fleet.Nodes, nil
	}
	for _, p := range s.fleet.Nodes {
		if p.Name == node {
			return []*Node{p}, nil
		}
	}
	return nil, faultf(http.StatusBadRequest, "node: %q is not known; use %s, where NAME is n1 to n%d", node, allowed, len(s.fleet.Nodes))
}
