package fsm

// callbacks lists the calls from a lower layer of the state machine to a higher one. The constructor of State supplies
// them. Each one weakens the order of the layers, so add one only with a reason.
type callbacks struct {
	// lifecycle has the rules of each operation. Starts and ends run the rules of all features.
	lifecycle *[opCount][]lifecycleRule
	// doCommand applies any command. Steps, event handlers and bulk operations issue commands of their own.
	doCommand func(*State, Body) (Result, *Rejection)
	// runItem runs any agenda item. Some operations must finish queued work before they continue.
	runItem func(*State, item) (again bool)
	// unarchive runs before any change to an execution that was loaded from the archive.
	unarchive func(*State, *execution)
	// retryNeedsPlan reports whether the automatic retry of a child would need a repair plan that an operator confirms.
	retryNeedsPlan func(*State, *execution, *task) bool

	// The control flow calls the remaining functions where a durable function differs from a JSON workflow.

	// childOfCall returns the plan and the arguments of a function's child, or the reason why it cannot start.
	childOfCall func(*State, *execution, *task) (*plan, childArgs, string)
	// finishCall retries a call whose attempt has ended, or adds its result to the journal.
	finishCall func(*State, *run, *task)
	// continueStop ends a stopping function once it has nothing left to wait for.
	continueStop func(*State, *run)
	// closeRequests moves or fails the requests of a function that has ended.
	closeRequests func(*State, *execution) (more bool)
}

// engine has the callbacks of every State.
var engine = callbacks{
	lifecycle:      &lifecycleTable,
	doCommand:      (*State).doCommand,
	runItem:        (*State).runItem,
	unarchive:      (*State).unarchive,
	retryNeedsPlan: (*State).retryNeedsPlan,
	childOfCall:    (*State).childOfCall,
	finishCall:     (*State).finishCall,
	continueStop:   (*State).continueStop,
	closeRequests:  (*State).closeRequests,
}
