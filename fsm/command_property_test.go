package fsm

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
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

	"RegisterBuild.Steps.Source":              "as in SetStepDefaults",
	"RegisterBuild.Functions.Triggers.Source": "as in SetTriggers",
}

func implements[I any](b Body) bool {
	_, ok := b.(I)
	return ok
}

// declarationProblems returns the properties that are unset, or that disagree with the command's methods.
func declarationProblems(d declaration) (problems []string) {
	v := reflect.ValueOf(d)
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			problems = append(problems, v.Type().Field(i).Name+" is unset")
		}
	}
	if len(problems) > 0 {
		return problems
	}
	b, scope, action := d.empty(), d.audit.scope, d.audit.action
	if scope == 0 || (action == "") != (scope == ofNothing || scope == ofSender) {
		problems = append(problems, "audit is incomplete")
	}
	intervenes := (strings.HasPrefix(action, "execution.") || strings.HasPrefix(action, "task.")) &&
		!implements[*DeleteExecution](b) && !implements[*Decide](b)
	_, describes := New(0).operationOf(b)
	if describes != intervenes {
		problems = append(problems, "the row disagrees with operationOf")
	}
	for method, agrees := range map[string]bool{
		"feature":     implements[featureSelector](b) == (d.feature == featureByFields),
		"growth":      implements[growthSelector](b) == (d.growth == growthByFields),
		"tasks":       implements[taskReferrer](b) == (d.tasks != noTasks),
		"masks":       implements[secretCarrier](b) == (d.masking == masked) && (d.masking != masked || d.tasks != noTasks),
		"auditAction": implements[actionSelector](b) == (action == actionByFields),
		"auditTarget": implements[auditTargeter](b) == (scope == ofAccess || scope == ofTarget) || scope == ofRegistry,
		"reopens":     implements[reopener](b) || d.growth != ReopensWork || scope != ofExecution,
	} {
		if !agrees {
			problems = append(problems, "the row disagrees with the method "+method)
		}
	}
	return problems
}

func TestEveryCommandDeclaresEveryProperty(t *testing.T) {
	for typ, k := range numbers {
		for _, problem := range declarationProblems(commands[k]) {
			t.Errorf("%v: %s", typ, problem)
		}
		// Release 0.1.0 has the numbers below RaiseVersion, which is itself proposed at Version1.
		if k > kindOf(&RaiseVersion{}) && RequiredFeature(newBody(uint64(k))).Since <= Version1 {
			t.Errorf("%v declares no State version, but older nodes cannot read it", typ)
		}
	}
}

func TestIncompleteDeclarationIsRejected(t *testing.T) {
	for want, change := range map[string]func(*declaration){
		"feature is unset":                        func(d *declaration) { d.feature = nil },
		"urgency is unset":                        func(d *declaration) { d.urgency = 0 },
		"growth is unset":                         func(d *declaration) { d.growth = 0 },
		"tasks is unset":                          func(d *declaration) { d.tasks = 0 },
		"masking is unset":                        func(d *declaration) { d.masking = 0 },
		"audit is unset":                          func(d *declaration) { d.audit = audit{} },
		"audit is incomplete":                     func(d *declaration) { d.audit = audit{scope: ofTask} },
		"the row disagrees with the method tasks": func(d *declaration) { d.tasks = noTasks },
		"the row disagrees with the method masks": func(d *declaration) { d.masking = notMasked },
	} {
		d := *declarationOf(&CompleteTask{})
		change(&d)
		if got := declarationProblems(d); !slices.Contains(got, want) {
			t.Errorf("got the problems %q, want %q", got, want)
		}
	}
}

