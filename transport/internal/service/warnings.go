package service

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/def/exposure"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// A warning reports a probable mistake in a request that the server nevertheless carries out. The RPCs
// return warnings in their responses, and Conductor's API returns them in Warning headers.

// Warnings returns the warnings for a command that is about to be proposed.
func (r rest) Warnings(ctx context.Context, body fsm.Body) (texts []string, err error) {
	var problems []def.Problem
	switch c := body.(type) {
	case *fsm.PutDefinition:
		problems = registrationWarnings(ctx, r.node, c.Source)
	case *fsm.StartExecution:
		problems = definitionWarnings(ctx, r.node, c.Definition)
	case *fsm.PutSchedule:
		problems = scheduleWarnings(ctx, r.node, c.Source)
	case *fsm.PublishEvent:
		texts = []string{payloadWarning(c.Payload)}
	default:
		texts, err = compensationWarnings(ctx, r.node, node.ByREST, body)
	}
	for _, p := range problems {
		texts = append(texts, p.Path+": "+p.Message)
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" }), err
}

// compensationWarnings returns one text for each execution that a command runs again or cancels in bulk, and nil
// for other commands. The text is empty for an execution without a warning.
func compensationWarnings(ctx context.Context, n *node.Node, by node.Caller, body fsm.Body) (texts []string, err error) {
	ids, _ := fsm.Reopens(body)
	find := fsm.CompensationWarnings
	if c, ok := body.(*fsm.Bulk); ok && c.Verb == fsm.BulkCancel {
		ids, find = c.IDs, fsm.CancelWarnings
	}
	if c, ok := body.(*fsm.RerunExecution); ok {
		find = func(v fsm.View, past fsm.Past, _ []fsm.ExecID) ([]string, error) {
			text, err := fsm.RerunWarning(v, past, c)
			return []string{text}, err
		}
	}
	if c, ok := body.(*fsm.CompensateExecution); ok {
		find = func(v fsm.View, past fsm.Past, _ []fsm.ExecID) ([]string, error) {
			text, err := fsm.CompensateWarning(v, past, c)
			return []string{text}, err
		}
	}
	if len(ids) == 0 || len(ids) > fsm.MaxBulk { // validation refuses the latter
		return nil, nil
	}
	_, err = n.Repeat(ctx, by, func() (fsm.Outcome, error) {
		v, err := n.Gate.Linearizable(ctx)
		if err == nil {
			v = n.Present(v)
			texts, err = find(v, n.MeteredPast(ctx, v), ids)
		}
		return fsm.Outcome{}, err
	})
	return texts, err
}

// startWarnings returns the warnings for a start that has succeeded.
func startWarnings(ctx context.Context, n *node.Node, c *fsm.StartExecution, res fsm.Result) []*apiv1.Problem {
	found := definitionWarnings(ctx, n, c.Definition)
	if text := fsm.StartWarning(c, res); res.Mismatch != 0 {
		found = append(found, def.Problem{Path: "input", Message: text})
	} else if text != "" {
		found = append(found, def.Problem{Path: "version", Message: text})
	}
	return wireProblems(found)
}

// registrationWarnings adds the settings that a function keeps to the warnings of its definition.
func registrationWarnings(ctx context.Context, n *node.Node, source []byte) []def.Problem {
	found := definitionWarnings(ctx, n, source)
	v, _ := n.Gate.Stale(ctx)
	for _, name := range v.KeptSettings(source) {
		found = append(found, def.Problem{Path: name, Message: "is omitted, so the function keeps its current value; set it to null to remove it from all versions"})
	}
	return found
}

// definitionWarnings finds probable mistakes in a workflow definition, which may be empty.
func definitionWarnings(ctx context.Context, n *node.Node, source []byte) []def.Problem {
	if len(source) == 0 {
		return nil
	}
	v, _ := n.Gate.Stale(ctx)
	return slices.Concat(def.Idle(source), exposure.Warnings(source), def.Unregistered(source, func(shape def.Shape, name string, version int32) (ok bool) {
		if shape == def.ShapeSchema {
			_, ok = v.Schema(name, version)
		} else {
			_, ok = v.Definition(name, version)
		}
		return ok
	}))
}

// scheduleWarnings says why a schedule will not start anything once it is registered.
func scheduleWarnings(ctx context.Context, n *node.Node, source []byte) (found []def.Problem) {
	x, _ := def.ParseSchedule(source)
	if x == nil {
		return nil
	}
	v, _ := n.Gate.Stale(ctx)
	if v.StaysPaused(x) {
		found = append(found, def.Problem{Path: "paused", Message: "schedule " + strconv.Quote(x.Name) + " stays paused; resume it with `pawl schedule resume`"})
	}
	if _, ok := v.Definition(x.Start.Name, x.Start.Version); !ok && x.Start.Plan == nil {
		found = append(found, def.Problem{Path: "startWorkflowRequest.name",
			Message: "workflow " + strconv.Quote(x.Start.Name) + " is not registered; until it is, every run fails"})
	}
	return found
}

// payloadWarning warns of an event payload that handlers receive as plain text.
func payloadWarning(payload []byte) string {
	if len(payload) == 0 || json.Valid(bytes.TrimPrefix(payload, []byte("\xEF\xBB\xBF"))) {
		return ""
	}
	return "the payload is not JSON, so handlers receive it as plain text and expressions such as ${order} are null; " +
		"check the quotes, or publish the text as a JSON string"
}

func wireProblems(problems []def.Problem) (list []*apiv1.Problem) {
	for _, p := range problems {
		list = append(list, &apiv1.Problem{Path: wire.ValidText(p.Path), Message: wire.ValidText(p.Message)})
	}
	return list
}
