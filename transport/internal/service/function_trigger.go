package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
	"github.com/pawlhq/pawl/transport/rawjson"
)

// Triggers returns the declared triggers of a function.
func (f *functions) Triggers(ctx context.Context, req *apiv1.ListTriggersRequest) (*apiv1.ListTriggersResponse, error) {
	v, err := f.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	if _, ok := v.Definition(req.Name, 0); !ok {
		return nil, wire.ReadError(wire.NotFound("function", req.Name))
	}
	res := &apiv1.ListTriggersResponse{Position: wire.Position(v).String()}
	for _, t := range v.Triggers(req.Name) {
		m := &apiv1.DeclaredTrigger{Name: t.Name, Kind: "event", State: apiv1.Declaration_State(t.State), Source: wire.Text(t.Source), Removed: t.Removed}
		if t.Kind == fsm.CronTrigger {
			m.Kind = "cron"
		}
		res.Triggers = append(res.Triggers, m)
	}
	return res, nil
}

// triggerCommand validates the triggers of a registration. It returns nil if the request has no list.
func (f *functions) triggerCommand(ctx context.Context, req *apiv1.RegisterFunctionRequest) (*fsm.SetTriggers, error) {
	if req.Triggers == nil {
		return nil, nil
	}
	c := &fsm.SetTriggers{Function: req.Name, Version: req.Version}
	for i, t := range req.Triggers.Triggers {
		if input := wire.Payload(t.GetCron().GetInput()); input != nil && (expr.Check(input) != nil || expr.KindOf(input) != expr.Map) {
			return nil, invalidTrigger(i, []def.Problem{{Path: "input", Message: "must be a JSON object"}})
		}
		if problem := eventKeyProblem(t.GetEvent().GetKey(), req.Triggers.Triggers[:min(i, fsm.MaxTriggers)]); problem != "" {
			return nil, invalidTrigger(i, []def.Problem{{Path: "key", Message: problem}})
		}
		c.Triggers = append(c.Triggers, triggerOf(req.Name, t))
	}
	if err := gate.ValidateBody(c); err != nil || len(c.Triggers) == 0 {
		return c, err
	}
	for i, t := range c.Triggers {
		faults, err := f.node.ScriptProblems(ctx, t.Kind.Shape().Programs(t.Source))
		if err != nil {
			return nil, err
		}
		if problems := append(t.Kind.Shape().Problems(t.Source), faults...); len(problems) > 0 {
			return nil, invalidTrigger(i, problems)
		}
	}
	return c, f.node.Gate.CheckVersion(ctx, c)
}

// eventKeyProblem explains why a key would discard messages that are not duplicates, or returns "".
func eventKeyProblem(key string, earlier []*apiv1.Trigger) string {
	switch {
	case key == "":
	case strings.Count(key, "${") > strings.Count(key, "}") || strings.LastIndex(key, "${") > strings.LastIndex(key, "}"):
		return "has a ${ without its }, so different messages would count as duplicates"
	case !strings.Contains(strings.ReplaceAll(key, "$${", ""), "${"):
		return "is constant, so only the first message would start the function; refer to a field, as in ${order}"
	case slices.ContainsFunc(earlier, func(t *apiv1.Trigger) bool { return t.GetEvent().GetKey() == key }):
		return "equals the key of another trigger, so their messages would count as duplicates; add a prefix, as in paid-${order}"
	}
	return ""
}

func invalidTrigger(index int, problems []def.Problem) error {
	for i, p := range problems {
		problems[i].Path = fmt.Sprintf("triggers[%d].%s", index, p.Path)
	}
	return fsm.Invalid(problems)
}

// triggerOf builds the document of a trigger. Its bytes must not change between releases, or unchanged code would need
// the permission to change its triggers.
func triggerOf(function string, t *apiv1.Trigger) fsm.Trigger {
	doc := rawjson.WithStrings([]byte("{}"), "name", function+"."+t.Name, "createdBy", "function:"+function)
	start := rawjson.WithStrings([]byte("{}"), "name", function)
	if c := t.GetCron(); c != nil {
		doc = rawjson.WithStrings(doc, "cronExpression", c.Expression, "zoneId", c.Zone, "overlapPolicy", c.Overlap, "catchupPolicy", c.Catchup)
		if c.JitterSeconds != 0 {
			doc = expr.SetKey(doc, "jitterSeconds", fmt.Append(nil, c.JitterSeconds))
		}
		if c.Input != "" { // the canonical form cannot contain a reference to a secret
			start = expr.SetKey(start, "input", expr.Keep([]byte(c.Input)))
		}
		return fsm.Trigger{Name: t.Name, Kind: fsm.CronTrigger, Source: expr.SetKey(doc, "startWorkflowRequest", start)}
	}
	if e := t.GetEvent(); e != nil {
		doc = expr.SetKey(rawjson.WithStrings(doc, "event", e.Event, "condition", e.Condition), "active", []byte("true"))
		if e.Key != "" {
			start = rawjson.WithStrings(start, "idempotencyKey", e.Key, "idempotencyStrategy", "RETURN_EXISTING")
		}
		actions := fmt.Appendf(nil, `[{"action":"start_workflow","start_workflow":%s}]`, start)
		return fsm.Trigger{Name: t.Name, Kind: fsm.EventTrigger, Source: expr.SetKey(doc, "actions", actions)}
	}
	return fsm.Trigger{Name: t.Name}
}

