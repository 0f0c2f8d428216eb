package fsm

import "cmp"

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
	Unproven          Code = "unproven"       // a schema is enforced on the payload: see SchemaCheck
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

// Problem is one thing wrong with a document or request.
type Problem struct {
	Path    string // of the field, e.g. tasks[0].inputParameters.total
	Message string // what is wrong and what is allowed
	Legacy  string // see def.Problem
}

// Rejection is why a command was refused. It is a value that the machine returns, the
// same on every node; a refused command has changed nothing.
type Rejection struct {
	Code      Code
	Message   string
	Field     string    // the field at fault, when one is
	Problems  []Problem // of a document, when there are several
	Exec      ExecID    // AlreadyExists: the execution that has the key; NotFound: the one that is not in State
	Task      TaskID
	Got, Want Lease // StaleLease
	// RetryAfter is set if the same command may succeed after this time.
	RetryAfter Millis `json:",omitempty"`
	// Conductor is Conductor's wording of Message, if it has one. Its clients match on it, so
	// Conductor's API returns it and failure reasons store it.
	Conductor string
	// Plan is set if a repair was refused only because this plan was not confirmed.
	Plan *RepairPlan `json:",omitempty"`

	version7 string // the wording that State stores before plainMessages, if it differs
}

// Error gives the message, or the first problem when there is no message.
func (r *Rejection) Error() string {
	if r.Message == "" && len(r.Problems) > 0 {
		return r.Problems[0].Path + ": " + r.Problems[0].Message
	}
	return r.Message
}

func reject(code Code, parts ...string) *Rejection {
	return &Rejection{Code: code, Message: join(parts...)}
}

func badField(field string, parts ...string) *Rejection {
	return &Rejection{Code: Malformed, Field: field, Message: field + ": " + join(parts...)}
}

// plainMessages is the version from which State stores the current wording of Pawl's own messages.
const plainMessages = Version8

// inConductor sets Conductor's wording.
func (r *Rejection) inConductor(parts ...string) *Rejection {
	r.Conductor = join(parts...)
	return r
}

// inVersion7 sets the wording that earlier versions store. Every rejection of a bulk operation, a start
// or a task update needs it when its text changes, because old logs must replay to the same digest.
func (r *Rejection) inVersion7(parts ...string) *Rejection {
	r.version7 = join(parts...)
	return r
}

// ConductorMessage returns the message for clients of Conductor's API.
func (r *Rejection) ConductorMessage() string { return cmp.Or(r.Conductor, r.Error()) }

// storedMessage returns the message of a rejection as State stores it in a failure reason.
func (s *State) storedMessage(r *Rejection) string {
	if s.since(plainMessages) {
		return r.ConductorMessage()
	}
	return r.version7Message()
}

// version7Message returns the message that State stores before plainMessages.
func (r *Rejection) version7Message() string { return cmp.Or(r.version7, r.ConductorMessage()) }

// storedReason is storedMessage followed by all problems.
func (s *State) storedReason(r *Rejection) string {
	text := s.storedMessage(r)
	for _, p := range r.Problems {
		text = join(text, "; ", p.Path, ": ", cmp.Or(p.Legacy, p.Message))
	}
	return text
}

// wording selects the text that State stores at its version.
func (s *State) wording(current, version7 string) string {
	if s.since(plainMessages) {
		return current
	}
	return version7
}

func quote(name string) string { return join(`"`, name, `"`) }

// join concatenates; the machine has no use for fmt, whose output may change.
func join(parts ...string) string {
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	b := make([]byte, 0, n)
	for _, p := range parts {
		b = append(b, p...)
	}
	return string(b)
}
