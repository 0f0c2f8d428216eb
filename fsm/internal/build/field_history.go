package build

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/fields"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// The server keeps one history for each declared type. It stores only the added and removed fields, so it outlasts hundreds
// of deployments. The workers compare data with it; see docs/internals/renamed-fields.md.

const (
	// maxHistoryBytes limits the changes of one history, because leases contain them. The oldest are merged.
	maxHistoryBytes = 16 << 10
	// maxCurrentPrograms limits the programs whose declaration one history keeps.
	maxCurrentPrograms = 4
	// maxHistories limits the histories of a namespace, and maxSignalHistories those of one function's signals, whose names may be computed.
	maxHistories       = 20_000
	maxSignalHistories = 64
)

// Declarer identifies the code that declares a type.
type Declarer struct {
	Program string
	Source  state.FieldSource
	// Secondary means that other code receives most work, as it does beside a canary or a worker with a domain.
	Secondary bool
}

// RecordPayloadFields adds the declarations of deployed code to their histories, and reports whether one has changed.
func RecordPayloadFields(s *state.State, p *command.PayloadFields, by Declarer) (changed bool) {
	for site, h := range changedHistories(s, p, by) {
		s.FieldHistories.Put(site, h)
		changed = true
	}
	return changed
}

// ChangesHistory reports whether RecordPayloadFields would change State.
func ChangesHistory(s *state.State, p *command.PayloadFields, by Declarer) bool {
	for range changedHistories(s, p, by) {
		return true
	}
	return false
}

// changedHistories yields the new histories of a declared input and result, unless they equal the stored ones.
func changedHistories(s *state.State, p *command.PayloadFields, by Declarer) iter.Seq2[state.PayloadSite, state.FieldHistory] {
	return func(yield func(state.PayloadSite, state.FieldHistory) bool) {
		input, result := sitesOf(p)
		by.Source.ServesOthers = by.Source.Domain == "" && servesOthers(s, by.Source.Application, state.CodeName{Name: p.Name, Step: p.Version == 0})
		var earlier []string // SDKs up to 0.6.0 declare only the input of a function.
		if d, ok := s.Definitions.Get(state.DefinitionKey{Name: p.Name, Version: p.Version}); ok && p.Request == "" {
			earlier = d.InputFields
		}
		if h, changed := historyWith(s, input, p.Input, earlier, by); changed && !yield(input, h) {
			return
		}
		if h, changed := historyWith(s, result, p.Result, nil, by); changed {
			yield(result, h)
		}
	}
}

// RecordSignalFields adds the declaration of a function's wait to the history of its signal.
func RecordSignalFields(s *state.State, function, signal, declaration string) {
	site := state.PayloadSite{Role: state.SignalPayload, Name: function, Signal: signal}
	first, end := state.PayloadSite{Role: site.Role, Name: function}, state.PayloadSite{Role: site.Role + 1, Name: function}
	if s.FieldHistories.Has(site) || s.FieldHistories.Rank(end)-s.FieldHistories.Rank(first) < maxSignalHistories {
		if h, changed := historyWith(s, site, declaration, nil, Declarer{}); changed {
			s.FieldHistories.Put(site, h)
		}
	}
}

func sitesOf(p *command.PayloadFields) (input, result state.PayloadSite) {
	switch {
	case p.Version == 0:
		return state.PayloadSite{Role: state.StepInput, Name: p.Name}, state.PayloadSite{Role: state.StepResult, Name: p.Name}
	case p.Request != "":
		name := command.Join(p.Name, ".", p.Request)
		return state.PayloadSite{Role: state.FunctionInput, Name: name}, state.PayloadSite{Role: state.FunctionResult, Name: name}
	}
	return state.PayloadSite{Role: state.FunctionInput, Name: p.Name, Version: p.Version}, state.PayloadSite{Role: state.FunctionResult, Name: p.Name}
}

// historyWith returns the history of a site after a declaration. earlier has declarations that it may lack, newest first.
func historyWith(s *state.State, site state.PayloadSite, declaration string, earlier []string, by Declarer) (_ state.FieldHistory, changed bool) {
	old, known := s.FieldHistories.Get(site)
	if !known && (declaration == "" || s.FieldHistories.Len() >= maxHistories) {
		return old, false
	}
	current := withCurrent(old.Current, state.ProgramFields{Program: by.Program, Declaration: declaration}, by.Secondary)
	isListed := slices.Contains(current, state.ProgramFields{Program: by.Program, Declaration: declaration})
	h := old
	paths, _ := fields.Flatten(declaration)
	if isListed && slices.Equal(current, old.Current) { // Another source may use the same program name.
		if declaration != "" {
			h.Changes = withFields(s, h.Changes, declaration, "", by.Source)
		}
		return shortened(h), !slices.EqualFunc(h.Changes, old.Changes, hasSameSources)
	}
	for _, other := range slices.Backward(earlier) {
		otherPaths, _ := fields.Flatten(other)
		if _, found := changeTo(h.Changes, otherPaths); !found && !slices.Equal(otherPaths, paths) {
			h.Changes = withFields(s, h.Changes, other, "", state.FieldSource{})
		}
	}
	if declaration != "" {
		h.Changes = withFields(s, h.Changes, declaration, predecessorOf(old.Current, by.Program), by.Source)
	}
	h.Current, h.Defaults = current, withDefaults(h.Defaults, declaration, site.Role)
	if site.Role == state.StepInput {
		h.Unrelated = unrelatedAfter(old, paths, by)
	}
	if !slices.Equal(deployedFields(h), deployedFields(old)) {
		h.CurrentSince = s.Now
	}
	changed = !slices.Equal(h.Current, old.Current) || !slices.EqualFunc(h.Changes, old.Changes, hasSameSources) || len(h.Defaults) != len(old.Defaults)
	return shortened(h), changed
}

