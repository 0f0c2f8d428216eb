package command

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// Rejection is why a command was refused. It is a value that the machine returns, the
// same on every node; a refused command has changed nothing.
type Rejection struct {
	Code      Code
	Message   string
	Field     string       // the field at fault, when one is
	Problems  []Problem    // of a document, when there are several
	Exec      types.ExecID // AlreadyExists: the execution that has the key; NotFound: the one that is not in State
	Task      types.TaskID
	Got, Want Lease // StaleLease
	// RetryAfter is set if the same command may succeed after this time.
	RetryAfter types.Millis `json:",omitempty"`
	// Conductor is Conductor's wording of Message, if it has one. Its clients match on it, so
	// Conductor's API returns it and failure reasons store it.
	Conductor string
	// Plan is set if a repair was refused only because this plan was not confirmed.
	Plan *types.RepairPlan `json:",omitempty"`
	// Advice has the commands that Message recommends. State does not store it, so a repeated request may lack it.
	Advice []advice.Command `json:",omitempty"`

	version7 string // the wording that State stores before PlainMessages, if it differs
}

// Problem is one thing wrong with a document or request.
type Problem struct {
	Path    string // of the field, e.g. tasks[0].inputParameters.total
	Message string // what is wrong and what is allowed
	Legacy  string // see def.Problem
}

// Code classifies a Rejection. Codes are stored by nobody and may be renamed.
type Code string

// The rejections. Transport maps each to a wire code in one table.
const (
	NotFound          Code = "not_found"
	AlreadyExists     Code = "already_exists"
	Conflict          Code = "conflict"    // the state does not allow it
	StaleLease        Code = "stale_lease" // another lease is newer, or the task has ended
	Busy              Code = "busy"        // a sweep is under way: ask again
	Malformed         Code = "malformed"   // a field is wrong
	InvalidDefinition Code = "invalid_definition"
	NoDefinition      Code = "no_definition"
	TooLarge          Code = "too_large"
	Duplicate         Code = "duplicate_request" // request id used with other content
	NothingWaits      Code = "nothing_waits"
	Faulted           Code = "faulted"   // the machine caught a fault of its own and rolled back
	Exhausted         Code = "exhausted" // a bound of State is reached
	NotRestartable    Code = "not_restartable"
	NothingToRetry    Code = "nothing_to_retry"
	Unproven          Code = "unproven"       // a schema is enforced on the payload: see registry.SchemaCheck
	NotMigratable     Code = "not_migratable" // Problems say which steps cannot go over to a version
	Unsearched        Code = "unsearched"     // an idempotency key was not looked up outside of State: see Outside
	Reconsider        Code = "reconsider"     // the Stamp is outdated; the API boundary decides again
	Forbidden         Code = "forbidden"      // the task is outside Stamp.Queues
)

// Codes lists every Code, for tests that must meet each.
func Codes() []Code {
	return []Code{NotFound, AlreadyExists, Conflict, StaleLease, Busy, Malformed, InvalidDefinition, NoDefinition,
		TooLarge, Duplicate, NothingWaits, Faulted, Exhausted, NotRestartable, NothingToRetry, Unproven, NotMigratable, Unsearched,
		Reconsider, Forbidden}
}

// Reject returns a rejection whose message is the concatenation of parts.
func Reject(code Code, parts ...string) *Rejection {
	return &Rejection{Code: code, Message: Join(parts...)}
}

// BadField returns a Malformed rejection for a field. Its message is the field name, a colon and the concatenation of
// parts.
func BadField(field string, parts ...string) *Rejection {
	return &Rejection{Code: Malformed, Field: field, Message: field + ": " + Join(parts...)}
}

// RejectTooLarge returns a TooLarge rejection that states the size of a value and its limit, in bytes.
func RejectTooLarge(what string, size, most int) *Rejection {
	return Reject(TooLarge, "the ", what, " takes ", Itoa(int64(size)), " bytes; at most ", Itoa(int64(most)), " are allowed")
}

func tooMany(field string, n, limit int) *Rejection {
	return BadField(field, "has ", Itoa(int64(n)), " entries; at most ", Itoa(int64(limit)), " are allowed")
}

// Invalid turns the problems of a document into a rejection.
func Invalid(problems []def.Problem) *Rejection {
	r := Reject(InvalidDefinition, "the definition is not valid")
	for _, p := range problems {
		r.Problems = append(r.Problems, Problem(p))
	}
	return r
}

// Error gives the message, or the first problem when there is no message.
func (r *Rejection) Error() string {
	if r.Message == "" && len(r.Problems) > 0 {
		return r.Problems[0].Path + ": " + r.Problems[0].Message
	}
	return r.Message
}

// Advise appends strings, commands and texts to the message, as advice.Join does.
func (r *Rejection) Advise(parts ...any) *Rejection {
	text := advice.Join(parts...)
	r.Message, r.Advice = r.Message+text.Words, append(r.Advice, text.Commands...)
	return r
}

// InConductor sets Conductor's wording.
func (r *Rejection) InConductor(parts ...string) *Rejection {
	r.Conductor = Join(parts...)
	return r
}

// InVersion7 sets the wording that earlier versions store. Every rejection of a bulk operation, a start
// or a task update needs it when its text changes, because old logs must replay to the same digest.
func (r *Rejection) InVersion7(parts ...string) *Rejection {
	r.version7 = Join(parts...)
	return r
}

// ConductorMessage returns the message for clients of Conductor's API.
func (r *Rejection) ConductorMessage() string { return cmp.Or(r.Conductor, r.Error()) }

// Version7Message returns the message that State stores before PlainMessages.
func (r *Rejection) Version7Message() string { return cmp.Or(r.version7, r.ConductorMessage()) }

// Unsearched reports whether r, which may be nil, asks for evidence from the archive.
func (r *Rejection) Unsearched() bool { return r != nil && r.Code == Unsearched }

// NeedsFunctionWorker reports whether an ordinary worker was refused because the task is a function.
func (r *Rejection) NeedsFunctionWorker() bool {
	return r.Code == Conflict && strings.HasSuffix(r.Message, ServeAdvice)
}

// ServeAdvice describes the program that can run a function. NeedsFunctionWorker matches it at the end of a message.
const ServeAdvice = "the program that declares it and calls serve() (Serve in Go)"

// The state machine cannot try other repairs while it rejects one. Its rejection therefore ends with a referral to
// `pawl execution why`, which the API replaces with the result of dry runs.

// RepairAdviceIsChecked is the State version from which rejections have referrals, and plans have warnings.
const RepairAdviceIsChecked = Version19

const (
	referralPrefix = "; `pawl execution why "
	referralSuffix = "` names the safest repair"
)

// RepairReferral returns the end of a message that refers to the safest repair of an execution.
func RepairReferral(id types.ExecID) string { return Join(referralPrefix, id.String(), referralSuffix) }

// CutRepairReferral returns the message without its RepairReferral, and the execution that the referral names. It
// reports whether r, which may be nil, ends with a referral.
func (r *Rejection) CutRepairReferral() (problem string, id types.ExecID, found bool) {
	if r == nil {
		return "", id, false
	}
	rest, found := strings.CutSuffix(r.Message, referralSuffix)
	at := strings.LastIndex(rest, referralPrefix)
	if !found || at < 0 {
		return r.Message, id, false
	}
	task, err := types.ParseID(rest[at+len(referralPrefix):])
	return rest[:at], task.Exec, err == nil
}
