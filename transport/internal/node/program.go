package node

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// ProgramCheckInterval is the time between two comparisons of a connected worker's program with its record.
	ProgramCheckInterval = time.Minute
	// maxPolledSteps limits the steps whose last check a node remembers. Further steps wait for the next interval.
	maxPolledSteps = 16_384
)

// RecordProgram proposes the record of a program without waiting. A failure is harmless, because the next check repeats it.
func (n *Node) RecordProgram(namespace fsm.Namespace, p *fsm.Program, connects bool) {
	n.Async(gate.OnOwnAuthority(context.Background(), namespace), gate.Proposal{Body: &fsm.RecordProgram{Program: *p, Connects: connects}, Internal: true}, func(_ fsm.Outcome, err error) {
		if err != nil {
			n.Deps.Log.Debug("failed to record the program of a worker", "worker", p.Worker, "err", err)
		}
	})
}

// ProgramStatus compares a program with its record on this node.
func (n *Node) ProgramStatus(namespace fsm.Namespace, p *fsm.Program) fsm.ProgramStatus {
	v, _ := n.Gate.Stale(context.Background())
	if v.Index() == 0 {
		return fsm.ProgramStatus{}
	}
	return v.In(namespace).ProgramStatus(p, fsm.Millis(n.Gate.Now()))
}

// RecordPolledSteps records each step of an authorised poll as a program, unless the step has a domain.
func (n *Node) RecordPolledSteps(ctx context.Context, spec *fsm.SlotSpec) {
	namespace := gate.NamespaceOf(ctx)
	for _, q := range spec.Queues {
		if strings.Contains(string(q), ":") || !n.polledSteps.isDue(fsm.Scope(namespace, q), time.Now()) {
			continue
		}
		p := &fsm.Program{Steps: []string{strings.Clone(string(q))}, Polls: true, Worker: wire.ValidText(strings.Clone(spec.Worker))}
		if n.ProgramStatus(namespace, p).Due {
			n.RecordProgram(namespace, p, false)
		}
	}
}

// polledSteps limits the checks of each step to one in ProgramCheckInterval. The zero value is ready.
type polledSteps struct {
	mu      sync.Mutex
	since   time.Time
	checked map[fsm.Queue]bool
}

func (p *polledSteps) isDue(q fsm.Queue, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.since) >= ProgramCheckInterval {
		p.since, p.checked = now, map[fsm.Queue]bool{}
	}
	if p.checked[q] || len(p.checked) >= maxPolledSteps {
		return false
	}
	p.checked[fsm.Queue(strings.Clone(string(q)))] = true
	return true
}
