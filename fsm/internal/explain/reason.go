package explain

import (
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

// Reason says one thing that a task or an execution waits for, with what is known of it.
// Fields that do not go with its kind are zero.
type Reason struct {
	Kind string // one of the Why words
	Text string // the same for people, at most MaxText bytes apart from the commands in Advice
	// Advice has the commands that Text recommends for a forward-only function, a build or a policy.
	Advice []advice.Command
	// Parts is set for a stall or a retry delay of a forward-only execution.
	Parts *TextParts
	// Task is the task that it is said of, or with serial 0 an execution as a whole; Ref
	// is the reference name of that task, with the suffix of its iteration.
	Task types.TaskID
	Ref  string
	// Depth is 0 for what was asked about and n for what waits n executions below it.
	Depth int
	Until types.Millis // when it is over by itself; 0 when no time ends it
	Count int          // how many are ahead, missing, open, allowed or left to do; tries of a job
	Queue command.Queue
	Type  string // the task type whose limit holds
	// Policy and Key name the policy whose rule holds, and its key. Key is empty if the policy has none.
	Policy, Key string
	// Of are tasks, or with serial 0 executions: the child that is waited for, those that
	// hold what is waited for; at most MaxNamed.
	Of []types.TaskID
	// Names are the reference names of the steps that are waited for, at most MaxNamed.
	Names []string
	// Caller and Function identify the function whose workers must run a queued own step.
	Caller   command.CallerID
	Function string
	// Owners explains which workers may run a queued task, if a named application is involved.
	Owners advice.Text
	// StalledRetry means that the queued task may not use the last quarter of a worker's slots.
	StalledRetry bool
	// Remedy is set for a stall or an unknown outcome of a forward-only execution.
	Remedy *Remedy
	// Location is the source line that has made the waiting call, if the SDK has reported it.
	Location string

	// awaitsReplay means that a replay, which may correct the arguments of the stalled call, is queued or running.
	awaitsReplay bool
}

// TextParts has the parts of a reason's text that clients show separately.
type TextParts struct {
	Summary   string // the first sentence
	Details   string // the other sentences, with all commands
	LastError string
	HasRun    bool // false if the call has no attempt, and therefore no last error
}

// saying returns the reason with a text that may recommend commands; see advice.Join.
func (r Reason) saying(parts ...any) Reason {
	text := advice.Join(parts...)
	r.Text, r.Advice = text.Words, text.Commands
	return r
}

// withParts returns the reason with the text that consists of p and details.
func (r Reason) withParts(p TextParts, details advice.Text) Reason {
	p.Details, r.Parts = details.Words, &p
	if !p.HasRun {
		return r.saying(p.Summary, " ", details)
	}
	return r.saying(p.Summary, " ", details, " Last error: ", p.LastError)
}

// IsLastingStall reports whether r describes a stall that probably needs a deployment or an operator. After any other
// stall, a worker with other code may be about to continue.
func (r *Reason) IsLastingStall() bool {
	return r.Kind == WhyStalled && !r.awaitsReplay && (r.Until != 0 || len(r.Names) > 0)
}

// The kinds of reasons, which say what a task or an execution waits for. Their values are part of the API. The package
// state declares the kinds for limits and the agenda.
const (
	WhyEnded       = "ended"        // nothing: it is over
	WhyClosing     = "closing"      // its execution has ended, and what it left behind is being swept
	WhyPaused      = "paused"       // somebody to resume the execution
	WhyFault       = "fault"        // somebody to look at a fault of the machine, and to resume the execution
	WhyStuck       = "stuck"        // nothing: all that is open waits for each other
	WhySweep       = "sweep"        // the sweep that puts records in order after a verb
	WhyDue         = "due"          // the next entry: its time has come
	WhyHeld        = "held"         // its execution to go on: it has its own part done, or not begun
	WhySchema      = "schema"       // the check of its input or output against a schema
	WhyQuota       = "quota"        // a part of the quota of its definition
	WhyDelayed     = "delayed"      // the end of its delay
	WhyBackoff     = "backoff"      // the end of the delay of a further attempt
	WhyCallback    = "callback"     // the end of the time that its worker asked for
	WhyQueuePaused = "queue_paused" // somebody to resume its queue
	WhyBehind      = "behind"       // the tasks that are ahead of it in its queue
	WhyNoWorker    = "no_worker"    // a worker with a free slot
	WhyLeased      = "leased"       // the report of its worker
	WhyJob         = "job"          // work of the server itself, such as a script
	WhyMembers     = "members"      // the steps that a join names
	WhyNever       = "never"        // steps to which no open task leads
	WhyIteration   = "iteration"    // the iteration of a loop
	WhyChild       = "child"        // the execution that it started
	WhyTimer       = "timer"        // a time
	WhySignal      = "signal"       // a signal, or an update from outside
	WhyUpdate      = "update"       // an update from outside
	WhyMessage     = "message"      // a message to its execution
	WhyWebhook     = "webhook"      // what a webhook brings, or an update from outside
	WhyCalls       = "calls"        // one of a suspended function's calls to end
	WhyStalled     = "stalled"      // a function or a call whose code cannot continue
	WhyEntity      = "entity"       // the lock of its entity

	// WhyCompensating waits for the compensations of a JSON execution that has failed, timed out or was canceled.
	WhyCompensating = "compensating"

	// These are notes about an execution; it does not wait for them.
	WhyUnreadMessages      = "unread_messages"      // it has messages that no task has read
	WhyFailureWorkflow     = "failure_workflow"     // its failure workflow was started, or could not be
	WhyCanceling           = "canceling"            // it is a function that was asked to stop
	WhyKeptSignals         = "kept_signals"         // it has signals for WAIT steps that have not started
	WhyUnknownOutcome      = "unknown_outcome"      // it has continued with new input while a call had an unknown outcome
	WhyRemainingEffects    = "remaining_effects"    // it is forward-only, and has ended without success
	WhyUnreadableSignal    = "unreadable_signal"    // it is forward-only, and its code could not read a signal
	WhySuppliedResult      = "supplied_result"      // it has stalled after an operator's result, which can still be replaced
	WhyEarlierError        = "earlier_error"        // a keyed call has received the error of an earlier execution
	WhyBlockingStep        = "blocking_step"        // a completed step keeps a keyed call from replacing it
	WhyPreventedCalls      = "prevented_calls"      // a final cancellation has kept calls from running
	WhyMissingCompensation = "missing_compensation" // remote calls lack the compensations of their steps' owners
	WhyCaughtCancel        = "caught_cancel"        // it is forward-only, and has continued after a cancellation
)

// The kinds of reasons for requests and callbacks.
const (
	WhyRequest     = "request"      // a function waits for a request, or a request waits for its function
	WhyCallbackURL = "callback_url" // a function waits for a POST to a callback URL
)

// WhyStartDelay is the kind of reason for an execution that waits for the end of its start delay.
const WhyStartDelay = "start_delay"

// Explanation says what an execution waits for.
type Explanation struct {
	Status types.Status
	// Reasons are those of the execution as a whole, then of its open tasks by serial.
	Reasons []Reason
	// More says that it has more open tasks than are explained.
	More bool
}
