package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/fields"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The functions in this file find the history of a payload, and encode it for a worker. They return "" if the worker needs
// none. With always, they also return a history that is irrelevant to registered code, because check runs other code.

// ResultHistory returns the history for the result of a forward-only function's call.
func ResultHistory(s *state.State, e *state.Execution, f *state.Fragment, always bool) string {
	site, own := state.PayloadSite{Name: f.Call.Name}, f.Call.Options().Forward.Expected
	switch f.Call.Kind {
	case def.CallStep:
		site.Role = state.StepResult
	case def.CallChild:
		site.Role = state.FunctionResult
	case def.CallRequest:
		site = state.PayloadSite{Role: state.FunctionInput, Name: command.Join(s.PlanOf(e).Name, ".", f.Call.Name)}
	case def.CallSignal:
		site = state.PayloadSite{Role: state.SignalPayload, Name: s.PlanOf(e).Name, Signal: f.Call.Name}
		always = true // A replay with new code has not declared its type.
	}
	h := participantsOf(s, e, &f.Call, state.CodeName{Name: site.Name, Step: site.Role == state.StepResult}).historyAt(site)
	if own != "" { // Another wait for the same name may have an unrelated type.
		paths, _ := fields.Flatten(own)
		if _, found := changeTo(h.Changes, paths); !found {
			h, always = state.FieldHistory{Changes: []state.FieldChange{{Added: paths}}}, true
		}
	} else if site.Role == state.SignalPayload && !IsFirstWait(f.Call.Name, s.TaskAt(e, f.ID.Serial).Ref) {
		return ""
	}
	if len(h.Changes) == 0 || !always && !hasRemoval(h) {
		return ""
	}
	return encodeHistory(h, s.TaskAt(e, f.ID.Serial).Scheduled, "")
}

// IsFirstWait reports whether ref is the reference name of a round's first call with a name.
func IsFirstWait(name, ref string) bool { return ref == name || ref == command.Join(name, "__1") }

// ArgumentHistory returns the history for the input that the call f has stored for a step. stalls is from the attempt
// that receives the history.
func ArgumentHistory(s *state.State, e *state.Execution, f *state.Fragment, step string, stalls uint32, always bool) string {
	h := participantsOf(s, e, &f.Call, state.CodeName{Name: step, Step: true}).historyAt(state.PayloadSite{Role: state.StepInput, Name: step})
	if len(h.Changes) == 0 || len(h.Changes) == 1 && !always {
		return ""
	}
	stored := s.TaskAt(e, f.ID.Serial).Scheduled
	if source, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: f.Call.Undoes}); ok {
		stored = source.Scheduled
	} else if f.Call.Compensation {
		stored = e.Created
	}
	members := inputMembers(h, f.Call.Options().Forward.AcceptsLoss)
	if len(h.Unrelated) > 0 && !f.Call.Own && stalls >= maxUnrelatedRefusals {
		members += string(appendPaths([]byte(`,"unrelated":[`), unrelatedFields(s, step, s.PlanOf(e).Name)))
	}
	return encodeHistory(h, stored, members)
}

// inputMembers returns the members that only the history of an input has, each after a comma.
func inputMembers(h state.FieldHistory, acceptsLoss bool) string {
	members := []byte(`,"defaults":{`)
	for _, d := range h.Defaults {
		members = append(append(append(expr.AppendString(members, d.Path), ':'), d.Value...), ',')
	}
	if members = closeList(members, '}'); acceptsLoss {
		members = append(members, `,"acceptsLoss":true`...)
	}
	return string(members)
}

