package owners

import (
	"fmt"
	"slices"
	"sync"
)

// model applies the documented rules of ownership to the operator's actions. It reads nothing from the server.
type model struct {
	current map[string]*release
	// claims maps a step to the application with builds that owns it.
	claims map[string]string
	// takeovers lists the applications from which each claimed step was taken, the most recent last.
	takeovers map[string][]takeover
	// deployments counts the calls of deploy. deployedAt has that count for the last deployment of each release.
	deployments int
	deployedAt  map[*release]int
}

type takeover struct {
	from       string
	deployment int
}

func newModel() model {
	return model{current: map[string]*release{}, claims: map[string]string{}, takeovers: map[string][]takeover{}, deployedAt: map[*release]int{}}
}

// owner returns the release that receives the new outside calls of a step, or nil.
func (m *model) owner(step string) *release {
	if app := m.claims[step]; app != "" {
		return m.current[app]
	}
	if r := m.current[program]; r != nil && r.declares(step) {
		return r
	}
	return nil
}

// deploy makes r current, and returns the steps of r that another owner keeps. A step that the previous build had
// without owning it stays private.
func (m *model) deploy(r *release, take bool) (private []string) {
	previous := m.current[r.app]
	m.deployments++
	for _, step := range stepNames {
		switch owner := m.owner(step); {
		case r.app == program:
		case !r.declares(step):
			if m.claims[step] == r.app {
				m.giveUp(r, step)
			}
		case take, owner == nil && (previous == nil || !previous.declares(step)):
			if from := m.claims[step]; from != "" && from != r.app {
				m.takeovers[step] = append(m.takeovers[step], takeover{from, m.deployments})
			}
			m.claims[step] = r.app
		case owner != nil && owner.app != r.app:
			private = append(private, step)
		}
	}
	m.current[r.app], m.deployedAt[r] = r, m.deployments
	return private
}

// giveUp ends the claim on a step that r lacks. A rollback to a release from before the step was taken returns it to the
// most recent former owner that still declares it.
func (m *model) giveUp(r *release, step string) {
	takeovers := m.takeovers[step]
	delete(m.claims, step)
	delete(m.takeovers, step)
	if at, isRollback := m.deployedAt[r]; !isRollback || len(takeovers) == 0 || at > takeovers[len(takeovers)-1].deployment {
		return
	}
	for i, t := range slices.Backward(takeovers) {
		if t.from != r.app && m.current[t.from].declares(step) {
			m.claims[step], m.takeovers[step] = t.from, takeovers[:i]
			return
		}
	}
}

// successor returns the release that continues the work of r. Only the program replaces its older code.
func (m *model) successor(r *release) *release {
	if r.app == program {
		return m.current[program]
	}
	return r
}

// route returns the release that runs a new call of x, or nil, and reports whether the step is the function's own.
func (m *model) route(x *execution, step string) (_ *release, own bool) {
	r := m.successor(x.release)
	own = r.declares(step)
	if r.app == program {
		own = slices.ContainsFunc(r.parts(), func(p release) bool { return p.declares(step) && slices.Contains(p.functions, x.function) })
	}
	if own {
		return r, true
	}
	return m.owner(step), false
}

// execution is an open execution of a function.
type execution struct {
	id, function string
	release      *release
	// calls have pending compensations. If retrying is set, the last one waits for its retry.
	calls    []call
	retrying bool
}

// moveTo applies a drain. The target continues all work of its application, and other owners keep theirs.
func (x *execution) moveTo(target *release) {
	if x.release.app == target.app {
		x.release = target
	}
	for i, c := range x.calls {
		if c.release.app == target.app {
			x.calls[i].release = target
		}
	}
}

type call struct {
	command
	release *release
}

// effect identifies a run of a step. kind is call, retry or compensation.
type effect struct {
	item int
	kind string
}

// ledger compares the effects that the workers record with those that the operator expects. It is safe for concurrent use.
type ledger struct {
	mu sync.Mutex
	// expected has the effects that have not occurred yet.
	expected  map[effect]*release
	violation string // the first one
}

func (l *ledger) expect(e effect, r *release) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expected[e] = r
}

func (l *ledger) record(e effect, ran *release) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch want := l.expected[e]; {
	case l.violation != "":
	case want == nil:
		l.violation = fmt.Sprintf("unexpected effect: the %s of item %d ran on %s", e.kind, e.item, ran.name)
	case want.app != ran.app:
		l.violation = fmt.Sprintf("wrong owner: the %s of item %d ran on %s, want %s", e.kind, e.item, ran.name, want.name)
	case want != ran:
		l.violation = fmt.Sprintf("wrong build: the %s of item %d ran on %s, want %s", e.kind, e.item, ran.name, want.name)
	}
	delete(l.expected, e)
}

// status returns the first violation, and describes the expected effects that are still missing.
func (l *ledger) status() (violation string, missing []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for e, r := range l.expected {
		missing = append(missing, fmt.Sprintf("the %s of item %d on %s", e.kind, e.item, r.name))
	}
	return l.violation, missing
}
