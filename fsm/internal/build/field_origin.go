package build

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Workers register the fields that their code declares for an input and for an entity's state. The server keeps a history
// of these declarations, and records which of them each input was written for. It does not interpret them: the worker
// compares them with its own, and stalls if a field was renamed. See docs/internals/renamed-fields.md.

const (
	// maxAttemptsRead limits the search for the first attempt of a call.
	maxAttemptsRead = 32
	// maxInputHistory limits the declarations of one version of a function.
	maxInputHistory = 32
	// maxStateHistory is lower, because every lease of a method has the whole history.
	maxStateHistory = 8
	// maxClientOrigins limits the declarations for the input of a client, because it is the most common kind of lease.
	maxClientOrigins = 8
	// maxOriginVersions limits the versions of a function in which an origin is looked up.
	maxOriginVersions = 16
	// unknownFields is the declaration of a build whose workers have not registered their fields.
	unknownFields = `"*"`
)

// RecordFields adds the declarations of deployed code to their histories. The first entry of a history belongs to the code
// that receives most new work, so a canary becomes the second. overlaps means that workers with other code may take the same tasks.
func RecordFields(s *state.State, c *command.RegisterFunction, canary, overlaps bool) {
	d, ok := LookupDefinition(s, c.Name, c.Version)
	if ok && c.InputFields != "" {
		history := d.InputFields
		if len(history) == 0 { // Callers that name no version move from the previous version to this one.
			history = previousInputFields(s, d)
		}
		if history = withDeclaration(history, c.InputFields, canary, maxInputHistory); !slices.Equal(history, d.InputFields) {
			d = s.Definitions.Mut(d)
			recordDeployment(s, d, overlaps && len(history) > 1, c.Alone)
			d.InputFields = history
		}
	}
	if x, ok := s.EntityTypes.Get(c.Entity); ok && c.StateFields != "" {
		x.History.Fields = withDeclaration(x.History.Fields, c.StateFields, canary, maxStateHistory)
		s.EntityTypes.Put(c.Entity, x)
	}
}

func previousInputFields(s *state.State, d *state.Definition) []string {
	for k, previous := range s.Definitions.Before(d.Key()) {
		if k.Name != d.Name {
			break
		}
		if k != d.Key() {
			return previous.InputFields
		}
	}
	return nil
}

// withDeclaration returns a history that has fields as its first or second entry. It does not change its argument.
func withDeclaration(history []string, fields string, second bool, limit int) []string {
	if len(history) > 0 && history[0] == fields {
		return history
	}
	history = slices.DeleteFunc(slices.Clone(history), func(x string) bool { return x == fields })
	position := 0
	if second {
		position = min(1, len(history))
	}
	history = slices.Insert(history, position, fields)
	return history[:min(len(history), limit)]
}

// RecordInputOrigins stores the declarations for which the input of a new execution or a new round was written. It must
// follow PinNewExecution, and precede PinRound.
func RecordInputOrigins(s *state.State, c *state.Change) {
	e := c.E
	if e.Function == nil || !s.Since(command.FieldsAreDeclared) {
		return
	}
	e.Function.CurrentOrigins = nil
	p := s.PlanOf(e)
	d, ok := LookupDefinition(s, p.Name, p.Version)
	if !ok || len(d.InputFields) == 0 {
		return
	}
	writer, byCode := inputWriter(s, c)
	var origins []string
	if x := declaration(s, writer, d); x != nil {
		origins = []string{cmp.Or(x.InputFields, unknownFields)}
	} else if byCode || len(d.InputFields) > 1 && isScheduled(e) {
		// A worker without a build, another application or a schedule may be older than any number of deployments.
		origins = d.InputFields
		if len(origins) > 1 && isNewInput(s, c, d) {
			e.Function.CurrentOrigins = hashAll(currentFields(s, e, d))
		}
	} else if len(d.InputFields) > 1 && DeclaresForwardOnly(s, e) { // The client may be outdated, or newer than a rollback.
		origins = d.InputFields[:min(len(d.InputFields), maxClientOrigins)]
	} else {
		origins = currentFields(s, e, d)
	}
	e.Function.InputOrigins = hashAll(origins)
}

func isScheduled(e *state.Execution) bool {
	return bytes.Contains(e.Input.Bytes(), []byte(`"_startedByScheduler"`))
}

// currentFields returns the declaration that receives most new work, followed by that of the canary if it differs.
func currentFields(s *state.State, e *state.Execution, d *state.Definition) []string {
	a, _ := s.Applications.Get(ApplicationOf(e.Build()))
	if x := declaration(s, a.Canary, d); x != nil && x.InputFields != "" && x.InputFields != d.InputFields[0] {
		return []string{d.InputFields[0], x.InputFields}
	}
	return d.InputFields[:1]
}

