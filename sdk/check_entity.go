package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxCheckedStates limits the states of one entity type, so that a check ends in seconds.
	maxCheckedStates = 10_000
	// statePage is the server's limit for a page of states.
	statePage = 1000
	// maxStateProblems limits the reports for one type, because a message may contain an index that differs in every state.
	maxStateProblems = 20
)

// stateProblemKind is ordered by severity.
type stateProblemKind int

const (
	stateNewer stateProblemKind = iota
	stateInvalid
	stateRenamed
	stateRenamedOrOmitted
	stateUnknown
	stateMasked
)

// stateProblem is the reason why code cannot use a stored state unchanged. The zero value has no text, and is no problem.
type stateProblem struct {
	kind stateProblemKind
	text string
}

// checkEntities checks the stored states of the worker's entity types, and the open calls of the methods that it lacks.
func (w *Worker) checkEntities(ctx context.Context, query string) ([]Finding, error) {
	newest := make(map[string]*functionCode)
	for _, queue := range slices.Sorted(maps.Keys(w.handlers)) {
		if f := w.handlers[queue].function; f != nil && f.state != nil && (newest[f.entity] == nil || f.version > newest[f.entity].version) {
			newest[f.entity] = f
		}
	}
	if len(newest) == 0 {
		return nil, nil
	}
	resp, err := w.client.entities.Types(ctx, &apiv1.ListEntityTypesRequest{})
	if err != nil {
		return nil, w.skipUnreadable(err)
	}
	var findings []Finding
	for _, t := range resp.Types {
		if method := newest[t.Name]; method != nil {
			states, stateErr := w.checkStates(ctx, t, method)
			calls, callErr := w.checkUndeclaredMethods(ctx, t, method, query)
			findings = slices.Concat(findings, states, calls)
			if err := errors.Join(w.skipUnreadable(stateErr), w.skipUnreadable(callErr)); err != nil {
				return findings, fmt.Errorf("entity %s: %w", t.Name, err)
			}
		}
	}
	return findings, nil
}

// skipUnreadable logs an error that a restricted token or an older server causes, and returns any other error.
func (w *Worker) skipUnreadable(err error) error {
	if e, ok := errors.AsType[*Error](err); ok && slices.Contains([]string{codePermissionDenied, codeUnimplemented}, e.Code) || errors.Is(err, ErrNotFound) {
		w.client.log.Warn("check cannot read entities", "error", err)
		return nil
	}
	return err
}

// optsIn reports whether doubtful problems of a method's entity are findings. Otherwise the deployment may work despite them.
func (f *functionCode) optsIn() bool { return f.strict || f.state.version > 0 }

func (w *Worker) checkUndeclaredMethods(ctx context.Context, t *apiv1.EntityType, method *functionCode, query string) (findings []Finding, err error) {
	known := make(map[string]bool)
	for _, h := range w.handlers {
		if h.function != nil {
			known[h.function.name] = true
		}
	}
	for _, short := range t.Methods {
		name := t.Name + "." + short
		if _, named := method.state.methods.Load(short); named || known[name] {
			continue
		}
		for e, err := range w.client.Search(ctx, openExecutions(name, query)) {
			if err != nil {
				return findings, err
			}
			finding := Finding{e.Id, name, true, "the method is not declared, so this call would block its key; keep the method, or cancel the call"}
			if !method.optsIn() { // Another program may serve the method.
				w.client.log.Warn("check found a call of an undeclared method", "finding", finding.String())
				break
			}
			findings = append(findings, finding)
		}
	}
	return findings, nil
}

// checkStates returns the findings for the stored states of a type, and logs their other problems.
func (w *Worker) checkStates(ctx context.Context, t *apiv1.EntityType, method *functionCode) (findings []Finding, err error) {
	keys := make(map[stateProblem][]string)
	count, invalid := 0, 0
	for req := (&apiv1.ListEntitiesRequest{Type: t.Name}); ; {
		req.Limit = int32(min(statePage, maxCheckedStates-count))
		page, err := w.client.entities.List(ctx, req)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Entities {
			problem := method.state.problem(e.State)
			if problem.kind == stateInvalid {
				invalid++
			}
			// The replay of a running call has already reported an invalid state.
			if problem.text != "" && (problem.kind != stateInvalid || e.Running == nil) {
				keys[problem] = append(keys[problem], e.Key)
			}
		}
		if count, req.Cursor = count+len(page.Entities), page.Next; page.Next == "" {
			break
		}
		if count >= maxCheckedStates {
			w.client.log.Warn("check has read only the first states of an entity type", "entity", t.Name, "read", count, "stored", t.Count)
			break
		}
	}
	problems := slices.SortedFunc(maps.Keys(keys), func(a, b stateProblem) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(keys[a][0], keys[b][0]))
	})
	for _, p := range problems[:min(len(problems), maxStateProblems)] {
		reason := fmt.Sprintf("the state of key %q", keys[p][0])
		if others := len(keys[p]) - 1; others > 0 {
			reason += fmt.Sprintf(" and %d more", others)
		}
		if reason += ": " + p.text; p.kind == stateNewer || p.kind <= stateRenamedOrOmitted && method.optsIn() || invalid == count {
			findings = append(findings, Finding{Function: t.Name, Stalls: p.kind != stateRenamedOrOmitted, Reason: reason})
		} else {
			w.client.log.Warn("check found a problem in stored states", "entity", t.Name, "reason", reason)
		}
	}
	return findings, nil
}

func (f *stateFormat) problem(stored string) stateProblem {
	text, _, err := f.upgrade(stored)
	if err == nil {
		err = validate(func(text string, _ *struct{}) error {
			_, err := f.reload(text)
			return err
		}, text)
	}
	switch {
	case errors.Is(err, errNewerState):
		return stateProblem{stateNewer, err.Error()}
	case err != nil && strings.Contains(stored, `"***"`):
		return stateProblem{stateMasked, "check cannot read its masked values, which may cause this error: " + err.Error()}
	case err != nil:
		return stateProblem{stateInvalid, err.Error()}
	}
	switch names := f.compareFields(text); {
	case names.suggestRename():
		return stateProblem{stateRenamed, names.String()}
	case len(names.missing) > 0:
		return stateProblem{stateRenamedOrOmitted, names.String()}
	case len(names.unknown) > 0:
		return stateProblem{stateUnknown, names.String()}
	}
	return stateProblem{}
}