// WithoutRetiredFields returns the arguments of the call c without the fields that no deployed code declares any more, if
// they hold their defaults or an operator has accepted their loss. After a rollback, the older code then matches the record.
func WithoutRetiredFields(s *state.State, e *state.Execution, c *state.CallInfo, input []byte) []byte {
	h, _ := s.FieldHistories.Get(InputSiteOf(s, c))
	if len(h.Changes) < 2 {
		return input
	}
	var known, current []string
	for _, change := range h.Changes {
		known = append(known, change.Added...)
	}
	for _, x := range h.Current {
		if x.Declaration == "" { // That code may read any field.
			return input
		}
		paths, _ := fields.Flatten(x.Declaration)
		current = append(current, paths...)
	}
	slices.Sort(known)
	var retired []fields.Default
	for _, path := range slices.Compact(known) {
		i := slices.IndexFunc(h.Defaults, func(d fields.Default) bool { return d.Path == path })
		switch {
		case slices.Contains(current, path):
		case c.Options().Forward.AcceptsLoss, acceptsLossOfInput(e):
			retired = append(retired, fields.Default{Path: path})
		case i >= 0:
			retired = append(retired, h.Defaults[i])
		}
	}
	if len(retired) == 0 {
		return input
	}
	return fields.WithoutDefaults(input, known, retired)
}

// inputHistory returns the history for the input of a forward-only function.
func inputHistory(s *state.State, e *state.Execution, always bool) string {
	p := s.PlanOf(e)
	h := participants{s: s, e: e, name: state.CodeName{Name: p.Name}}.historyAt(state.PayloadSite{Role: state.FunctionInput, Name: p.Name, Version: p.Version})
	if len(h.Changes) == 0 || len(h.Changes) == 1 && !always {
		return ""
	}
	return encodeHistory(h, e.Created, inputMembers(h, acceptsLossOfInput(e) || wasWrittenForOlderFields(s, h, e)))
}

// wasWrittenForOlderFields reports whether the input of e was written for the code that now runs it, and not for the code
// with later fields. That code has always ignored them, like any unknown field.
func wasWrittenForOlderFields(s *state.State, h state.FieldHistory, e *state.Execution) bool {
	p := s.PlanOf(e)
	d, ok := LookupDefinition(s, p.Name, p.Version)
	called := !e.Parent.IsZero() || e.Function.Forward != nil && e.Function.Forward.Called
	// The first origin of a client's input is the code that was deployed at its start. If a caller's input has several
	// origins, its writer is unknown.
	var written []string
	if origins := e.Function.InputOrigins; ok && (len(origins) == 1 || len(origins) > 1 && !called) {
		origin := findFields(s, d, origins[0])
		if own := declaration(s, e.Build(), d); own != nil && origin != "" && own.InputFields == origin {
			return true
		}
		written, _ = fields.Flatten(origin)
	}
	// Without a build, the workers of a rolling deployment must leave the input to those with the newest fields.
	deployed := deployedFields(h)
	return !called && !slices.Equal(deployed, newestFields(h.Changes)) && (e.Created > h.CurrentSince || len(written) > 0 && slices.Equal(written, deployed))
}

func acceptsLossOfInput(e *state.Execution) bool {
	return e.Function.Forward != nil && e.Function.Forward.AcceptsLoss
}

func hasRemoval(h state.FieldHistory) bool {
	return slices.ContainsFunc(h.Changes, func(c state.FieldChange) bool { return len(c.Removed) > 0 })
}

// encodeHistory returns the JSON object for data that was stored at a time. members starts with a comma, or is empty.
func encodeHistory(h state.FieldHistory, stored types.Millis, members string) string {
	earlier := 0
	for earlier < len(h.Changes) && h.Changes[earlier].At < stored {
		earlier++
	}
	out := command.AppendInt([]byte(`{"earlier":`), int64(earlier))
	out = appendChanges(append(out, `,"changes":`...), h.Changes)
	return string(append(append(out, members...), '}'))
}

func appendChanges(out []byte, changes []state.FieldChange) []byte {
	out = append(out, '[')
	for _, c := range changes {
		out = appendPaths(append(out, `{"add":[`...), c.Added)
		out = appendPaths(append(out, `,"remove":[`...), c.Removed)
		out = append(out, "},"...)
	}
	return closeList(out, ']')
}

