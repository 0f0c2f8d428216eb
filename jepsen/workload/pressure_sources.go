package workload

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// source is a request that enlarges State. In its path and bodies, $N is a unique number, $ID and $TASK identify a
// target execution and its first task, $NODE is the address of a node of the run, and $PAD is the padding.
// $CALLBACK is the path of the target's callback URL.
type source struct {
	// commands names the state machine commands that the request causes, separated by spaces. It omits those of other sources.
	commands string
	// path is an RPC, or a REST path if it starts with a slash. The body of an RPC omits the outer braces.
	path, body string
	kib        int    // size of the padding
	extra      int    // additional requests in each round
	burst      int    // further requests that follow each request, until one is refused
	target     string // the definition of the executions that receive the requests
	finished   bool   // the targets are terminated first
	paused     bool   // the targets are paused first
	awaited    bool   // the request starts an execution that completes without a signal
	entity     bool   // the request stores the state of the entity with the key $N
	// remove is the RPC that deletes the stored object, and removeBody has its fields other than the name.
	remove, removeBody string
}

// The definitions of the pressure workload.
const (
	pressureGate  = "pressure_gate"  // waits for one signal
	pressureHold  = "pressure_hold"  // waits until it is terminated
	pressureTask  = "pressure_task"  // runs a task with a large result after a signal
	pressureCalls = "pressure_calls" // calls steps with large arguments, streams and results after a signal
	pressureInbox = "pressure_inbox" // keeps signals, and finally returns their numbers
	pressureSmall = "pressure_small" // calls a small step after a signal
	pressureSaga  = "pressure_saga"  // fails, and so does its compensation
	pressureJob   = "pressure_job"   // runs a script and a schema check on the leader after a signal
	pressureDesk  = "pressure_desk"  // answers its kept requests after a signal
	pressureHook  = "pressure_hook"  // waits for a callback
	pressurePark  = "pressure_park"  // has a parked call, and then waits until it is terminated
	pressureStall = "pressure_stall" // like pressurePark, but forward-only
	pressureStore = "pressure_store" // an entity type with large states
)

const (
	padded       = `"{\"n\":$N,\"pad\":\"$PAD\"}"`
	paddedObject = `{"n":$N,"pad":"$PAD"}`
	onTarget     = `"executionId":"$ID",`
	openGate     = onTarget + `"ref":"gate"`
	gateTask     = `{"name":"gate","taskReferenceName":"gate","type":"WAIT"}`
	holdTask     = gateTask + `,{"name":"b","taskReferenceName":"b","type":"WAIT"},{"name":"c","taskReferenceName":"c","type":"WAIT"}`
)

// named returns the body of a request that stores a document with a unique name.
func named(fields string) string {
	return `"source":` + strconv.Quote(`{"name":"pressure_$N",`+fields+`}`)
}