// isNewInput reports whether a calling execution first stored an input after the last deployment had ended.
// Rounds, schedules and compensations pass on data that was stored earlier, so their inputs are never new.
func isNewInput(s *state.State, c *state.Change, d *state.Definition) bool {
	if !s.Since(command.NewInputsAreMarked) || c.Op == state.OpContinue || isScheduled(c.E) {
		return false
	}
	call := c.E.Parent
	if c.Start.Caller != nil {
		call = types.TaskID{Exec: c.Start.Caller.ID, Serial: c.Start.CallerTask}
	}
	t, ok := s.Tasks.Get(call)
	return ok && !s.ExecOf(t).IsCompensation(t) && firstScheduled(s, t) >= fieldsSettled(s, d)
}

// firstScheduled returns the time of the first attempt of a task. An operator's retry resets Task.FirstScheduled, but
// keeps the input.
func firstScheduled(s *state.State, t *state.Task) types.Millis {
	for range maxAttemptsRead {
		previous, ok := s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.RetriedOf})
		if !ok {
			break
		}
		t = previous
	}
	return t.FirstScheduled
}

// inputWriter returns the build whose code has written the input of a change, if it is known. byCode is false for a client.
func inputWriter(s *state.State, c *state.Change) (build string, byCode bool) {
	parent, isChild := s.Executions.Get(c.E.Parent.Exec)
	switch {
	case c.Op == state.OpContinue:
		return c.E.Build(), true
	case c.Start.Caller != nil:
		return c.Start.Caller.Build(), true
	case isChild:
		return parent.Build(), true
	case c.E.Pin().Explicit:
		return c.E.Build(), false
	}
	return "", false
}

// declaration returns a build's declaration of the version d, or else of its highest version. It returns nil if there is none.
func declaration(s *state.State, build string, d *state.Definition) *command.BuildFunction {
	code := CodeOf(s, build)
	return cmp.Or(code.Function(d.Name, d.Version), code.Function(d.Name, 0))
}

// hashFields never returns 0, which a stored list cannot hold.
func hashFields(fields string) uint32 { return uint32(store.HashText(fields)) | 1 }

func hashAll(declarations []string) []uint32 {
	hashes := make([]uint32, len(declarations))
	for i, fields := range declarations {
		hashes[i] = hashFields(fields)
	}
	return hashes
}

// FieldOrigins encodes the origins of a function's input and state. newInput adds FunctionState.CurrentOrigins. With always,
// a forward-only function gets the history of its input even if its registered code does not need it.
func FieldOrigins(s *state.State, e *state.Execution, newInput, always bool) string {
	p := s.PlanOf(e)
	input := inputOrigins(s, e, e.Function.InputOrigins)
	x, _ := s.EntityTypes.Get(p.Entity)
	states := x.History.Fields
	if len(states) == 1 {
		states = nil
	}
	history := ""
	if e.ForwardOnly() && (len(input) != 1 || input[0] != unknownFields) { // No history has the fields of such a build.
		history = inputHistory(s, e, always || len(input) > 0)
	}
	if d, ok := LookupDefinition(s, p.Name, p.Version); ok && always && e.ForwardOnly() && len(input) == 0 {
		input = d.InputFields[:min(1, len(d.InputFields))]
	}
	if len(input)+len(states)+len(history) == 0 {
		return ""
	}
	current := ""
	if newInput {
		current = command.Join(`],"current":[`, strings.Join(inputOrigins(s, e, e.Function.CurrentOrigins), ","))
	}
	if history != "" {
		history = command.Join(`,"history":`, history)
	}
	return command.Join(`{"input":[`, strings.Join(input, ","), current, `],"state":[`, strings.Join(states, ","), "]", history, "}")
}

// inputOrigins resolves the hashes of origins. It returns nil if the function has only ever had that declaration.
func inputOrigins(s *state.State, e *state.Execution, hashes []uint32) (origins []string) {
	p := s.PlanOf(e)
	d, ok := LookupDefinition(s, p.Name, p.Version)
	switch {
	case !ok, len(d.InputFields) == 0:
		return nil
	case len(d.InputFields) == 1 && (len(hashes) == 0 || len(hashes) == 1 && hashes[0] == hashFields(d.InputFields[0])):
		return nil
	case len(hashes) == 0: // The input is older than the history.
		return d.InputFields[len(d.InputFields)-1:]
	}
	for _, hash := range hashes {
		if fields := findFields(s, d, hash); fields != "" {
			origins = append(origins, fields)
		}
	}
	if e.ForwardOnly() && (len(origins) < len(hashes) || len(hashes) == maxInputHistory) { // The history may have lost an origin.
		origins = append(origins, unknownFields)
	}
	return origins
}

// findFields returns the declaration with a hash, or "". It also searches the other versions, because an execution can change its version.
func findFields(s *state.State, d *state.Definition, hash uint32) string {
	matches := func(fields string) bool { return hashFields(fields) == hash }
	if matches(unknownFields) {
		return unknownFields
	}
	if i := slices.IndexFunc(d.InputFields, matches); i >= 0 {
		return d.InputFields[i]
	}
	left := maxOriginVersions
	for k, other := range s.Definitions.Before(state.DefinitionKey{Name: d.Name, Version: math.MaxInt32}) {
		if left--; k.Name != d.Name || left < 0 {
			break
		}
		if i := slices.IndexFunc(other.InputFields, matches); i >= 0 {
			return other.InputFields[i]
		}
	}
	return ""
}
