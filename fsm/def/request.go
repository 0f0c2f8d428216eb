package def

import (
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// The step types of requests and callbacks. Only the definition of a request contains RequestType; calls have the others.
const (
	RequestType  = "$request"
	ReceiveType  = "$receive"
	ReplyType    = "$reply"
	CallbackType = "$callback"
)

// RequestRef is the reference name of the only step of a request.
const RequestRef = "$request"

// ReadsInbox reports whether a call of this kind waits for a message in the inbox of its execution.
func (k CallKind) ReadsInbox() bool { return k == CallSignal || k == CallRequest }

// Receives reports whether a call of this kind waits for data from outside, with an optional timeout.
func (k CallKind) Receives() bool { return k.ReadsInbox() || k == CallCallback }

// RequestDefinition returns the definition of the request whose full name is FUNCTION.NAME.
func RequestDefinition(name string, starts bool) []byte {
	parameters := []byte(`{"starts":` + strconv.FormatBool(starts) + `}`)
	return singleStep(name, 1, expr.SetKey(stepSource(name, RequestRef, RequestType), "inputParameters", parameters))
}

// RequestName returns the name of a request without its function.
func (p *Plan) RequestName() string { return strings.TrimPrefix(p.Name, p.RequestTo+".") }

// CompileWithoutRequests is Compile for the State versions in which $request is only a reserved name.
func CompileWithoutRequests(src []byte) (*Plan, []Problem) { return newParser().compile(src, false) }

// markRequest recognises the definition of a request, and checks that its step is unchanged.
func (p *parser) markRequest(plan *Plan, steps []byte) {
	step, _ := expr.Index(steps, 0)
	typ, _ := expr.Get(step, "type")
	dot := strings.LastIndexByte(plan.Name, '.')
	if text, _ := expr.Unquote(typ); text != RequestType || !p.allowsRequest || dot < 1 {
		return
	}
	p.isRequest = true
	for _, starts := range []bool{false, true} {
		want := RequestDefinition(plan.Name, starts)
		if ShapeWorkflow.Same(want, CopySettings(want, plan.Source, "tasks")) {
			plan.RequestTo, plan.RequestStarts = plan.Name[:dot], starts
			return
		}
	}
	p.add(rootField("tasks"), "the step of a request cannot be edited; change only fields such as timeoutSeconds, inputSchema and maskedFields")
}

// finishRequest completes the node of a request. A task type with the same name must not retry or limit it.
func finishRequest(plan *Plan) {
	if plan.RequestTo != "" {
		plan.Nodes[0].WholeInput, plan.Nodes[0].Embedded = true, &TaskType{Listened: true, TimeoutPolicy: Retry}
	}
}

// WithMasksOf returns source with the maskedFields that only from has added to its own.
func WithMasksOf(source, from []byte) []byte {
	list, seen, added := []byte(nil), map[string]bool{}, false
	for i, document := range [][]byte{source, from} {
		fields, _ := expr.Get(document, "maskedFields")
		for field := range expr.Elements(fields) {
			if !seen[string(field)] {
				list, seen[string(field)], added = append(append(list, ','), field...), true, i > 0
			}
		}
	}
	if !added {
		return source
	}
	list[0] = '['
	return expr.SetKey(source, "maskedFields", append(list, ']'))
}
