package conductor

import (
	"crypto/rand"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

// change takes a command to the machine. Its request id makes it safe to ask again when the
// outcome of a try is not known.
func (a *API) change(c *call, body fsm.Body) (fsm.Outcome, error) {
	warnings, err := a.deps.Changes.Warnings(c.ctx, body)
	if err != nil {
		return fsm.Outcome{}, err
	}
	out, err := a.deps.Changes.Change(c.ctx, newRequestID(), body)
	if text := fsm.StartWarning(body, out.Result); text != "" {
		warnings = append(warnings, text)
	}
	if err == nil {
		c.warn(append(warnings, planWarnings(out.Result)...))
	}
	return out, err
}

// planWarnings returns the summaries of the plans that need confirmation or have warnings.
func planWarnings(res fsm.Result) (texts []string) {
	if text := res.Plan.Warning(); text != "" {
		texts = append(texts, text)
	}
	for _, item := range res.Items {
		if text := item.Plan.Warning(); text != "" {
			texts = append(texts, "execution "+item.Exec.String()+": "+text)
		}
	}
	return texts
}

// confirmation returns the query parameter confirm, which Conductor does not have.
func (c *call) confirmation() fsm.Confirmation { return fsm.Confirmation{Confirm: c.text("confirm")} }

// maxWarningBytes bounds the Warning headers of a response: nginx allows 4 KiB for all headers by default.
const maxWarningBytes = 2 << 10

// maxWarningText shortens a long summary, so that the first warning fits into maxWarningBytes with its escapes.
const maxWarningText = 1600

// warn adds Warning headers, as Kubernetes does. Conductor's response bodies have no field for warnings.
func (c *call) warn(warnings []string) {
	for _, text := range warnings {
		value := "299 - " + strconv.QuoteToASCII(text[:min(len(text), maxWarningText)])
		if len(strings.Join(c.w.Header().Values("Warning"), "Warning: "))+len(value) > maxWarningBytes {
			return
		}
		c.w.Header().Add("Warning", value)
	}
}

func newRequestID() (id fsm.RequestID) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}

// report is change for what does no harm when it is done twice.
func (a *API) report(c *call, body fsm.Body) (fsm.Outcome, error) {
	return a.deps.Changes.Change(c.ctx, fsm.RequestID{}, body)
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