// deployedFields returns the paths of the code that receives most work.
func deployedFields(h state.FieldHistory) (paths []string) {
	if len(h.Current) > 0 {
		paths, _ = fields.Flatten(h.Current[0].Declaration)
	}
	return paths
}

// newestFields returns the last set of a history.
func newestFields(changes []state.FieldChange) (paths []string) {
	for _, c := range changes {
		paths = applyChange(paths, c)
	}
	return paths
}

func withCurrent(list []state.ProgramFields, x state.ProgramFields, secondary bool) []state.ProgramFields {
	if slices.Contains(list, x) { // Otherwise every start of two programs would change their order.
		return list
	}
	list = slices.DeleteFunc(slices.Clone(list), func(other state.ProgramFields) bool { return other.Program == x.Program })
	position := 0
	if secondary {
		position = len(list)
	}
	list = slices.Insert(list, position, x)
	return list[:min(len(list), maxCurrentPrograms)]
}

// predecessorOf returns the declaration that a program's new one replaces, or "".
func predecessorOf(current []state.ProgramFields, program string) string {
	if len(current) == 0 {
		return ""
	}
	return current[max(0, slices.IndexFunc(current, func(x state.ProgramFields) bool { return x.Program == program }))].Declaration
}

// withFields appends the fields of a declaration unless the history has that set. After a rollback, the newest set is not
// the predecessor. It then appends the predecessor again, so that every change belongs to one deployment.
func withFields(s *state.State, changes []state.FieldChange, declaration, predecessor string, source state.FieldSource) []state.FieldChange {
	paths, _ := fields.Flatten(declaration)
	changes, found := withSource(changes, paths, source)
	if found {
		return changes
	}
	if before, _ := fields.Flatten(predecessor); predecessor != "" {
		last, _ := changeTo(changes, before)
		changes = withChange(s, changes, before, last.Sources)
	}
	return withChange(s, changes, paths, addSource(nil, source))
}

func withChange(s *state.State, changes []state.FieldChange, paths []string, sources []state.FieldSource) []state.FieldChange {
	newest := newestFields(changes)
	if len(changes) > 0 && slices.Equal(newest, paths) {
		return changes
	}
	return append(slices.Clip(changes), state.FieldChange{At: s.Now, Added: without(paths, newest), Removed: without(newest, paths), Sources: sources})
}

// changeTo returns the last change of a history whose set equals paths.
func changeTo(changes []state.FieldChange, paths []string) (last state.FieldChange, found bool) {
	var set []string
	for _, c := range changes {
		if set = applyChange(set, c); slices.Equal(set, paths) {
			last, found = c, true
		}
	}
	return last, found
}

func applyChange(set []string, c state.FieldChange) []string {
	set = append(without(set, c.Removed), c.Added...)
	slices.Sort(set)
	return set
}

// without returns the paths that the sorted list others lacks.
func without(paths, others []string) (rest []string) {
	for _, path := range paths {
		if _, found := slices.BinarySearch(others, path); !found {
			rest = append(rest, path)
		}
	}
	return rest
}

func withDefaults(known []fields.Default, declaration string, role state.PayloadRole) []fields.Default {
	if role != state.StepInput && role != state.FunctionInput {
		return nil
	}
	_, declared := fields.Flatten(declaration)
	size := 0
	for _, d := range known {
		size += len(d.Path) + len(d.Value)
	}
	for _, d := range declared {
		if size+len(d.Path)+len(d.Value) <= maxHistoryBytes && !slices.ContainsFunc(known, func(other fields.Default) bool { return other.Path == d.Path }) {
			known, size = append(slices.Clip(known), d), size+len(d.Path)+len(d.Value)
		}
	}
	return known
}

// shortened merges the oldest changes until the history fits maxHistoryBytes. The last two sets always remain.
func shortened(h state.FieldHistory) state.FieldHistory {
	for len(h.Changes) > 2 && len(appendChanges(nil, h.Changes)) > maxHistoryBytes {
		first := state.FieldChange{At: h.Changes[1].At, Added: applyChange(h.Changes[0].Added, h.Changes[1]), Sources: h.Changes[1].Sources}
		h.Changes = append([]state.FieldChange{first}, h.Changes[2:]...)
	}
	return h
}

// DropFieldHistories deletes the histories of a function or a request that has no definition left.
func DropFieldHistories(s *state.State, name string) {
	var sites []state.PayloadSite
	for site := range s.FieldHistories.From(state.PayloadSite{Role: state.FunctionInput, Name: name}) {
		if site.Name != name {
			break
		}
		sites = append(sites, site)
	}
	for _, site := range sites {
		s.FieldHistories.Drop(site)
	}
}
