package view

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// CallbackInfo describes a callback with respect to one body.
type CallbackInfo struct {
	State function.CallbackState
	// HasBody means that the callback holds this body.
	HasBody bool
	// Strict means that the function is strict.
	Strict bool
	// ListsRepeat means that a command.CompleteCallback would add this body to the execution's list of repeats.
	ListsRepeat bool
	// Problem is the reason for which a worker has recently rejected this body, or "".
	Problem string
}

// CallbackToken returns the 16 secret bytes of the URL that c asks for. All attempts of all steps get the same token, so
// a retry sends the same request to its provider. It returns nil if State has no secret or no such callback.
func (v View) CallbackToken(c *command.IssueCallback) []byte {
	s := StateOf(v)
	if e, found := s.Find(c.Task.Exec); found && s.ValueSecret != "" {
		if t, ok := function.CallbackNamed(s, e, c.Ref); ok {
			// After a restore, another branch can create a callback with the same id and handle. The creation time keeps
			// the old URL from completing it.
			first := s.TaskAt(e, s.CallOf(t).ID.Serial)
			return dispatch.DeriveWorkID(command.WorkID{}, 0, command.Join("callback token", s.ValueSecret, first.ID.String(), c.Handle), uint64(first.FirstScheduled)).Bytes()
		}
	}
	return nil
}

// Callback returns the state of the callback that c would complete.
func (v View) Callback(c *command.CompleteCallback) CallbackInfo {
	s := StateOf(v)
	t, ok := function.CallbackWithToken(s, c)
	if !ok {
		return CallbackInfo{}
	}
	body := state.RawData(command.CanonicalPayload(c.Body)).Bytes()
	e, hash := s.ExecOf(t), store.HashPayload(body)
	info := CallbackInfo{State: function.StateOfCallback(s, t), HasBody: function.HasCallbackBody(t, body), Strict: flow.HasStrictReceiver(s, e)}
	info.ListsRepeat = s.Since(flow.RepeatsCompareBodies) && info.State == function.CallbackCompleted && !info.HasBody &&
		!slices.ContainsFunc(e.UncertainCalls().Newest, func(x state.UncertainCall) bool { return x.ID == c.Task.Serial && x.Exec.IsZero() })
	for _, x := range s.CallOf(t).Call.Reception.Rejections {
		if x.Hash == hash {
			info.Problem = x.Reason
		}
	}
	return info
}