// sources must cover every command that can enlarge State. A test compares them with the command table, and lists the
// exceptions. Variables are never spilled, so their bursts fill the memory within a few rounds and keep it full.
// Without the bursts, the nodes would spend most of the run on snapshots of spilled data.
var sources = []source{
	{commands: "StartExecution", path: "ExecutionService/Start", body: `"name":"pressure_gate","input":` + padded, kib: 60, extra: 1},
	{commands: "Piece", path: "ExecutionService/Start", body: `"name":"pressure_gate","input":` + padded, kib: 2400},
	{commands: "Signal", path: "ExecutionService/Signal", body: onTarget + `"ref":"kept","output":` + padded, kib: 480, extra: 3, target: pressureInbox},
	{commands: "PushMessage", path: "ExecutionService/PushMessage", body: onTarget + `"body":` + padded, kib: 240, target: pressureHold},
	{commands: "SetVariables", path: "ExecutionService/SetVariables", body: onTarget + `"variables":` + padded, kib: 200, target: pressureHold},
	{commands: "Bulk", path: "ExecutionService/Bulk", body: `"verb":"SET_VARIABLES","executionIds":["$ID"],"input":` + padded, kib: 200, target: pressureHold},
	{commands: "UpdateTask", path: "TaskService/Update", body: openGate + `,"status":"IN_PROGRESS","output":` + padded, kib: 200, target: pressureHold},
	{commands: "AppendLogs", path: "/api/tasks/$TASK/log", body: "$PAD", kib: 200, target: pressureHold},
	{commands: "SkipTask", path: "ExecutionService/Skip", body: onTarget + `"ref":"c","output":` + padded, kib: 60, target: pressureHold},
	{commands: "JumpTo", path: "ExecutionService/Jump", body: onTarget + `"ref":"b","input":` + padded, kib: 60, target: pressureHold},
	{commands: "UpgradeExecution", path: "ExecutionService/Upgrade", body: onTarget + `"version":2,"input":` + padded, kib: 60, target: pressureHold},
	{commands: "RerunExecution", path: "ExecutionService/Rerun", body: onTarget + `"workflowInput":` + padded, kib: 200, target: pressureHold, finished: true},
	{commands: "RestartExecution RecallExecution", path: "ExecutionService/Restart", body: `"executionId":"$ID"`, target: pressureHold, finished: true},
	{commands: "RetryExecution", path: "ExecutionService/Retry", body: `"executionId":"$ID"`, target: pressureHold, finished: true},
	{commands: "CompensateExecution", path: "ExecutionService/Compensate", body: `"executionId":"$ID"`, target: pressureSaga},
	{commands: "ResumeExecution", path: "ExecutionService/Resume", body: `"executionId":"$ID"`, target: pressureHold, paused: true},
	{commands: "TerminateExecution", path: "ExecutionService/Terminate", body: onTarget + `"reason":"$N"`, target: pressureHold},
	{commands: "CancelExecution", path: "ExecutionService/Cancel", body: onTarget + `"reason":"$N"`, target: pressureHold},
	{commands: "Decide", path: "ExecutionService/Decide", body: `"executionId":"$ID"`, target: pressureHold},
	{commands: "FinishJob AnswerSchemaCheck", path: "ExecutionService/Signal", body: openGate, target: pressureJob},
	{commands: "AnswerCondition ResolveKeys", path: "EventService/Publish", body: `"event":"conductor:keyed","messageId":"$N","payload":` + padded},
	{commands: "CompleteTask FailTask ProgressTask", path: "ExecutionService/Signal", body: openGate, target: pressureTask},
	{commands: "AdvanceFunction AppendChunks CheckpointTask", path: "ExecutionService/Signal", body: openGate, target: pressureCalls},
	{path: "/call/pressure_note?wait=0s", body: paddedObject, kib: 120},
	{path: "ExecutionService/Start", kib: 120, target: pressureDesk, awaited: true,
		body: `"name":"pressure_desk.ask","input":` + strconv.Quote(`{"id":"$ID","payload":`+paddedObject+`}`)},
	{path: "ExecutionService/Start", kib: 120, awaited: true, entity: true,
		body: `"name":"pressure_store.put","input":` + strconv.Quote(`{"entityKey":"$N","n":$N,"pad":"$PAD"}`)},
	{commands: "SetEntity", path: "EntityService/Set", body: `"type":"pressure_store","key":"$N","state":` + padded, kib: 200, entity: true},
	{commands: "CompleteCallback", path: "$CALLBACK", body: paddedObject, kib: 240, target: pressureHook},
	{commands: "ResolveParked", path: "TaskService/ResolveParked", body: onTarget + `"action":"COMPLETE","ref":"pressure_outage","result":` + padded, kib: 240, target: pressurePark},
	{commands: "ResolveCall", path: "ExecutionService/Resolve", body: onTarget + `"action":"RESULT","call":"pressure_outage","result":` + padded, kib: 240, target: pressureStall},
	{commands: "PublishEvent", path: "EventService/Publish", body: `"event":"conductor:pressure","messageId":"$N","payload":` + padded, kib: 200},
	{commands: "RunSchedule", path: "ScheduleService/Run", body: `"name":"pressure"`},
	{commands: "PutDefinition", path: "DefinitionService/Apply", body: named(`"version":1,"description":"$PAD","tasks":[` + gateTask + `]`), kib: 120,
		remove: "DefinitionService/Delete", removeBody: `,"version":1`},
	{commands: "RegisterFunction", path: "FunctionService/Register", body: `"name":"pressure_$N","version":1`, remove: "DefinitionService/Delete", removeBody: `,"version":1`},
	{commands: "SetTriggers", path: "FunctionService/Register", kib: 20, remove: "DefinitionService/Delete", removeBody: `,"version":1`,
		body: `"name":"pressure_$N","version":1,"triggers":{"triggers":[{"name":"t","cron":{"expression":"0 0 1 1 *","input":` + padded + `}}]}`},
	{commands: "SetStepDefaults", path: "FunctionService/RegisterSteps", body: `"steps":[{"name":"pressure_$N","retries":1}]`, remove: "DefinitionService/DeleteTaskType"},
	{commands: "DeclareFields", path: "FunctionService/RegisterSteps", body: `"steps":[{"name":"declared_$N","fields":{"input":"{}"}}]`},
	{commands: "RegisterBuild", path: "BuildService/Register", body: `"name":"pressure/$N","steps":[{"name":"unused_$N","retries":1}]`},
	{commands: "RegisterApplication", path: "BuildService/RegisterApplication", body: `"name":"pressure-named","steps":["named_$N"]`},
	{commands: "DeclareSteps", path: "FunctionService/RegisterSteps", body: `"steps":[{"name":"undone_$N","compensation":"undo"}]`},
	{commands: "PromoteBuild", path: "BuildService/Promote", body: `"name":"pressure/first","force":true`},
	{commands: "PutTaskType", path: "DefinitionService/Apply", body: named(`"retryCount":1,"description":"$PAD"`), kib: 30, remove: "DefinitionService/DeleteTaskType"},
	{commands: "PutSecret", path: "SettingService/PutSecret", body: `"name":"pressure_$N","value":"$PAD"`, kib: 30, remove: "SettingService/DeleteSecret"},
	{commands: "PutVariable", path: "SettingService/PutVariable", body: `"name":"pressure_$N","value":"$PAD"`, kib: 63, extra: 3, burst: 256,
		remove: "SettingService/DeleteVariable"},
	{commands: "PutSchema", path: "SchemaService/Put", body: named(`"type":"JSON","data":{"description":"$PAD"}`), kib: 60, remove: "SchemaService/Delete"},
	{commands: "PutSchedule PlanSchedule", path: "ScheduleService/Put", kib: 60, remove: "ScheduleService/Delete",
		body: named(`"cronExpression":"0 0 0 1 1 *","startWorkflowRequest":{"name":"pressure_note","input":{"pad":"$PAD"}}`)},
	{commands: "PutHandler", path: "EventService/PutHandler", kib: 60, remove: "EventService/DeleteHandler",
		body: named(`"event":"conductor:unused","actions":[{"action":"start_workflow","start_workflow":{"name":"pressure_note","input":{"pad":"$PAD"}}}]`)},
	{commands: "PutWebhook", path: "EventService/PutWebhook", kib: 30, remove: "EventService/DeleteWebhook",
		body: named(`"verifier":"header","header":"X-Key","secret":"unused","description":"$PAD"`)},
	{commands: "PutListener", path: "ListenerService/Put", kib: 30, remove: "ListenerService/Delete",
		body: named(`"sink":"webhook:unused_$N","active":false,"description":"$PAD"`)},
	{commands: "PutIntegration", path: "IntegrationService/Put", kib: 30, remove: "IntegrationService/Delete",
		body: named(`"type":"webhook","enabled":false,"configuration":{"url":"https://$NODE"},"description":"$PAD"`)},
	{commands: "PutPolicy", path: "DefinitionService/Apply", remove: "PolicyService/Delete",
		body: `"source":` + strconv.Quote(`{"policy":"pressure_$N","taskTypes":["unused_$N"],"concurrency":1}`)},
	{commands: "HoldKey", path: "PolicyService/Open", body: `"name":"pressure","key":"$N","holdMillis":3600000`},
	{commands: "SetRetention", path: "RetentionService/Set", body: `"rule":{"definition":"unused_$N","number":1}`},
	{commands: "PutToken", path: "ClusterService/CreateToken", body: `"ttlSeconds":3600`},
	{commands: "PutAccount", path: "AccessService/PutAccount", body: `"name":"pressure_$N"`, remove: "AccessService/DeleteAccount"},
	{commands: "IssueToken", path: "AccessService/IssueToken", body: `"account":"pressure"`},
	{commands: "PutRole", path: "AccessService/PutRole", body: `"name":"pressure_$N","permissions":["execution.read"]`, remove: "AccessService/DeleteRole"},
	{commands: "PutBinding", path: "AccessService/PutBinding", body: `"binding":{"subject":"account:pressure","role":"worker","patterns":["unused_$N"]}`},
	{commands: "PutProvider", path: "ProviderService/Put", body: named(`"issuer":"https://$NODE/$N","audiences":["pawl"]`), remove: "ProviderService/Delete"},
}

