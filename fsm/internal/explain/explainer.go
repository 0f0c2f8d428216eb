package explain

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// MaxNamed bounds the tasks, executions and steps that a reason names.
	MaxNamed = 10
	// MaxText limits the text of a reason that advises a repair. Other texts have at most command.MaxReason bytes.
	MaxText = 4 * command.MaxReason
	// MaxReasons bounds the reasons of one explanation.
	MaxReasons = 1000
	// MaxSteps bounds the records and rows that one explanation looks at.
	MaxSteps = 1 << 16
	// MaxDepth bounds how many executions below the one asked about are explained,
	// and maxBelow the tasks of each.
	MaxDepth = 8
	maxBelow = 3
)

// Explainer collects the reasons for one explanation. The caller sets S and Budget, calls its methods, and then reads
// Reasons.
type Explainer struct {
	S       *state.State
	Reasons []Reason
	at      types.TaskID // what the next reason is said of
	ref     string
	depth   int
	Budget  int // records and rows that may be looked at
}

func (x *Explainer) add(r Reason) {
	if len(x.Reasons) >= MaxReasons {
		return
	}
	r.Task, r.Ref, r.Depth = x.at, x.ref, x.depth
	limit := command.MaxReason
	if r.Kind == WhyStalled || r.Remedy != nil || r.Kind == WhyRemainingEffects || r.Kind == WhyEarlierError || r.Kind == WhyPreventedCalls || r.Kind == WhyNoWorker || r.Kind == WhyBehind {
		limit = MaxText
	}
	for _, c := range r.Advice { // A command with long names must not be cut off.
		limit += len(c.Excerpt())
	}
	r.Text = command.TruncateTo(r.Text, limit)
	x.Reasons = append(x.Reasons, r)
}

// say adds a reason that is no more than its text.
func (x *Explainer) say(kind string, parts ...string) {
	x.add(Reason{Kind: kind, Text: command.Join(parts...)})
}

// spend takes a step and says whether there was one left.
func (x *Explainer) spend() bool {
	x.Budget--
	return x.Budget >= 0
}

// in says when a time comes.
func (x *Explainer) in(at types.Millis) string {
	if at <= x.S.Now {
		return " now"
	}
	return command.Join(" in ", dispatch.DurationText(at-x.S.Now))
}

// names makes a list for a text, which ends when there are more than MaxNamed.
type names struct {
	text string
	n    int
}

func (l *names) full() bool { return l.n > MaxNamed }

// add adds a name and says whether it is among those that are listed.
func (l *names) add(name string) bool {
	l.n++
	switch {
	case l.n == 1:
		l.text = name
	case l.n <= MaxNamed:
		l.text = command.Join(l.text, ", ", name)
	case l.n == MaxNamed+1:
		l.text = command.Join(l.text, " and more")
	}
	return l.n <= MaxNamed
}
