package effects

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/types"
)

// These limits keep a plan readable, and its summary within an HTTP header.
const (
	maxGroups      = 100
	maxGroupCalls  = 20
	maxClauseBytes = 120
	maxNotes       = 4
	digestBytes    = 8
)

// Stands reports whether a step may have had an effect that a new idempotency key would repeat. compensated means that its
// own declared compensation has completed. Any other compensation may have undone a different step.
func Stands(t Attempt, d Dispatch, compensated bool) bool {
	declined := t.Status == types.TaskStatusFailedTerminal && !t.Retry && !d.HasChild
	return d.Started && !declined && !compensated
}

// Subject is a call, a JSON step or a message in a plan.
type Subject struct {
	types.PlannedCall
	Name, Definition string
	Strict           bool
}

// Plan collects the decisions of a repair. The zero value is an empty plan.
type Plan struct {
	// Incomplete means that some calls were not read. Such a plan needs confirmation.
	Incomplete bool
	// Strict means that scripts must confirm too, if the plan needs confirmation.
	Strict bool
	// Unsafe means that every caller must confirm the plan.
	Unsafe bool

	groups   []types.RepairGroup
	index    map[groupKey]int
	notes    []string
	warnings []string
	sum      [sha256.Size]byte
}

type groupKey struct {
	action           types.RepairAction
	name, definition string
	confirm, strict  bool
}

// Hash makes the digest depend on a fact.
func (p *Plan) Hash(text string, numbers ...uint64) {
	b := append(append(make([]byte, 0, 128), p.sum[:]...), byte(len(numbers)))
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	p.sum = sha256.Sum256(append(b, text...))
}

// Add records an action, and whether it needs confirmation. The digest omits other kept calls, because a running execution
// keeps adding them.
func (p *Plan) Add(action types.RepairAction, x Subject, confirm bool) {
	k := groupKey{action, x.Name, x.Definition, confirm, x.Strict}
	i, ok := p.index[k]
	if !ok {
		if p.index == nil {
			p.index = map[groupKey]int{}
		}
		i, p.index[k] = len(p.groups), len(p.groups)
		p.groups = append(p.groups, types.RepairGroup{Action: action, Name: x.Name, Definition: x.Definition, NeedsConfirmation: confirm, Strict: x.Strict})
	}
	g := &p.groups[i]
	if g.Count++; len(g.Calls) < maxGroupCalls {
		g.Calls = append(g.Calls, x.PlannedCall)
	}
	if action != types.RepairKeep || confirm {
		p.Hash(x.Ref, uint64(action), bit(confirm), x.Task.Exec.Hi, x.Task.Exec.Lo, uint64(x.Task.Serial))
	}
}

// Note adds an explanation to the summary, unless it already has maxNotes.
func (p *Plan) Note(text string) {
	if len(p.notes) < maxNotes && !slices.Contains(p.notes, text) {
		p.notes = append(p.notes, text)
	}
}

// Warn adds a risk to the summary, before the notes. The caller must limit their number.
func (p *Plan) Warn(text string) { p.warnings = append(p.warnings, text) }

// NoteFirst adds explanations before the others. They do not count against maxNotes, so the caller must limit them.
func (p *Plan) NoteFirst(texts ...string) { p.notes = slices.Insert(p.notes, 0, texts...) }

// NeedsConfirmation reports whether the decisions so far need confirmation.
func (p *Plan) NeedsConfirmation() bool {
	return p.Unsafe || p.Incomplete || slices.ContainsFunc(p.groups, func(g types.RepairGroup) bool { return g.NeedsConfirmation })
}

// Finish returns the plan of an operation, such as "retry". p must not be used afterwards.
func (p *Plan) Finish(operation string, id types.ExecID) *types.RepairPlan {
	slices.SortStableFunc(p.groups, func(a, b types.RepairGroup) int {
		return cmp.Or(cmp.Compare(bit(b.NeedsConfirmation), bit(a.NeedsConfirmation)),
			cmp.Compare(bit(a.Action == types.RepairKeep), bit(b.Action == types.RepairKeep)), cmp.Compare(bit(b.Strict), bit(a.Strict)))
	})
	confirm := p.NeedsConfirmation()
	p.notes = slices.Concat(p.warnings, p.notes)
	p.Hash(operation, id.Hi, id.Lo, bit(p.Incomplete))
	return &types.RepairPlan{
		Exec: id, Digest: hex.EncodeToString(p.sum[:digestBytes]), Summary: p.summary(operation), Notes: p.notes, Warnings: p.warnings,
		Groups: slices.Clone(p.groups[:min(len(p.groups), maxGroups)]), Incomplete: p.Incomplete || len(p.groups) > maxGroups,
		NeedsConfirmation: confirm, Enforced: p.Unsafe || confirm && p.Strict,
	}
}

func (p *Plan) summary(operation string) string {
	var clauses []string
	add := func(action types.RepairAction, before, after string) {
		if names := p.names(action); names != "" {
			clauses = append(clauses, before+names+after)
		}
	}
	add(types.RepairNewKey, "runs ", " again with new idempotency keys")
	add(types.RepairAfterFailure, "does not undo ", ", which may have handled the failure")
	add(types.RepairRedeliver, "delivers the messages ", " again")
	add(types.RepairDiscard, "discards the messages ", "")
	add(types.RepairSameKey, "runs ", " again with the same idempotency keys")
	if p.Incomplete {
		clauses = append(clauses, "may repeat calls that could not be analyzed")
	}
	if clauses == nil {
		clauses = []string{"runs no recorded call again"}
	}
	return strings.Join(append([]string{"the " + operation + " " + strings.Join(clauses, "; it ")}, p.notes...), "; ")
}

// names lists the names that have an action, with their counts.
func (p *Plan) names(action types.RepairAction) string {
	var names Names
	for _, g := range p.groups {
		if g.Action == action {
			names.Add(g.Name, int(g.Count))
		}
	}
	return names.String()
}

// Names counts calls by their name, for a list of limited length. The zero value is empty.
type Names struct {
	names        []string
	counts       map[string]int
	size, others int
}

// Add counts n calls, where n is positive.
func (x *Names) Add(name string, n int) {
	switch {
	case x.counts[name] > 0:
		x.counts[name] += n
	case x.size > 0 && x.size+len(name) > maxClauseBytes:
		x.others += n
	default:
		if x.counts == nil {
			x.counts = map[string]int{}
		}
		x.names, x.counts[name], x.size = append(x.names, name), n, x.size+len(name)+len(`"" (10), `)
	}
}

// String returns the quoted names with their counts, or "".
func (x *Names) String() string {
	list := make([]string, len(x.names))
	for i, name := range x.names {
		if list[i] = `"` + strings.ToValidUTF8(name[:min(len(name), maxClauseBytes)], "") + `"`; x.counts[name] > 1 {
			list[i] += " (" + strconv.Itoa(x.counts[name]) + ")"
		}
	}
	if x.others > 0 {
		return strings.Join(list, ", ") + " and " + strconv.Itoa(x.others) + " more"
	}
	return strings.Join(list, ", ")
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
