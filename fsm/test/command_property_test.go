package fsm_test

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	workerIdentity = "identifies the worker, which chooses it before it receives any secret"
	callName       = "identifies a step or a call, so it must stay unchanged"
	setByNode      = "the proposing node sets it, and no worker can"
	scriptData     = "package builtin removes the secrets before it proposes the result"
)

// unmaskedFields gives the reason for each text or payload of a report that is not masked.
var unmaskedFields = map[string]string{
	"CompleteTask.Worker":        workerIdentity,
	"FailTask.Worker":            workerIdentity,
	"ProgressTask.Worker":        workerIdentity,
	"UpdateTask.Worker":          workerIdentity,
	"UpdateTask.Ref":             callName,
	"AdvanceFunction.Calls.Ref":  callName,
	"AdvanceFunction.Calls.Name": callName,
	"AdvanceFunction.Drops":      callName,
	"AdvanceFunction.Cause":      callName,
	"FinishJob.Result":           scriptData,
	"FinishJob.Message":          scriptData,

	"AdvanceFunction.Calls.CompensatedBy": callName,
	"AdvanceFunction.Calls.Replaces":      callName,
	"AdvanceFunction.Calls.Repeats":       callName,
	"AdvanceFunction.Calls.MayRepeat":     callName,
	"AdvanceFunction.Calls.Key":           callName,
	"AdvanceFunction.Calls.Domain":        callName,
	"AdvanceFunction.Unhandled":           callName,
	"AdvanceFunction.Interrupts":          callName,
	"AdvanceFunction.Notes.Ref":           callName,

	"AdvanceFunction.Calls.Delta.Base":     callName,
	"AdvanceFunction.Calls.Delta.Literals": "parts of an input whose secrets are already encrypted",

	"IssueCallback.Ref":       callName,
	"IssueCallback.Handle":    "compared with a recorded id, and not stored",
	"IssueCallback.TokenHash": setByNode,

	"AdvanceFunction.Pins.Name":      setByNode,
	"AdvanceFunction.Pins.Reference": setByNode,
}

// opaqueFields gives the reason for each byte field that neither payloads nor document returns.
var opaqueFields = map[string]string{
	"StartExecution.Definition": "a definition, which has its own checks",
	"PutDefinition.Source":      "a definition, which has its own checks",
	"PutPolicy.Source":          "a policy, which has its own checks",
	"FinishJob.Result":          "may contain references to secrets, which must be preserved",
	"AppendChunks.Chunks":       "only clients read it, and no expression does",
	"PlanSchedule.Zones.Data":   "binary",
	"RecallExecution.Body":      "already in its stored form",
	"RecallExecution.Shared":    "already in its stored form",
	"RaiseVersion.ValueSecret":  "binary",
	"Piece.Bytes":               "binary",

	"AdvanceFunction.Calls.Delta.Literals": "parts of a payload that is already canonical",
	"SetStepDefaults.Source":               "a task type, which has its own checks",
	"SetTriggers.Triggers.Source":          "a schedule or an event handler, which has its own checks",

	"RegisterBuild.Steps.Source":                    "as in SetStepDefaults",
	"RegisterBuild.Functions.Triggers.Source":       "as in SetTriggers",
	"RegisterApplication.Functions.Triggers.Source": "as in SetTriggers",
}

func implements[I any](b command.Body) bool {
	_, ok := b.(I)
	return ok
}

// declarationProblems returns the properties that are unset, or that disagree with the command's methods.
func declarationProblems(d command.Declaration) (problems []string) {
	v := reflect.ValueOf(d)
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			problems = append(problems, v.Type().Field(i).Name+" is unset")
		}
	}
	if len(problems) > 0 {
		return problems
	}
	b, scope, action := d.Empty(), d.Audit.Scope, d.Audit.Action
	if scope == 0 || (action == "") != (scope == command.OfNothing || scope == command.OfSender) {
		problems = append(problems, "audit is incomplete")
	}
	intervenes := (scope == command.OfExecution || strings.HasPrefix(action, "execution.") || strings.HasPrefix(action, "task.")) &&
		!implements[*command.DeleteExecution](b) && !implements[*command.Decide](b)
	_, describes := flow.OperationOf(apply.NewState(0), b)
	if describes != intervenes {
		problems = append(problems, "the row disagrees with operationOf")
	}
	for method, agrees := range map[string]bool{
		"feature":     implements[command.FeatureSelector](b) == (d.Feature == command.FeatureByFields),
		"growth":      implements[command.GrowthSelector](b) == (d.Growth == command.GrowthByFields),
		"tasks":       implements[command.TaskReferrer](b) == (d.Tasks != command.NoTasks),
		"masks":       implements[command.SecretCarrier](b) == (d.Masking == command.Masked) && (d.Masking != command.Masked || d.Tasks != command.NoTasks),
		"auditAction": implements[command.ActionSelector](b) == (action == command.ActionByFields),
		"auditTarget": implements[command.AuditTargeter](b) == (scope == command.OfAccess || scope == command.OfTarget) || scope == command.OfRegistry,
		"reopens":     implements[command.Reopener](b) || d.Growth != command.ReopensWork || scope != command.OfExecution,
	} {
		if !agrees {
			problems = append(problems, "the row disagrees with the method "+method)
		}
	}
	return problems
}