// pressureHandlers are event handlers. The second one needs the script engine for its condition, and the archive for its key.
var pressureHandlers = []string{
	`{"name":"pressure","event":"conductor:pressure","active":true,
		"actions":[{"action":"start_workflow","start_workflow":{"name":"pressure_note","input":{"pad":"${pad}"}}}]}`,
	`{"name":"keyed","event":"conductor:keyed","active":true,"condition":"new Date($.n) > 0",
		"actions":[{"action":"start_workflow","start_workflow":{"name":"pressure_note","idempotencyKey":"k","idempotencyStrategy":"RETURN_EXISTING"}}]}`,
}

var pressureDocuments = []string{
	`{"name":"pressure_result","retryCount":3,"retryDelaySeconds":0}`,
	`{"name":"pressure_outage","retryCount":0,"park":true}`,
	`{"name":"pressure_gate","version":1,"tasks":[` + gateTask + `],"outputParameters":{"n":"${workflow.input.n}"}}`,
	`{"name":"pressure_hold","version":1,"tasks":[` + holdTask + `],"outputParameters":{"n":0}}`,
	`{"name":"pressure_hold","version":2,"tasks":[` + holdTask + `],"outputParameters":{"n":0}}`,
	`{"name":"pressure_task","version":1,"tasks":[` + gateTask + `,{"name":"pressure_result","taskReferenceName":"r"}],"outputParameters":{"n":0}}`,
	`{"name":"pressure_note","version":1,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`,
	`{"name":"pressure_saga","version":1,"tasks":[{"name":"pressure_pass","taskReferenceName":"a","pawl":{"compensation":{"name":"pressure_fail"}}},
		{"name":"pressure_fail","taskReferenceName":"b"}]}`,
	`{"name":"pressure_job","version":1,"outputSchema":{"name":"job","type":"JSON","data":{"type":"object"}},"tasks":[` + gateTask + `,
		{"name":"j","taskReferenceName":"j","type":"INLINE","retryCount":3,"inputParameters":{"evaluatorType":"javascript","expression":"new Array(30000).join('x')"}}]}`,
	`{"policy":"pressure","taskTypes":["unused"],"key":"${workflow.input.key}","concurrency":1}`,
}

