package workload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	pawl "github.com/pawlhq/pawl/sdk"
)

// replay checks all lists together. Positions define a total order of the responses, so no search is needed. That
// order must agree with the clients' real time, and each read must agree with the writes before it.
func replay(h *History) Finding {
	var f Finding
	var answered []Op
	all, refused := map[string]*list{}, 0
	for _, o := range h.Ops {
		if all[o.Of] == nil {
			all[o.Of] = &list{asked: map[string]Op{}}
		}
		all[o.Of].note(o)
		switch {
		case o.Outcome == Done && (o.At != "" || o.reads()):
			answered = append(answered, o)
		case o.Outcome == Refused && !o.reads():
			refused++
		}
	}
	slices.SortStableFunc(answered, func(a, b Op) int { return cmp.Compare(a.At, b.At) })
	checkRealTimeOrder(&f, answered)
	for _, o := range answered {
		if wrong, cause := all[o.Of].judge(o); wrong != "" {
			f.broken("%s of %s at position %s %s", o.Do, o.Of, o.At, wrong)
			f.trace(append(cause, o)...)
		}
	}
	f.Checked, f.Note = len(answered), fmt.Sprintf("%d writes were rejected", refused)
	return f
}

func (o *Op) reads() bool { return o.Do == doGet || o.Do == doFind }

// checkRealTimeOrder finds responses whose position precedes that of a response received before the request was sent.
// Only stale reads may have such a position. The responses must be sorted by position.
func checkRealTimeOrder(f *Finding, answered []Op) {
	var first, later *Op // the earliest response: of all so far, and of those with a later position
	for i := len(answered) - 1; i >= 0; i-- {
		o := &answered[i]
		if i+1 < len(answered) && o.At < answered[i+1].At {
			later = first
		}
		if !o.Stale && later != nil && later.To < o.From {
			f.broken("%s of %s has position %s, but began after %s of %s returned %s", o.Do, o.Of, o.At, later.Do, later.Of, later.At)
			f.trace(*later, *o)
		}
		if first == nil || o.To < first.To {
			first = o
		}
	}
}

// list models one execution by the operations that were requested on it.
type list struct {
	start, closing Op
	asked          map[string]Op // appends, by their number
	shown          []string      // the numbers from the last checked read
}

func (l *list) note(o Op) {
	switch o.Do {
	case doStart:
		l.start = o
	case doClose:
		l.closing = o
	case doAppend:
		l.asked[o.Value] = o
	}
}

// by reports whether a write must have, and may have, taken effect at a position.
func (o *Op) by(position string) (must, may bool) {
	must = o.Outcome == Done && o.At <= position
	return must, must || o.Outcome == Unknown
}

// judge describes the violation in a response, if any, and returns the writes that show it. Responses must be passed
// in the order of their positions.
func (l *list) judge(o Op) (wrong string, cause []Op) {
	closed, mayBeClosed := l.closing.by(o.At)
	status, numbers, _ := strings.Cut(o.Value, " ")
	switch {
	case o.Do == doAppend && closed && l.closing.At < o.At:
		return "was accepted after the execution finished", []Op{l.closing}
	case !o.reads():
	case o.At < o.AtLeast:
		return "was asked for at least " + o.AtLeast, nil
	case status == "":
		if started, _ := l.start.by(o.At); started {
			return "finds nothing", []Op{l.start}
		}
	case !(status == string(pawl.Running) && !closed || status == string(pawl.Terminated) && mayBeClosed):
		return "says " + status, []Op{cmp.Or(l.closing, l.start)}
	case o.Do == doGet:
		return l.holds(strings.Fields(numbers), o.At)
	}
	return "", nil
}

// holds returns the reason why the list cannot have had these numbers at a position, or an empty string.
func (l *list) holds(numbers []string, position string) (wrong string, cause []Op) {
	var last Op
	for i, n := range numbers {
		w, asked := l.asked[n]
		switch _, may := w.by(position); {
		case !asked:
			return "has " + n + ", which no client wrote", nil
		case w.Outcome == Refused:
			return "has " + n + ", which was rejected", []Op{w}
		case !may:
			return "has " + n + ", which came later", []Op{w}
		case slices.Contains(numbers[:i], n):
			return "has " + n + " twice", []Op{w}
		case w.Outcome == Done && w.At < last.At:
			return "has " + n + " behind " + last.Value, []Op{w, last}
		case w.Outcome == Done:
			last = w
		}
	}
	for _, n := range slices.Sorted(maps.Keys(l.asked)) {
		w := l.asked[n]
		if must, _ := w.by(position); must && !slices.Contains(numbers, n) {
			return "lacks " + n, []Op{w}
		}
	}
	if len(numbers) < len(l.shown) || !slices.Equal(numbers[:len(l.shown)], l.shown) {
		return "does not begin with " + strings.Join(l.shown, " ") + ", as read before", nil
	}
	l.shown = numbers
	return "", nil
}
