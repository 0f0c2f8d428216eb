package apply

import (
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// doItem is the agenda table: it calls the function for the kind of an item, and reports whether work is left. The
// first switch has the kinds that need no execution. An item of another kind is dropped if its execution no longer
// exists.
func doItem(s *state.State, i state.Item) (again bool) {
	switch i.Kind {
	case state.ItemQuota:
		return dispatch.RetuneMoreQuotas(s, i)
	case dispatch.ItemWakeLimits:
		return dispatch.WakeMoreLimits(s, i)
	case dispatch.ItemHashKeys:
		return dispatch.HashMoreKeys(s, i)
	case dispatch.ItemFailWaiting:
		return flow.FailAtOpenCircuit(s, i)
	case state.ItemOpenSweep:
		return deploy.ContinueOpenSweep(s, i)
	case state.ItemResolveParked:
		return function.ResolveParkedCalls(s, *s.ParkedResolution)
	case dispatch.ItemAdmitMore:
		return dispatch.AdmitMore(s, i)
	case dispatch.ItemDeadlock:
		flow.BreakDeadlock(s, state.LimitKey(i.Cursor))
		return false
	case state.ItemCallDelivered:
		return function.StartNextCall(s, i)
	case state.ItemBuffered:
		return trigger.RunBuffered(s, i)
	case trigger.ItemReleaseSchedules:
		return trigger.ReleaseSchedules(s, i)
	case state.ItemDeliver:
		return trigger.DeliverMore(s, i)
	case deploy.ItemShareMasks:
		return deploy.ShareMoreMasks(s, i)
	case deploy.ItemCollectBuilds, deploy.ItemMarkQueues, deploy.ItemSweepQueues:
		return deploy.Collect(s, i)
	case archive.ItemDormant:
		return archive.StartOldStays(s, i)
	}
	e, ok := s.Executions.Get(i.Exec)
	if !ok {
		return false
	}
	switch i.Kind {
	case state.ItemAdvance:
		return flow.ContinueHeldRun(s, e)
	case state.ItemBegin:
		function.BeginChild(s, e)
	case state.ItemExpand:
		return expandMore(s, e, i)
	case state.ItemAct:
		return function.RunSystemTask(s, e, i)
	case state.ItemClose:
		return closeMore(s, e, i)
	case state.ItemEnd:
		function.EndChild(s, e, i.Reason)
	case state.ItemReport:
		return function.ReportToParentOrWait(s, e, i)
	case state.ItemFailure:
		flow.StartFailureWorkflow(s, e)
	case state.ItemCancel:
		return function.CancelMore(s, e, i)
	case function.ItemForce:
		return function.ForceCancelMore(s, e, i)
	case state.ItemAdmit:
		flow.BeginAdmitted(s, e.ID)
	case state.ItemEntityDeadlock:
		function.BreakEntityDeadlock(s, e)
	case state.ItemJoined:
		return function.FinishJoiningTask(s, e, i)
	default:
		return doSweep(s, e, i)
	}
	return false
}

// doSweep continues the table of doItem.
func doSweep(s *state.State, e *state.Execution, i state.Item) (again bool) {
	switch i.Kind {
	case function.ItemFlushOutbox:
		return function.FlushOutbox(s, e, i)
	case function.ItemContinueStalled, function.ItemReleaseRepeats:
		return function.ContinueStalled(s, e, i)
	case state.ItemRevive:
		return repair.ReviveMore(s, e, i)
	case state.ItemRetry:
		return repair.RetryChild(s, e, i)
	case state.ItemOrphan:
		function.EndChild(s, e, i.Reason)
	case state.ItemPurge:
		return archive.Purge(s, e, i)
	case state.ItemCallbacks, repair.ItemRetryNow:
		return repair.EndDelays(s, e, i)
	default:
		panic("fsm: agenda item of unknown kind")
	}
	return false
}