// appendPaths completes the JSON array that out has begun.
func appendPaths(out []byte, paths []string) []byte {
	for _, path := range paths {
		out = append(expr.AppendString(out, path), ',')
	}
	return closeList(out, ']')
}

// closeList replaces the last comma of a JSON array or object with its closing bracket.
func closeList(out []byte, bracket byte) []byte {
	if out[len(out)-1] == ',' {
		out = out[:len(out)-1]
	}
	return append(out, bracket)
}

// ResultDeclarations returns the declarations that the code of e may have for the result of a call, the likeliest first.
func ResultDeclarations(s *state.State, e *state.Execution, c *state.CallInfo) (list []string) {
	site := state.PayloadSite{Role: state.StepResult, Name: c.Name}
	switch {
	case c.Compensation || c.Kind != def.CallStep && c.Kind != def.CallChild: // No code reads the result.
		return nil
	case c.Kind == def.CallChild:
		site.Role = state.FunctionResult
	}
	for _, p := range slices.Backward(CodeOf(s, e.Build()).Payloads) {
		if _, result := sitesOf(&p); result == site {
			return []string{p.Result}
		}
	}
	h, _ := s.FieldHistories.Get(site)
	for _, x := range h.Current {
		list = append(list, x.Declaration)
	}
	return list
}

// InputSiteOf returns the site for the input of a call that is a step or starts an execution.
func InputSiteOf(s *state.State, c *state.CallInfo) state.PayloadSite {
	if d, ok := LookupDefinition(s, c.Name, c.Version); ok && !command.IsStepKind(c.Kind) {
		p, _ := s.Plans.Get(d.Plan)
		return InputSiteOfPlan(p.Compiled)
	}
	return state.PayloadSite{Role: state.StepInput, Name: c.Name}
}

// InputSiteOfPlan returns the site for the input of a function or a request.
func InputSiteOfPlan(p *def.Plan) state.PayloadSite {
	if p.RequestTo != "" {
		return state.PayloadSite{Role: state.FunctionInput, Name: p.Name}
	}
	return state.PayloadSite{Role: state.FunctionInput, Name: p.Name, Version: p.Version}
}

// EssentialInput returns a state.ComparableInput that is equal for inputs which differ only in fields that hold their
// defaults. It ignores the fields of the first keep sets of the history.
func EssentialInput(s *state.State, site state.PayloadSite, input state.Data, keep int) uint64 {
	h, _ := s.FieldHistories.Get(site)
	var known []string
	defaults := h.Defaults
	for i, c := range h.Changes {
		if known = append(known, c.Added...); i < keep {
			defaults = slices.DeleteFunc(slices.Clone(defaults), func(d fields.Default) bool { return slices.Contains(c.Added, d.Path) })
		}
	}
	slices.Sort(known)
	return state.ComparableInput(state.RawData(fields.WithoutDefaults(expr.HideEncrypted(input.Bytes()), known, defaults)))
}

// maxComparedSets limits the earlier sets of fields with which HasFirstInputButDefaults compares a hash.
const maxComparedSets = 8

// HasFirstInputButDefaults reports whether the first input of e and input differ only in fields that hold their defaults.
func HasFirstInputButDefaults(s *state.State, e *state.Execution, input []byte) bool {
	site, given := InputSiteOfPlan(s.PlanOf(e)), state.RawData(input)
	h, _ := s.FieldHistories.Get(site)
	first := e.Linked().FirstInput
	if len(h.Defaults) == 0 {
		return false
	}
	if first == 0 {
		return EssentialInput(s, site, e.Input, 0) == EssentialInput(s, site, given, 0)
	}
	for keep := max(1, len(h.Changes)-maxComparedSets); keep < len(h.Changes); keep++ { // A later round has only the hash.
		if EssentialInput(s, site, given, keep) == first {
			return true
		}
	}
	return false
}
