package pawl

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// A forward-only function compares each payload with the history of its type, so that it neither misreads a renamed field
// nor drops one of newer code. docs/internals/renamed-fields.md specifies the comparison.

const renameAdvice = "declare both fields and use the old one if it is set, or roll back"

// fieldHistory is a decoded history. It is immutable, and its paths are in lower case.
type fieldHistory struct {
	sets        []map[string]bool // oldest first
	earlier     int               // the number of sets that precede the payload
	defaults    map[string]any
	acceptsLoss bool
	all         map[string]bool // the paths of all sets, except those of unrelated programs
}

// maxCachedHistories bounds historyCache, which is cleared when it is full.
const maxCachedHistories = 256

var historyCache struct {
	sync.Mutex
	byText map[string]*fieldHistory
}

func parseFieldHistory(text string) *fieldHistory {
	historyCache.Lock()
	defer historyCache.Unlock()
	if h := historyCache.byText[text]; h != nil {
		return h
	}
	var encoded struct {
		Earlier     int
		Changes     []struct{ Add, Remove []string }
		Defaults    map[string]json.RawMessage
		AcceptsLoss bool
		Unrelated   []string
	}
	_ = json.Unmarshal([]byte(text), &encoded) // The server has written it.
	h := &fieldHistory{earlier: encoded.Earlier, acceptsLoss: encoded.AcceptsLoss, defaults: make(map[string]any), all: make(map[string]bool)}
	set := make(map[string]bool)
	for _, change := range encoded.Changes {
		set = maps.Clone(set)
		for _, path := range change.Remove {
			delete(set, strings.ToLower(path))
		}
		for _, path := range change.Add {
			set[strings.ToLower(path)], h.all[strings.ToLower(path)] = true, true
		}
		h.sets = append(h.sets, set)
	}
	for _, path := range encoded.Unrelated {
		delete(h.all, strings.ToLower(path))
	}
	for path, value := range encoded.Defaults {
		h.defaults[strings.ToLower(path)] = parseExact(string(value))
	}
	if historyCache.byText == nil || len(historyCache.byText) >= maxCachedHistories {
		historyCache.byText = make(map[string]*fieldHistory)
	}
	historyCache.byText[text] = h
	return h
}

// fieldComparison is the result of comparing one payload with its reader's type and the history of that type.
type fieldComparison struct {
	fieldNames // the paths of the fields that may have been renamed
	// newer has the paths of the fields that only later code declares, and that do not hold their defaults.
	newer map[string]bool
	// remainder is the value without the fields of later code. It is nil if the payload has none.
	remainder any

	history  *fieldHistory
	sets     []map[string]bool
	position int // of the reader's own set in the history, or -1
	stripped bool
}

// compareWithHistory compares the JSON of a value of type t with a history. owns means that t is a version of the type that the
// history describes, and not the view of another program.
func compareWithHistory(text string, t reflect.Type, history string, owns bool) (x fieldComparison) {
	if history == "" {
		return x
	}
	p, h := payloadTypeOf(t), parseFieldHistory(history)
	if !h.mayHoldUnknownField(text, p) {
		return x
	}
	x = fieldComparison{fieldNames: fieldNames{make(map[string]bool), make(map[string]bool)}, newer: make(map[string]bool), history: h, sets: h.sets}
	x.position = slices.IndexFunc(h.sets, func(set map[string]bool) bool { return maps.Equal(set, p.paths) })
	if owns && x.position < 0 {
		x.sets = append(slices.Clip(h.sets), p.paths)
	}
	data := parseExact(text)
	if x.visit(data, p.tree, ""); x.stripped {
		x.remainder = data
	}
	return x
}

