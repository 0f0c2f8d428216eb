package def

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Listener says where to tell of executions and tasks as they change.
type Listener struct {
	Source []byte // as written, byte for byte
	Name   string
	Sink   string // provider:rest, as EVENT steps name it
	// Workflows and Tasks say of what to tell: of executions whose definition has
	// workflowStatusListenerEnabled, and of tasks whose type does not say otherwise.
	Workflows, Tasks bool
	Active           bool
}

var listenerFields = []field{
	{"name", text},
	{"description", text},
	{"sink", text},
	{"workflows", flag},
	{"tasks", flag},
	{"active", flag},
}

// sinkProviders are those that are outside of the machine.
var sinkProviders = []string{"kafka:", "nats:", "webhook:"}

// ParseListener reads one listener. It returns the listener, or everything that is
// wrong with it; then the listener is nil.
func ParseListener(src []byte) (*Listener, []Problem) {
	var r report
	raw := r.document(src)
	if raw == nil {
		return nil, r.problems
	}
	rec := r.record(nil, raw, listenerFields)
	if expr.KindOf(raw) != expr.Map {
		return nil, r.problems
	}
	l := &Listener{
		Source: raw, Name: rec.text("name"), Sink: rec.text("sink"),
		Workflows: rec.flag("workflows", true), Tasks: rec.flag("tasks", false), Active: rec.flag("active", true),
	}
	if l.Name == "" {
		r.add(rootField("name"), "is required: the name of the listener")
	}
	r.sink(rootField("sink"), l.Sink)
	if !l.Workflows && !l.Tasks {
		r.add(rootField("tasks"), "tasks and workflows are both false, so the listener would receive nothing")
	}
	if len(r.problems) > 0 {
		return nil, r.problems
	}
	return l, nil
}

// sink checks the form of a sink outside of the machine.
func (r *report) sink(at *place, name string) {
	for _, provider := range sinkProviders {
		if rest, ok := strings.CutPrefix(name, provider); ok && rest != "" {
			return
		}
	}
	r.add(at, "found "+quote(name)+", allowed are kafka:INTEGRATION:TOPIC, nats:INTEGRATION:SUBJECT and webhook:INTEGRATION")
}