func TestEveryCommandDeclaresEveryProperty(t *testing.T) {
	for typ, k := range command.KindByType {
		for _, problem := range declarationProblems(command.Table[k]) {
			t.Errorf("%v: %s", typ, problem)
		}
		// Release 0.1.0 has the numbers below RaiseVersion, which is itself proposed at Version1.
		if k > command.KindOf(&command.RaiseVersion{}) && command.RequiredFeature(command.NewBody(uint64(k))).Since <= command.Version1 {
			t.Errorf("%v declares no State version, but older nodes cannot read it", typ)
		}
	}
}

func TestIncompleteDeclarationIsRejected(t *testing.T) {
	for want, change := range map[string]func(*command.Declaration){
		"Feature is unset":                        func(d *command.Declaration) { d.Feature = nil },
		"Urgency is unset":                        func(d *command.Declaration) { d.Urgency = 0 },
		"Growth is unset":                         func(d *command.Declaration) { d.Growth = 0 },
		"Tasks is unset":                          func(d *command.Declaration) { d.Tasks = 0 },
		"Masking is unset":                        func(d *command.Declaration) { d.Masking = 0 },
		"Audit is unset":                          func(d *command.Declaration) { d.Audit = command.Audit{} },
		"audit is incomplete":                     func(d *command.Declaration) { d.Audit = command.Audit{Scope: command.OfTask} },
		"the row disagrees with the method tasks": func(d *command.Declaration) { d.Tasks = command.NoTasks },
		"the row disagrees with the method masks": func(d *command.Declaration) { d.Masking = command.NotMasked },
	} {
		d := *command.DeclarationOf(&command.CompleteTask{})
		change(&d)
		if got := declarationProblems(d); !slices.Contains(got, want) {
			t.Errorf("got the problems %q, want %q", got, want)
		}
	}
}

// visitFields calls f with the path and the address of every task id, text and byte slice under v.
func visitFields(v reflect.Value, path string, f func(path string, field any)) {
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[types.TaskID]() || kind == reflect.String || kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		f(path, reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Interface())
	case kind == reflect.Pointer && !v.IsNil():
		visitFields(v.Elem(), path, f)
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			visitFields(v.Index(i), path, f)
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			visitFields(v.Field(i), path+"."+v.Type().Field(i).Name, f)
		}
	}
}

// checkFields fills every command, and requires each field to be either accepted or exempt.
func checkFields(t *testing.T, exempt map[string]string, accepts func(b command.Body, field any) bool) {
	t.Helper()
	unused := maps.Clone(exempt)
	for typ, k := range command.KindByType {
		b := command.NewBody(uint64(k))
		v := reflect.ValueOf(b).Elem()
		fill(v, "")
		visitFields(v, typ.Elem().Name(), func(path string, field any) {
			if accepts(b, field) {
				return
			}
			if delete(unused, path); exempt[path] == "" {
				t.Errorf("%s is neither declared nor exempt", path)
			}
		})
	}
	for path := range unused {
		t.Errorf("%s needs no exemption", path)
	}
}

func TestEveryTaskIDOfACommandIsDeclared(t *testing.T) {
	serial := uint32(100)
	exempt := map[string]string{"AdvanceFunction.Calls.Request": "State checks that the reporting function has read this request"}
	checkFields(t, exempt, func(b command.Body, field any) bool {
		id, isID := field.(*types.TaskID)
		if !isID || !implements[command.TaskReferrer](b) {
			return !isID
		}
		serial++
		id.Serial = serial
		refs := command.TasksOf(b.(command.TaskReferrer))
		return refs.ID == *id || refs.LocalStep != nil && refs.LocalStep.Task == *id || len(refs.Leases) > 0 && refs.Leases[0].Task == *id
	})
}