// mayHoldUnknownField spares most payloads a second decoding.
func (h *fieldHistory) mayHoldUnknownField(text string, p *payloadType) bool {
	lower := ""
	for path := range h.all {
		if p.paths[path] {
			continue
		}
		if lower == "" {
			lower = strings.ToLower(text)
		}
		if strings.Contains(lower, path[strings.LastIndexByte(path, '.')+1:]+`"`) || strings.Contains(lower, `\`) { // An escape may hide a name.
			return true
		}
	}
	return false
}

func (x *fieldComparison) visit(data, declared any, prefix string) {
	members, _ := data.(map[string]any)
	if element := elementOf(declared); element != nil {
		items, _ := data.([]any)
		for _, item := range slices.AppendSeq(slices.Clip(items), maps.Values(members)) {
			x.visit(item, element, prefix)
		}
		return
	}
	fields, isObject := declared.(map[string]any)
	for name, member := range members {
		if child := replay.FieldOf(fields, name); child != nil {
			x.visit(member, child, prefix+name+".")
		} else if isObject && x.history.all[strings.ToLower(prefix+name)] {
			x.visitUnknown(members, fields, prefix, name)
		}
	}
}

// visitUnknown examines a member that the reader does not declare, but that other code has declared.
func (x *fieldComparison) visitUnknown(members, fields map[string]any, prefix, name string) {
	path := strings.ToLower(prefix + name)
	for key := range fields {
		if other := prefix + key[1:]; key[0] != '=' && fieldIn(members, key[1:]) == nil && x.replaces(path, strings.ToLower(other)) {
			x.unknown[prefix+name], x.missing[other] = true, true
		}
	}
	if x.position < 0 || !slices.ContainsFunc(x.sets[x.position+1:], func(set map[string]bool) bool { return set[path] }) {
		return
	}
	if constant, ok := x.history.defaults[path]; !ok || !replay.EqualJSON(constant, members[name]) {
		x.newer[prefix+name] = true
	}
	delete(members, name)
	x.stripped = true
}

// replaces reports whether each of two fields has been declared without the other. They are unrelated if code with neither
// came in between, before the payload was stored.
func (x *fieldComparison) replaces(a, b string) bool {
	var onlyA, onlyB bool
	for i, set := range x.sets {
		if !set[a] && !set[b] && i < x.history.earlier {
			onlyA, onlyB = false, false
		}
		if onlyA, onlyB = onlyA || set[a] && !set[b], onlyB || set[b] && !set[a]; onlyA && onlyB {
			return true
		}
	}
	return false
}

// renamed describes the renamed fields, or returns "".
func (x fieldComparison) renamed() string {
	if len(x.unknown) == 0 {
		return ""
	}
	return describeRename(x.fieldNames)
}

// loss describes the fields of later code that the reader must not drop, or returns "".
func (x fieldComparison) loss() string {
	if len(x.newer) == 0 || x.history.acceptsLoss {
		return ""
	}
	return fmt.Sprintf("newer code has written the argument %s, which this worker would drop; deploy the newer code", listNames(x.newer))
}

func describeRename(n fieldNames) string {
	return fmt.Sprintf("this code does not know the field %s, and %s is missing; %s", listNames(n.unknown), listNames(n.missing), renameAdvice)
}

// renamedResult returns the reason why code that expects the type t would misread the outcome of a call, or "".
func (c *Context) renamedResult(r *apiv1.RecordedCall, t reflect.Type) string {
	switch {
	case r.ResultHistory == "":
		return ""
	case r.Kind == apiv1.CallKind_CALL_KIND_STEP:
		return renamedOutput(r, t, "result", c.steps[r.Name] != nil) // The map has no remote steps.
	case r.Kind == apiv1.CallKind_CALL_KIND_CHILD: // The program of a function also owns the replies of its requests.
		function := r.Name[:max(0, strings.LastIndexByte(r.Name, '.'))]
		return renamedOutput(r, t, "result", declared.function(r.Name) != nil || declared.function(function) != nil)
	}
	return renamedOutput(r, t, "payload", true)
}

// renamedPayload is renamedResult for a request or a callback.
func renamedPayload[T any](r *apiv1.RecordedCall) string {
	return renamedOutput(r, reflect.TypeFor[T](), "payload", true)
}

func renamedOutput(r *apiv1.RecordedCall, t reflect.Type, subject string, owns bool) string {
	if r.ResultHistory == "" {
		return ""
	}
	text := unwrap(r.Output, t)
	if r.Kind == apiv1.CallKind_CALL_KIND_REQUEST {
		text = string(parseObject(r.Output)["payload"])
	}
	if problem := compareWithHistory(text, t, r.ResultHistory, owns).renamed(); problem != "" {
		return fmt.Sprintf("the %s of %s was written for other code: %s", subject, r.Ref, problem)
	}
	return ""
}

// outdatedError means that a step has not run, because it would drop an argument of newer code.
type outdatedError struct{ error }

// checkStepInput returns the input that a step with the type t may decode. It omits the fields of later code.
func checkStepInput(input string, t reflect.Type, history string) (string, error) {
	if history == "" {
		return input, nil
	}
	x := compareWithHistory(unwrap(input, t), t, history, true)
	switch {
	case x.renamed() != "":
		return "", fmt.Errorf("the arguments were written for other code: %s", x.renamed())
	case x.loss() != "":
		return "", &outdatedError{errors.New(x.loss())}
	case x.remainder != nil:
		return encodeValue(x.remainder, true)
	}
	return input, nil
}

// storedArgumentProblem returns the reason why a step of this worker would refuse the recorded arguments of an open call or
// a compensation, or "".
func (w *Worker) storedArgumentProblem(calls []*apiv1.RecordedCall) string {
	for _, r := range calls {
		if r.ArgumentHistories == "" {
			continue
		}
		histories := parseObject(r.ArgumentHistories)
		for _, step := range slices.Sorted(maps.Keys(histories)) {
			if h := w.handlers[step]; h != nil && h.step != nil && !h.inline {
				if _, err := checkStepInput(r.Input, h.step.input, string(histories[step])); err != nil {
					return fmt.Sprintf("the step %s cannot run for the recorded call %s: %v", step, r.Ref, err)
				}
			}
		}
	}
	return ""
}
