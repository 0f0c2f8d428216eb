package apply

import (
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// callbacks is the callback table, through which lower packages call higher ones. Every State points to it.
// state.Callbacks documents each field.
var callbacks = state.Callbacks{
	Lifecycle:          &LifecycleTable,
	DoCommand:          DoCommand,
	RunItem:            RunItem,
	Unarchive:          archive.Unarchive,
	RetryNeedsPlan:     repair.RetryNeedsPlan,
	HasForwardOnlyWork: repair.HasForwardOnlyWork,
	ChildOfCall:        function.ChildOfCall,
	FinishCall:         function.FinishCall,
	ContinueStop:       function.ContinueStop,
	CloseRequests:      function.CloseRequests,
}
