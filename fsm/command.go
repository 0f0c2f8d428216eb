package fsm

import (
	"reflect"

	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of commands. They hold before a command is appended and are checked once
// more when it is decoded, by the same code.
const (
	// MaxCommandBytes bounds one encoded command in an entry.
	MaxCommandBytes = 1 << 20
	// MaxLargeBytes bounds a start or a report, which may come in pieces: a payload, and the rest.
	MaxLargeBytes = MaxPayload + MaxCommandBytes
	// MaxName bounds names: of definitions, task types, queues, workers, keys.
	MaxName = 255
	// MaxReason bounds reasons; longer ones are cut, as workers send stack traces.
	MaxReason = 500
	// MaxPriority is the highest priority of an execution; 0 is the lowest.
	MaxPriority = 99
	// MaxExtensions bounds the leases that one ExtendLeases renews.
	MaxExtensions = 1024
	// MaxDomains bounds the entries of a start's task-to-domain map.
	MaxDomains = 256
)

// Command asks the machine for one change. It is immutable once proposed.
type Command struct {
	RequestID RequestID
	// Principal is the subject that sends the command. It is set only if NeedsPrincipal says so.
	Principal string
	Stamp     AccessStamp
	Body      Body
	// Proof says what has been checked of the payload in Body. It is no part of what the
	// command asks for: a repeated request may bring another.
	Proof Proof
	// Outside says likewise what was found outside of State.
	Outside Outside
	// Reason is kept in the Intervention of a Body that has no reason of its own. Like the two
	// before, it may differ when a request is repeated. Programs before Version4 cannot read it.
	Reason string
	// Caller is the trace context of the sender, or nil. It may differ when a request is repeated, and binaries
	// before Tracing cannot read it.
	Caller *SpanContext
	// malformed is set by Decode for a command of a known kind whose bytes are wrong:
	// it is refused at its index, the same on every node.
	malformed error
}

// Body is what a command asks for: one of the command types of this package.
type Body interface {
	fields(f *store.Codec)
	validate() *Rejection
	// do is what it does to State, or why that cannot be done.
	do(s *State) (Result, *Rejection)
}

// kind numbers commands in entries.
type kind uint8

// commands makes an empty command of each kind. A number is for ever, and those between
// may have been used.
var commands = [...]func() Body{
	1:  empty[StartExecution],
	2:  empty[CompleteTask],
	3:  empty[FailTask],
	4:  empty[ProgressTask],
	5:  empty[UpdateTask],
	6:  empty[ExtendLeases],
	7:  empty[ReturnLease],
	8:  empty[PauseExecution],
	9:  empty[ResumeExecution],
	10: empty[TerminateExecution],
	11: empty[Signal],
	12: empty[PutDefinition],
	13: empty[DeleteDefinition],
	14: empty[PutTaskType],
	15: empty[DeleteTaskType],
	16: empty[PauseQueue],
	17: empty[ResumeQueue],
	18: empty[BeginTerm],
	19: empty[RaiseIncarnation],
	20: empty[FinishJob],
	21: empty[RestartExecution],
	22: empty[RetryExecution],
	23: empty[RerunExecution],
	24: empty[SkipTask],
	25: empty[JumpTo],
	26: empty[SetVariables],
	27: empty[ResetCallbacks],
	28: empty[Decide],
	29: empty[DeleteExecution],
	30: empty[Bulk],
	31: empty[PushMessage],
	32: empty[PutSecret],
	33: empty[DeleteSecret],
	34: empty[PutVariable],
	35: empty[DeleteVariable],
	40: empty[PutSchedule],
	41: empty[DeleteSchedule],
	42: empty[PauseSchedule],
	43: empty[ResumeSchedule],
	44: empty[PlanSchedule],
	45: empty[RunSchedule],
	48: empty[PublishEvent],
	49: empty[PutHandler],
	50: empty[DeleteHandler],
	51: empty[AnswerCondition],
	52: empty[PutWebhook],
	53: empty[DeleteWebhook],
	56: empty[PutSchema],
	57: empty[DeleteSchema],
	58: empty[AnswerSchemaCheck],
	60: empty[PutIntegration],
	61: empty[DeleteIntegration],
	64: empty[PutListener],
	65: empty[DeleteListener],
	66: empty[ForgetNotices],
	70: empty[AppendLogs],
	71: empty[UpgradeExecution],
	72: empty[RaiseVersion],
	73: empty[HoldSchedules],
	74: empty[PutToken],
	75: empty[AdmitMember],
	76: empty[ChangeMember],
	77: empty[SetStay],
	78: empty[RecallExecution],
	79: empty[SetRetention],
	80: empty[CutRetention],
	81: empty[AssignTask],
	82: empty[EscalateTask],
	83: empty[Piece],
	84: empty[AcceptLoss],
	85: empty[ResolveKeys],
	86: empty[AdvanceFunction],
	87: empty[CancelExecution],
	88: empty[RegisterFunction],

	89: empty[AppendChunks],
	90: empty[PutPolicy],
	91: empty[DeletePolicy],
	92: empty[HoldKey],
	93: empty[SetClusterSize],
	94: empty[SetTracing],
	95: empty[MarkSpansSent],

	100: empty[RequireKey],
	101: empty[SetAccessMode],
	102: empty[PutAccount],
	103: empty[DeleteAccount],
	104: empty[IssueToken],
	105: empty[RevokeTokens],
	106: empty[SetTokenStatus],
	107: empty[PutRole],
	108: empty[DeleteRole],
	109: empty[PutBinding],
	110: empty[DeleteBinding],
	111: empty[PutProvider],
	112: empty[DeleteProvider],
	113: empty[ReencryptSecret],
	114: empty[RecordOperation],
	115: empty[RecordDenials],
	116: empty[SetAuditSink],
	117: empty[AcknowledgeAudit],
}

func empty[T any, B interface {
	*T
	Body
}]() Body {
	return B(new(T))
}

// newBody makes an empty command, nil for a kind that there is not.
func newBody(k uint64) Body {
	if k >= uint64(len(commands)) || commands[k] == nil {
		return nil
	}
	return commands[k]()
}

// numbers has the kind of each type of command.
var numbers = func() map[reflect.Type]kind {
	m := make(map[reflect.Type]kind, len(commands))
	for k := range commands {
		if b := newBody(uint64(k)); b != nil {
			m[reflect.TypeOf(b)] = kind(k)
		}
	}
	return m
}()

func kindOf(b Body) kind { return numbers[reflect.TypeOf(b)] }