func TestEveryTextOfAReportIsMaskedOrExempt(t *testing.T) {
	isMasked := func(b command.Body, field any) bool {
		m, ok := command.FieldsToMask(b)
		return ok && (field == m.Output || field == m.Reason || len(m.Chunks) > 0 && field == &m.Chunks[0] || len(m.Lines) > 0 && field == &m.Lines[0].Text ||
			len(m.Notes) > 0 && field == &m.Notes[0].Reason || len(m.Calls) > 0 && (field == &m.Calls[0].Location || field == &m.Calls[0].Expected))
	}
	checkFields(t, unmaskedFields, func(b command.Body, field any) bool {
		_, hasLease := reflect.TypeOf(b).Elem().FieldByName("Lease")
		if _, isID := field.(*types.TaskID); isID || !command.IsWorkerReport(b) && !hasLease {
			return true
		}
		if c, ok := b.(*command.AdvanceFunction); ok {
			if c.Then = command.ThenContinue; field == &c.Reason { // only a failure has a reason
				c.Then = command.ThenFail
			}
		}
		encrypted := false
		if c, ok := b.(command.ReferenceCarrier); ok {
			key := *command.ReferenceKeyField(c)
			*command.ReferenceKeyField(c) = nil // as in a worker's report
			defer func() { *command.ReferenceKeyField(c) = key }()
			encrypted = field == &key.Name || field == &key.Value
			command.PayloadsOf(b).Each(func(p *[]byte) { encrypted = encrypted || field == p })
		}
		return encrypted || isMasked(b, field)
	})
	for _, then := range []command.Then{command.ThenReturn, command.ThenFail} {
		if c := (&command.AdvanceFunction{Then: then}); !isMasked(c, &c.Payload) {
			t.Errorf("the output of a function that ends with %d is not masked", then)
		}
	}
}

func TestEveryPayloadOfACommandIsDeclared(t *testing.T) {
	checkFields(t, opaqueFields, func(b command.Body, field any) bool {
		data, ok := field.(*[]byte)
		if !ok {
			return true
		}
		source, ok := command.DocumentOf(b)
		declared := ok && &source[0] == &(*data)[0]
		command.PayloadsOf(b).Each(func(p *[]byte) { declared = declared || p == data })
		if command.WithPayloads(b, func([]byte) []byte { return nil }); *data == nil {
			t.Errorf("withPayloads has modified a %T instead of its copy", b)
		}
		return declared
	})
}

func TestGrowthCanDependOnFields(t *testing.T) {
	id := types.TaskID{Exec: types.ExecID{Hi: 1}, Serial: 1}
	for b, want := range map[command.Body]command.Growth{
		&command.Bulk{Verb: command.BulkRetry}:                           command.ReopensWork,
		&command.Bulk{Verb: command.BulkDelete}:                          command.NoGrowth,
		&command.UpdateTask{Task: id, ExtendLease: true}:                 command.NoGrowth,
		&command.UpdateTask{Task: id, Status: types.TaskStatusCompleted}: command.FinishesWork,
		&command.UpdateTask{Ref: "a", Status: types.TaskStatusCompleted}: command.AddsToWork,
		&command.AdvanceFunction{Calls: []command.Call{{}}}:              command.AddsToWork,
		&command.AdvanceFunction{Then: command.ThenReturn}:               command.FinishesWork,
	} {
		if got := command.GrowthOf(b); got != want {
			t.Errorf("%+v: got the growth %d, want %d", b, got, want)
		}
	}
}

func TestPropertiesOfStartsAndReportsDoNotAllocate(t *testing.T) {
	s, patterns := apply.NewState(0), []string{"a"}
	for _, c := range everyCommand() {
		b := c.Body
		if !command.IsWorkerReport(b) && !implements[*command.StartExecution](b) {
			continue
		}
		if got := testing.AllocsPerRun(100, func() {
			_, _, _, _, _ = c.Urgent(), command.RequiredFeature(b), command.GrowthOf(b), admin.NeedsPrincipal(b), command.MaxBytesOf(b)
			_, _ = command.FieldsToMask(b)
			_ = apply.CanonicalBody(s, b)
			if !implements[*command.UpdateTask](b) { // it builds a rejection, because its task does not exist
				_ = apply.CheckQueues(s, b, patterns)
				_, _ = flow.DescribeIntervention(s, b, &state.Intervention{})
			}
		}); got != 0 {
			t.Errorf("%T: got %v allocations, want 0", b, got)
		}
	}
}
