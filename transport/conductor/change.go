package conductor

import (
	"crypto/rand"

	"github.com/pawlhq/pawl/fsm"
)

// change takes a command to the machine. Its request id makes it safe to ask again when the
// outcome of a try is not known.
func (a *API) change(c *call, body fsm.Body) (fsm.Outcome, error) {
	return a.deps.Changes.Change(c.ctx, &fsm.Command{RequestID: newRequestID(), Body: body})
}

func newRequestID() (id fsm.RequestID) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}

// report is change for what does no harm when it is done twice.
func (a *API) report(c *call, body fsm.Body) (fsm.Outcome, error) {
	return a.deps.Changes.Change(c.ctx, &fsm.Command{Body: body})
}

// view gives the state with everything that was acknowledged before the call.
func (a *API) view(c *call) (fsm.View, error) { return a.deps.Views.Linearizable(c.ctx) }

// viewOf is view for a call about one execution, which may have left State.
func (a *API) viewOf(c *call, id fsm.ExecID) (fsm.View, error) {
	v, err := a.view(c)
	if err != nil {
		return v, err
	}
	if v, err = v.With(id, a.deps.Views.Past(c.ctx, v)); err != nil {
		return v, err
	}
	return v, a.deps.Views.Reserve(c.ctx, v.ExecutionSize(id, false))
}

// reserver is Views.Reserve for fsm.Query.
func (a *API) reserver(c *call) func(int) error {
	return func(payloadBytes int) error { return a.deps.Views.Reserve(c.ctx, payloadBytes) }
}
