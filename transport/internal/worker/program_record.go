package worker

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// secondRecordDelay is longer than State counts a stopped worker as present. The second record of new code therefore
	// gives it the work of the old code, even if the cluster is otherwise idle.
	secondRecordDelay = 12 * time.Second
	// maxRolloutChecks is the number of checks for which a replaced program may stay connected. After that, it is another
	// program with a common function, and no longer the old side of a rolling deployment.
	maxRolloutChecks = 10
)

// programRecorder keeps State's record of the program of one stream current. One goroutine owns it.
type programRecorder struct {
	node      *node.Node
	namespace fsm.Namespace
	program   *fsm.Program // nil if State does not record this kind of worker
	next      time.Time    // the time of the next check
	checks    int
	replaced  int // the consecutive checks that have found the program replaced
}

func newProgramRecorder(ctx context.Context, n *node.Node, h *apiv1.Hello, hasFunctions bool) *programRecorder {
	v, _ := n.Gate.Stale(ctx)
	isBuild := func(domain string) bool { return v.Index() > 0 && v.IsBuild(domain) }
	return &programRecorder{node: n, namespace: gate.NamespaceOf(ctx), program: programOf(h, hasFunctions, isBuild)}
}

// programOf returns the program of a stream. It returns nil for a worker with a build, and for one that has only steps in a domain.
func programOf(h *apiv1.Hello, hasFunctions bool, isBuild func(domain string) bool) *fsm.Program {
	isFunction := func(queue string) bool { return hasFunctions && fsm.Queue(queue).HasFunctionVersion() }
	queues, prefix := slices.Concat(h.Queues, h.OtherFunctions), ""
	if i := slices.IndexFunc(queues, isFunction); i >= 0 {
		prefix = queues[i][:strings.LastIndexByte(queues[i], ':')+1]
	}
	if prefix != "" && isBuild(strings.TrimSuffix(prefix, ":")) {
		return nil
	}
	p := &fsm.Program{InDomain: prefix != "", Worker: wire.ValidText(h.Worker), Application: h.Application}
	for _, queue := range slices.Compact(slices.Sorted(slices.Values(queues))) {
		switch name, ok := strings.CutPrefix(queue, prefix); {
		case !ok || strings.Contains(name, ":"):
		case isFunction(queue):
			p.Functions = append(p.Functions, name)
		default:
			p.Steps = append(p.Steps, name)
		}
	}
	if len(p.Functions)+len(p.Steps) == 0 {
		return nil
	}
	return p
}

// check records the program if a check is due, and finds that necessary.
func (r *programRecorder) check(now time.Time) {
	if r.program == nil || now.Before(r.next) {
		return
	}
	status := r.node.ProgramStatus(r.namespace, r.program)
	if r.replaced++; !status.Replaced {
		r.replaced = 0
	}
	r.checks++
	// At the second check, a replaced program is the old side of a deployment that began just after its start.
	if status.Due || status.Contested && (r.checks == 1 || r.checks == 2 && !status.Replaced) || r.replaced > maxRolloutChecks {
		r.node.RecordProgram(r.namespace, r.program, r.checks == 1)
	}
	if r.next = now.Add(node.ProgramCheckInterval); r.checks == 1 {
		r.next = now.Add(secondRecordDelay)
	}
}
