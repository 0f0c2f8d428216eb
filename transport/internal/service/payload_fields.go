package service

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// declarePayloads proposes the field declarations of a registration if they have changed. A worker can run without them, so
// it omits those that are too large or not permitted, and returns the names of the former. Errors are ready for the client.
func declarePayloads(ctx context.Context, n *node.Node, c *fsm.DeclareFields) (unchecked []string, err error) {
	if len(c.Payloads) == 0 {
		return nil, nil
	}
	if supported, err := n.Gate.HasVersion(ctx, fsm.PayloadsAreDeclared); err != nil {
		return nil, wire.ChangeError(err)
	} else if !supported {
		return nil, nil
	}
	size := 0
	c.Payloads = slices.DeleteFunc(c.Payloads, func(p fsm.PayloadFields) bool {
		if size += p.Size(); size > fsm.MaxDeclaredFieldBytes {
			unchecked = append(unchecked, p.Name)
		}
		return size > fsm.MaxDeclaredFieldBytes || !n.Gate.MayDeclare(ctx, c.Build, &p)
	})
	v, err := n.View(ctx, nil)
	if err != nil || !v.ChangesFields(c) {
		return unchecked, err
	}
	_, err = n.Propose(ctx, node.ByConnect, gate.Proposal{Body: c})
	if rej, ok := errors.AsType[*fsm.Rejection](err); ok && rej.Code == fsm.Conflict { // The build has reached a limit.
		for _, p := range c.Payloads {
			unchecked = append(unchecked, p.Name)
		}
		return unchecked, nil
	}
	if err != nil {
		return nil, wire.ChangeError(n.LogInternal(err))
	}
	return unchecked, nil
}

func uncheckedWarning(names []string) string {
	return "the worker declares too many fields, so Pawl cannot detect a renamed field of " + listNames(names)
}

func stepPayloads(steps []*apiv1.StepDefaults) (list []fsm.PayloadFields) {
	for _, step := range steps {
		list = appendPayload(list, fsm.PayloadFields{Name: step.Name}, step.Fields)
	}
	return list
}

func functionPayloads(functions ...*apiv1.RegisterFunctionRequest) (list []fsm.PayloadFields) {
	for _, f := range functions {
		list = appendPayload(list, fsm.PayloadFields{Name: f.Name, Version: f.Version}, f.Fields)
		for _, r := range f.Requests {
			list = appendPayload(list, fsm.PayloadFields{Name: f.Name, Version: f.Version, Request: r.Name}, r.Fields)
		}
	}
	return list
}

func appendPayload(list []fsm.PayloadFields, p fsm.PayloadFields, declared *apiv1.PayloadFields) []fsm.PayloadFields {
	if declared == nil {
		return list
	}
	p.Input = string(withoutLongDefaults([]byte(wire.UsableFields(declared.Input, fsm.MaxPayloadFields))))
	p.Result = wire.UsableFields(declared.Result, fsm.MaxPayloadFields)
	return append(list, p)
}

// Removed returns the functions that a new version of a program no longer serves.
func (f *functions) Removed(ctx context.Context, req *apiv1.ListRemovedFunctionsRequest) (*apiv1.ListRemovedFunctionsResponse, error) {
	if len(req.Functions)+len(req.Steps) > fsm.MaxBuildDeclarations {
		return nil, wire.ReadError(wire.BadField("functions", "may have at most "+strconv.Itoa(fsm.MaxBuildDeclarations)+" names together with steps"))
	}
	v, err := f.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	var connected []fsm.Program
	workers, _ := f.node.Deps.Overview.Workers(ctx)
	for _, w := range workers {
		if p := programOfQueues(w.Queues); w.Namespace == v.Namespace() && !slices.ContainsFunc(connected, func(other fsm.Program) bool { return other.ID() == p.ID() }) {
			connected = append(connected, p)
		}
	}
	code := fsm.Program{Steps: req.Steps}
	for _, name := range req.Functions {
		code.Functions = append(code.Functions, def.FunctionQueue(name, 1))
	}
	removed, uncertain := v.RemovedFunctions(code, connected)
	return &apiv1.ListRemovedFunctionsResponse{Functions: removed, Uncertain: uncertain}, nil
}

// programOfQueues returns the functions and steps of a worker, without its build and its domain.
func programOfQueues(queues []fsm.Queue) (p fsm.Program) {
	for _, q := range queues {
		name := string(q[strings.LastIndexByte(string(q), ':')+1:])
		if _, _, ok := def.ParseFunctionQueue(name); ok {
			p.Functions = append(p.Functions, name)
		} else if !slices.Contains(p.Steps, name) {
			p.Steps = append(p.Steps, name)
		}
	}
	return p
}

// maxDefaultText is the size of the longest string in a stored default. A longer one could be a credential from the
// worker's environment.
const maxDefaultText = 15

// hasLongString reports whether a JSON value has a longer string than maxDefaultText, other than Go's zero time.
func hasLongString(value []byte) bool {
	for element := range expr.Elements(value) {
		if hasLongString(element) {
			return true
		}
	}
	for _, member := range expr.Members(value) {
		if hasLongString(member) {
			return true
		}
	}
	text, _ := expr.Unquote(value)
	return len(text) > maxDefaultText && text != "0001-01-01T00:00:00Z"
}

// withoutLongDefaults returns a valid declaration without the defaults that must not be stored.
func withoutLongDefaults(declaration []byte) []byte {
	if !bytes.Contains(declaration, []byte(`"=`)) {
		return declaration
	}
	if element, ok := expr.Index(declaration, 0); ok {
		return slices.Concat([]byte("["), withoutLongDefaults(element), []byte("]"))
	}
	if expr.KindOf(declaration) != expr.Map {
		return declaration
	}
	out := []byte("{")
	for key, value := range expr.Members(declaration) {
		if !strings.HasPrefix(key, "=") {
			value = withoutLongDefaults(value)
		} else if hasLongString(value) {
			continue
		}
		out = append(append(append(expr.AppendString(out, key), ':'), value...), ',')
	}
	return append(bytes.TrimSuffix(out, []byte(",")), '}')
}
