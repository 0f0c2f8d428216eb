package def

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// The step types of durable functions. A definition may contain the first two; only calls have the others.
const (
	FunctionType = "$function"
	StepType     = "$step"
	SignalType   = "$signal"
	ValueType    = "$value"
	SendType     = "$send"

	CompensationType = "$compensation"
	CancellationType = "$cancellation"
)

// FunctionRef is the reference name of a function's own step.
const FunctionRef = "$function"

// CancellationRef is the reference name of a function's first cancellation record.
const CancellationRef = "$cancel"

// CallKind is the kind of a call that a function makes. The numbers are stored.
type CallKind uint8

// The kinds of calls.
const (
	CallStep         CallKind = 1 + iota // a step that is declared in an SDK
	CallTask                             // a task for any worker, or a built-in task
	CallChild                            // a child execution
	CallStart                            // a detached execution
	CallSleep                            // a timer
	CallSignal                           // a wait for a signal
	CallValue                            // a recorded value
	CallState                            // a change of the execution's variables
	CallCompensation                     // the registration of a compensation
	CallCancellation                     // a request to stop, which only the server records
	CallRequest                          // a wait for a request
	CallReply                            // the reply to a request
	CallCallback                         // a wait for a POST to a callback URL
	CallSend                             // a signal to another execution
)

// HasEffect reports whether a call of this kind can change something outside its execution.
func (k CallKind) HasEffect() bool { return k <= CallStart || k == CallSend }

// Immediate reports whether a call of this kind ends in the command that makes it, without a journal entry.
func (k CallKind) Immediate() bool { return k >= CallValue && k <= CallCompensation || k == CallReply }

// FunctionQueue returns the task type of one version of a function.
func FunctionQueue(name string, version int32) string {
	return name + ".v" + strconv.Itoa(int(version))
}

// ParseFunctionQueue is the inverse of FunctionQueue. It does not check that the function exists.
func ParseFunctionQueue(queue string) (name string, version int32, ok bool) {
	at := strings.LastIndex(queue, ".v")
	if at < 0 {
		return "", 0, false
	}
	n, err := strconv.ParseInt(queue[at+2:], 10, 32)
	name, version = queue[:at], int32(n)
	return name, version, err == nil && version > 0 && FunctionQueue(name, version) == queue
}

// FunctionDefinition returns the definition that a worker registers for a function.
func FunctionDefinition(name string, version int32) []byte {
	return singleStep(name, version, stepSource(FunctionQueue(name, version), FunctionRef, FunctionType))
}

// JobDefinition returns the inline definition that runs one step with the execution's input.
func JobDefinition(step string) []byte { return singleStep(step, 1, stepSource(step, step, StepType)) }

// IsJob reports whether a definition is exactly that of a job.
func IsJob(source []byte) bool {
	return len(source) > 0 && bytes.Equal(source, JobDefinition(nameMember(source)))
}

func nameMember(object []byte) string {
	name, _ := expr.Get(object, "name")
	text, _ := expr.Unquote(name)
	return text
}

func singleStep(name string, version int32, step []byte) []byte {
	b := expr.AppendString([]byte(`{"name":`), name)
	b = strconv.AppendInt(append(b, `,"version":`...), int64(version), 10)
	return append(append(append(b, `,"tasks":[`...), step...), "]}"...)
}

func stepSource(name, ref, typ string) []byte {
	b := expr.AppendString([]byte(`{"name":`), name)
	b = expr.AppendString(append(b, `,"taskReferenceName":`...), ref)
	return append(expr.AppendString(append(b, `,"type":`...), typ), '}')
}

// IsBuiltIn reports whether a name is a step type that the server knows, instead of a user's task type.
func IsBuiltIn(name string) bool {
	// All built-in types start with a capital letter, which excludes most names without a search.
	return name != "" && 'A' <= name[0] && name[0] <= 'Z' && (kindOf(name) != Worker || Served(name))
}

// callableKinds are the built-in kinds that a function may call as a task. The others are control flow, have a
// call kind of their own, or act on other executions with more rights than a worker has.
var callableKinds = []Kind{Worker, Call, Human, Inline, Jq, AwaitWebhook}

// CallableTypes lists the built-in types of callableKinds for error messages.
const CallableTypes = "HTTP, HTTP_POLL, EVENT, KAFKA_PUBLISH, HUMAN, INLINE, JSON_JQ_TRANSFORM, WAIT_FOR_WEBHOOK, and the LLM and MCP types"

// Callable reports whether a function may call a task with this name.
func Callable(name string) bool {
	return name != "SIMPLE" && !reserved(name) && slices.Contains(callableKinds, kindOf(name))
}