// visitFields calls f with the path and the address of every task id, text and byte slice under v.
func visitFields(v reflect.Value, path string, f func(path string, field any)) {
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[TaskID]() || kind == reflect.String || kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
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
func checkFields(t *testing.T, exempt map[string]string, accepts func(b Body, field any) bool) {
	t.Helper()
	unused := maps.Clone(exempt)
	for typ, k := range numbers {
		b := newBody(uint64(k))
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
	checkFields(t, exempt, func(b Body, field any) bool {
		id, isID := field.(*TaskID)
		if !isID || !implements[taskReferrer](b) {
			return !isID
		}
		serial++
		id.Serial = serial
		refs := tasksOf(b.(taskReferrer))
		return refs.id == *id || refs.localStep != nil && refs.localStep.Task == *id || len(refs.leases) > 0 && refs.leases[0].Task == *id
	})
}

func TestEveryTextOfAReportIsMaskedOrExempt(t *testing.T) {
	isMasked := func(b Body, field any) bool {
		m, ok := FieldsToMask(b)
		return ok && (field == m.Output || field == m.Reason || len(m.Chunks) > 0 && field == &m.Chunks[0] || len(m.Lines) > 0 && field == &m.Lines[0].Text ||
			len(m.Notes) > 0 && field == &m.Notes[0].Reason)
	}
	checkFields(t, unmaskedFields, func(b Body, field any) bool {
		_, hasLease := reflect.TypeOf(b).Elem().FieldByName("Lease")
		if _, isID := field.(*TaskID); isID || !IsWorkerReport(b) && !hasLease {
			return true
		}
		if c, ok := b.(*AdvanceFunction); ok {
			if c.Then = ThenContinue; field == &c.Reason { // only a failure has a reason
				c.Then = ThenFail
			}
		}
		encrypted := false
		if c, ok := b.(referenceCarrier); ok {
			key := *referenceKeyField(c)
			*referenceKeyField(c) = nil // as in a worker's report
			defer func() { *referenceKeyField(c) = key }()
			encrypted = field == &key.Name || field == &key.Value
			payloadsOf(b).each(func(p *[]byte) { encrypted = encrypted || field == p })
		}
		return encrypted || isMasked(b, field)
	})
	for _, then := range []Then{ThenReturn, ThenFail} {
		if c := (&AdvanceFunction{Then: then}); !isMasked(c, &c.Payload) {
			t.Errorf("the output of a function that ends with %d is not masked", then)
		}
	}
}

func TestEveryPayloadOfACommandIsDeclared(t *testing.T) {
	checkFields(t, opaqueFields, func(b Body, field any) bool {
		data, ok := field.(*[]byte)
		if !ok {
			return true
		}
		source, ok := DocumentOf(b)
		declared := ok && &source[0] == &(*data)[0]
		payloadsOf(b).each(func(p *[]byte) { declared = declared || p == data })
		if withPayloads(b, func([]byte) []byte { return nil }); *data == nil {
			t.Errorf("withPayloads has modified a %T instead of its copy", b)
		}
		return declared
	})
}

func TestGrowthCanDependOnFields(t *testing.T) {
	id := TaskID{Exec: ExecID{Hi: 1}, Serial: 1}
	for b, want := range map[Body]Growth{
		&Bulk{Verb: BulkRetry}:                             ReopensWork,
		&Bulk{Verb: BulkDelete}:                            NoGrowth,
		&UpdateTask{Task: id, ExtendLease: true}:           NoGrowth,
		&UpdateTask{Task: id, Status: TaskStatusCompleted}: FinishesWork,
		&UpdateTask{Ref: "a", Status: TaskStatusCompleted}: AddsToWork,
		&AdvanceFunction{Calls: []Call{{}}}:                AddsToWork,
		&AdvanceFunction{Then: ThenReturn}:                 FinishesWork,
	} {
		if got := GrowthOf(b); got != want {
			t.Errorf("%+v: got the growth %d, want %d", b, got, want)
		}
	}
}

func TestPropertiesOfStartsAndReportsDoNotAllocate(t *testing.T) {
	s, patterns := New(0), []string{"a"}
	for _, c := range everyCommand() {
		b := c.Body
		if !IsWorkerReport(b) && !implements[*StartExecution](b) {
			continue
		}
		if got := testing.AllocsPerRun(100, func() {
			_, _, _, _, _ = c.Urgent(), RequiredFeature(b), GrowthOf(b), NeedsPrincipal(b), mostOf(b)
			_, _ = FieldsToMask(b)
			_ = s.taken(b)
			if !implements[*UpdateTask](b) { // it builds a rejection, because its task does not exist
				_ = s.checkQueues(b, patterns)
				_, _ = s.describe(b, &Intervention{})
			}
		}); got != 0 {
			t.Errorf("%T: got %v allocations, want 0", b, got)
		}
	}
}