// setTriggers applies the triggers of a function that is registered as of res.Position, and adds their states to res.
// Unchanged triggers need no log entry and no permission. Errors are ready for the client.
func (f *functions) setTriggers(ctx context.Context, c *fsm.SetTriggers, res *apiv1.RegisterFunctionResponse) error {
	v, err := f.node.ViewAt(ctx, "position", res.Position)
	if err != nil {
		return err
	}
	plan := v.PlanTriggers(c)
	state, reason := apiv1.Declaration_OUTDATED, "only the highest version of the function sets its triggers"
	if build := v.ManagingBuild(c.Function); build != "" {
		reason = "build " + build + " is current, and this worker has no build; set PAWL_BUILD"
	} else if c.Domain == "" && v.IsGuest(c.Function, c.Application) {
		reason = "the function has another owner"
	}
	if c.MayChange = plan.Kinds; plan.Kinds != 0 && !plan.Outdated {
		switch out, err := f.node.Propose(ctx, node.ByConnect, gate.Proposal{Body: c}); {
		case wire.IsDenied(err):
			state, reason = apiv1.Declaration_DENIED, err.Error()+deniedTriggerAdvice
		case err != nil:
			return wire.ChangeError(f.node.LogInternal(err))
		case !out.Result.Ignored:
			res.Position, plan.Names = out.Position.String(), nil
			if v, err = f.node.ViewAt(ctx, "position", res.Position); err != nil {
				return err
			}
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(plan.Names))) {
		why := reason
		if state == apiv1.Declaration_DENIED && plan.Kinds != fsm.CronTrigger && plan.KindsOf(name) == fsm.CronTrigger {
			why = f.cronDenial(ctx, c.Function)
		}
		warning := fmt.Sprintf("trigger %s.%s differs from this code, and was not updated: %s", c.Function, name, why)
		res.Triggers = append(res.Triggers, &apiv1.Declaration{Name: name, State: state, Warning: warning})
	}
	for _, name := range plan.Withheld {
		res.Triggers = append(res.Triggers, &apiv1.Declaration{Name: name, State: apiv1.Declaration_SKIPPED, Warning: fmt.Sprintf(
			"trigger %s.%s was not added, because the function still has a trigger that this code lacks, and both could start the same work; %s", c.Function, name, worker.PruneAdvice)})
	}
	for _, name := range plan.Skipped {
		res.Triggers = append(res.Triggers, skippedDeclaration(name, "trigger "+c.Function+"."+name, c.Domain))
	}
	for _, t := range v.Triggers(c.Function) {
		if gone := t.Removed && t.State == fsm.TriggerDeleted; !gone && !slices.Contains(slices.Concat(plan.Names, plan.Skipped, plan.Withheld), t.Name) {
			res.Triggers = append(res.Triggers, &apiv1.Declaration{Name: t.Name, State: apiv1.Declaration_State(t.State), Warning: triggerWarning(c.Function, t)})
		}
	}
	return nil
}

const deniedTriggerAdvice = ". Register the function with a credential that has this permission"

// cronDenial returns the reason for a cron trigger that was denied together with an event trigger, which needs another permission.
func (f *functions) cronDenial(ctx context.Context, function string) string {
	if err := f.node.Gate.Authorize(ctx, &fsm.SetTriggers{Function: function, MayChange: fsm.CronTrigger}); err != nil {
		return err.Error() + deniedTriggerAdvice
	}
	return "all triggers of a function are updated together, and the change of an event trigger was denied"
}

func triggerWarning(function string, t fsm.TriggerInfo) string {
	name, change := function+"."+t.Name, strings.ToLower(apiv1.Declaration_State(t.State).String())
	switch nameTaken := t.Foreign && t.State == fsm.TriggerEdited; {
	case t.State == fsm.TriggerActive && t.Undeclared:
		return fmt.Sprintf("trigger %s is not in this code, but still starts the function, because a worker removes no trigger; %s", name, worker.PruneAdvice)
	case t.State == fsm.TriggerActive, nameTaken && t.Removed:
		return ""
	case nameTaken:
		return fmt.Sprintf("trigger %s is not in effect, because another %s already had that name; rename the trigger to keep both, "+
			"or overwrite the %[2]s with `pawl definition triggers %s --reset %s`", name, t.Kind.Shape(), function, t.Name)
	case t.Removed:
		return fmt.Sprintf("trigger %s is no longer in the code, but remains because an operator has %s it; delete the %s to remove it", name, change, t.Kind.Shape())
	case t.State == fsm.TriggerPaused:
		return fmt.Sprintf("trigger %s is paused; resume it with `pawl schedule resume %[1]s`", name)
	}
	return fmt.Sprintf("an operator has %s trigger %s; restore the code's version with `pawl definition triggers %s --reset %s`", change, name, function, t.Name)
}