// CallPlan returns the plan of all calls with one kind and name. Node 0 is their step.
func CallPlan(kind CallKind, name string) *Plan {
	n := Node{
		Ref: name, Name: name, Called: kind, Next: EndBranch, Retries: -1,
		Loop: None, In: None, Default: None, JoinOf: None, ForkOf: None,
	}
	switch kind {
	case CallStep:
		n.Type = StepType
	case CallTask:
		if n.Type = "SIMPLE"; IsBuiltIn(name) {
			n.Type, n.Kind = name, kindOf(name)
		}
	case CallChild:
		n.Type, n.Kind = "SUB_WORKFLOW", SubWorkflow
	case CallStart:
		n.Type, n.Kind = "START_WORKFLOW", StartWorkflow
	case CallSend:
		n.Type, n.Kind = SendType, UpdateTask
	case CallSleep:
		n.Type, n.Kind = "WAIT", Wait
	case CallSignal:
		n.Type, n.Kind = SignalType, Wait
	case CallRequest:
		n.Type, n.Kind = ReceiveType, Wait
	case CallCallback:
		n.Type, n.Kind = CallbackType, Wait
	case CallReply:
		n.Type, n.Kind = ReplyType, Noop
	case CallValue:
		n.Type, n.Kind = ValueType, Noop
	case CallState:
		n.Type, n.Kind = "SET_VARIABLE", SetVariable
	case CallCompensation: // it must not be mistaken for a run of the step
		n.Type, n.Kind, n.Name = CompensationType, Noop, "compensate."+name
	case CallCancellation:
		n.Type, n.Kind, n.Name = CancellationType, Noop, "$"+name
	}
	if !kind.HasEffect() || kind == CallSend { // a task type that has the name of a signal must not limit the wait
		n.Embedded = &TaskType{Listened: true, TimeoutPolicy: Retry}
	}
	n.Written = stepSource(n.Name, name, n.Type)
	return &Plan{Name: name, Nodes: []Node{n}, First: EndBranch}
}

// InCode reports whether the step is a function or a declared step, which need no registered task type.
func (n *Node) InCode() bool { return n.Type == FunctionType || n.Type == StepType }

// codeRules checks a step of type $function or $step. It returns false for any other step, and where those
// types are not allowed.
func (p *parser) codeRules(s *step) bool {
	if s.typ != FunctionType && s.typ != StepType || !p.allowsCode {
		return false
	}
	if reserved(s.name) {
		p.add(s.at.member("name"), "found "+quote(s.name)+reservedText)
	}
	if s.typ == FunctionType && s.ref != FunctionRef {
		p.add(s.at.member("taskReferenceName"), "found "+quote(s.ref)+"; a step of type $function must have the reference name $function")
	}
	if s.typ == FunctionType && expr.Count(s.raw("inputParameters")) > 0 {
		p.add(s.at.member("inputParameters"), "must be empty, because a function receives the execution's input")
	}
	if s.typ == FunctionType && (s.flag("optional", false) || s.flag("permissive", false) || s.cache != nil) {
		p.add(s.at, "a step of type $function cannot be optional, permissive or cached")
	}
	p.code = append(p.code, s)
	return true
}

// codeWholeRules checks that a function is the only step of its definition.
func (p *parser) codeWholeRules() {
	for _, s := range p.code {
		if s.typ == FunctionType && len(p.all) > 1 {
			p.add(s.at, "a step of type $function must be the only step of its definition")
		}
	}
}

// markCode sets the fields of a plan that concern functions and jobs.
func (p *parser) markCode(plan *Plan) {
	plan.Entity, plan.EntityProblems = p.entity, p.entityProblems
	for _, s := range p.code {
		plan.InCode = append(plan.InCode, Problem{
			Path:    s.at.member("name").String(),
			Message: "steps of type " + s.typ + " are unavailable until all nodes are upgraded",
			Legacy:  "found " + quote(s.typ) + "; names that begin with $ are the server's own",
		})
		plan.Function = s.typ == FunctionType
		plan.Nodes[s.node].WholeInput = len(p.all) == 1 && expr.Count(s.raw("inputParameters")) == 0
	}
}

// codeDefaults holds the policy of steps or of functions for the fields that a task type does not set.
type codeDefaults struct{ retries, maxDelay int32 }

var (
	stepDefaults     = codeDefaults{retries: 5, maxDelay: 60}
	functionDefaults = codeDefaults{retries: 30, maxDelay: 600}
)

// codeResponseTimeout is in seconds. It is short because the SDKs renew their leases.
const codeResponseTimeout = 10

// The task types of a step and of a function without a registered one. They are read only.
var (
	DefaultStep     = stepDefaults.apply(TaskType{Listened: true, BackoffScale: 1}, record{})
	DefaultFunction = functionDefaults.apply(TaskType{Listened: true, BackoffScale: 1}, record{})
)

// apply returns t with these defaults in the fields that rec does not set.
func (d codeDefaults) apply(t TaskType, rec record) *TaskType {
	if rec.raw("retryCount") == nil {
		t.RetryCount = d.retries
	}
	if rec.raw("retryDelaySeconds") == nil {
		t.RetryDelay = 1
	}
	if rec.raw("retryLogic") == nil {
		t.RetryLogic = Exponential
	}
	if rec.raw("maxRetryDelaySeconds") == nil {
		t.MaxRetryDelay = max(d.maxDelay, t.RetryDelay)
	}
	if rec.raw("responseTimeoutSeconds") == nil {
		t.ResponseTimeout = codeResponseTimeout
	}
	if rec.raw("timeoutPolicy") == nil {
		t.TimeoutPolicy = Retry
	}
	return &t
}

// For returns the variant of a task type that applies to a step.
func (t *TaskType) For(n *Node) *TaskType {
	switch {
	case t.asStep == nil:
	case n.Type == StepType:
		return t.asStep
	case n.Type == FunctionType:
		return t.asFunction
	}
	return t
}

// EndsFunction reports whether the timeout of a call ends the function's execution. The task type must ask
// for that explicitly.
func (t *TaskType) EndsFunction() bool {
	return t.TimeoutPolicy == TimeOutWorkflow && t.namesPolicy
}

// IsTriggerMetadata reports whether a schedule or an event handler adds a member with this name to every input.
func IsTriggerMetadata(name string) bool {
	switch name {
	case "_startedByScheduler", "_scheduledTime", "_executedTime", "_executionId", "_schedulerCron", "conductor.event.messageId", "conductor.event.name":
		return true
	}
	return false
}