func padding(kib int) string { return strings.Repeat("x", kib<<10) }

// handlePressure registers the code that the targets run.
func handlePressure(w *pawl.Worker) {
	handleInteractions(w)
	var snoozed sync.Map
	pawl.Handle(w, "pressure_result", func(_ context.Context, t *pawl.Task[struct{}]) (map[string]string, error) {
		switch _, again := snoozed.LoadOrStore(t.ID, true); {
		case t.Attempt > 1:
			return map[string]string{"pad": padding(480)}, nil
		case !again:
			return nil, pawl.Snooze(time.Second)
		}
		return nil, errors.New("a planned failure")
	})
	pawl.Handle(w, "pressure_pass", func(context.Context, *pawl.Task[struct{}]) (numbered, error) { return numbered{}, nil })
	pawl.Handle(w, "pressure_fail", func(context.Context, *pawl.Task[struct{}]) (numbered, error) {
		return numbered{}, pawl.Terminal(errors.New("a planned failure"))
	})
	// A failed stream is terminal, so that a retry cannot hide it.
	echo := pawl.NewStep("pressure_echo", func(ctx context.Context, in string) (string, error) {
		if err := errors.Join(pawl.Emit(ctx, in), pawl.Checkpoint(ctx, in[:len(in)/4]), pawl.Flush(ctx)); err != nil && !errors.Is(err, pawl.ErrLeaseLost) && ctx.Err() == nil {
			return "", pawl.Terminal(err)
		}
		return in, nil
	})
	outage := pawl.NewStep("pressure_outage", func(context.Context, struct{}) (paddedState, error) {
		return paddedState{}, errors.New("a planned failure")
	})
	parks := func(c *pawl.Context, _ struct{}) (struct{}, error) {
		outage.Must(c, struct{}{})
		return pawl.WaitFor[struct{}](c, "gate")
	}
	w.Add(outage, pawl.NewFunction(pressurePark, parks), pawl.NewDurable(pressureStall, parks))
	w.Add(echo, pawl.NewFunction(pressureInbox, readInbox))
	for name, kib := range map[string]int{pressureCalls: 120, pressureSmall: 1} {
		w.Add(pawl.NewFunction(name, func(c *pawl.Context, _ struct{}) (int, error) {
			_, err := pawl.WaitFor[struct{}](c, "gate")
			return len(echo.Must(c, echo.Must(c, padding(kib)))), err
		}))
	}
}

// numbered is the part of a padded payload that identifies it.
type numbered struct {
	N int64 `json:"n"`
}

// readInbox waits for the gate, and returns the numbers of its kept signals. The number 0 marks the last signal.
func readInbox(c *pawl.Context, _ struct{}) (out struct{ Numbers []int64 }, err error) {
	if _, err := pawl.WaitFor[struct{}](c, "gate"); err != nil {
		return out, err
	}
	for {
		signal, err := pawl.WaitFor[numbered](c, "kept")
		if err != nil || signal.N == 0 {
			return out, err
		}
		out.Numbers = append(out.Numbers, signal.N)
	}
}
