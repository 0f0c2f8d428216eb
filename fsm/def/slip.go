package def

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// maxQueue is how long the name of a queue may be for which workers ask.
const maxQueue = 511

// Slips finds steps of a workflow definition that can never run, though the machine takes
// them: of a type that is a built-in one but for its spelling, or with a name that no worker
// can ask for. It also finds misspelled expressions. registered tells whether there is a task type of a name, which makes a type of
// one's own of every other.
func Slips(source []byte, registered func(taskType string) bool) []Problem {
	return lint(source, func(p *parser, found *report) {
		p.slips(found, registered)
		p.unknownMembers(found, true)
	})
}

func (p *parser) slips(found *report, registered func(taskType string) bool) {
	for _, s := range slices.Concat(p.all, p.compensations) {
		if s.kind == Worker && dotSegment(s.queue()) {
			found.add(s.at.member("name"), dotSegmentText)
		}
		if n := len(s.queue()); s.kind == Worker && n > maxQueue {
			found.add(s.at.member("name"), "has "+strconv.Itoa(n)+" bytes; workers can only poll for names of at most "+strconv.Itoa(maxQueue))
		}
		if s.typ == "" || kindOf(s.typ) != Worker || Served(s.typ) || reserved(s.typ) || s.embedded != nil {
			continue
		}
		if meant := builtinLike(s.typ); meant != "" && !registered(s.name) {
			found.add(s.at.member("type"), "found "+quote(s.typ)+", which is not a built-in type, and no task type "+quote(s.name)+" is registered; did you mean "+meant+"?")
		}
	}
}

// builtinLike gives the built-in type that a text is most likely meant to be.
func builtinLike(typ string) string {
	plain := letters(typ)
	best, least := "", 3
	names := servedTypes
	for _, k := range kindNames {
		names = append(names[:len(names):len(names)], k.typ)
	}
	for _, name := range names {
		known := letters(name)
		most := min(max(1, len(known)/5), least-1)
		if len(plain) > len(known)+most || len(known) > len(plain)+most {
			continue
		}
		if d := edits(plain, known); d <= most {
			best, least = name, d
		}
	}
	return best
}

// letters is a text without what people write differently: case, blanks and signs.
func letters(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z':
			return r - 'a' + 'A'
		case 'A' <= r && r <= 'Z':
			return r
		}
		return -1
	}, s)
}

// Idle lists what a workflow definition says and what has no effect where it stands: limits
// and retries of a task type that were written into a step, and expressions that are always null.
func Idle(source []byte) []Problem {
	return lint(source, func(p *parser, found *report) {
		p.idleFields(found)
		p.unknownMembers(found, false)
	})
}

func (p *parser) idleFields(found *report) {
	for _, s := range p.all {
		for name, value := range expr.Members(s.written) {
			if _, ofType := known(taskTypeFields, name); !ofType || stepHeeds(name) || expr.KindOf(value) == expr.Null {
				continue
			}
			found.add(s.at.member(name), "has no effect in a step; set it on the task type or in the step's taskDefinition")
		}
	}
}

// stepHeeds reports whether a field of task types means something in a step too, or is a note.
func stepHeeds(name string) bool {
	switch name {
	case "name", "description", "retryCount", "inputKeys", "outputKeys", "tags", "overwriteTags", "accessPolicy":
		return true
	}
	return strings.HasPrefix(name, "create") || strings.HasPrefix(name, "update") || strings.HasPrefix(name, "owner")
}

// Similar reports whether two different names are so close that one is probably a misspelling of the other.
func Similar(a, b string) bool {
	const maxCompared = 64 // the comparison takes quadratic time
	most := min(max(len(b)/3, 1), 2)
	return a != b && len(a) <= maxCompared && len(a) <= len(b)+most && len(b) <= len(a)+most && len(b) > 2 && edits(a, b) <= most
}
