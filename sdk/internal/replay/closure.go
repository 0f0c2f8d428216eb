package replay

import (
	"fmt"
	"slices"
	"strings"
)

// Seek replays until the code has made the recorded call ref, and all branches wait. It delivers no later result, so
// the call's closure sees the variables as they were at the call. ref must be open, and the machine must not have run.
func (m *Machine) Seek(ref string) {
	m.target = m.open[ref]
	for _, list := range [...]*recordList{&m.guards, &m.cleanups, &m.callbacks, &m.rejections} { // The run stops before the later ones.
		*list = slices.DeleteFunc(*list, func(r *record) bool { return r.Id > m.target.Id })
	}
	m.repeating.Store(true)
	m.Run()
}

// Closure returns the Future.Closure of an open inline step, or the reason why it must not run. Only the driver may call it.
func (m *Machine) Closure(ref string) (closure any, reason string) {
	if reason := m.Fault(); reason != "" {
		return nil, reason
	}
	r := m.open[ref]
	switch {
	case r == nil || r.future == nil || r.future.Closure == nil || m.end != nil:
		return nil, "the replay does not call the inline step " + ref + "; restore the call, or " +
			m.advice("rerun the execution from it", "use `pawl execution resolve`")
	case r.future.byPlace && (r.CompensatedBy != "" || m.registeredByPlace):
		return nil, fmt.Sprintf("the function calls the inline step %s with another input than the recorded call %s, so a recorded "+
			"compensation would not match its effect; restore the input, or guard the change with Since", r.Name, ref)
	case r.future.byPlace && !strings.HasSuffix(r.Name, ".model"): // A deployment may change an agent's model or prompt.
		return nil, "the input of the inline step " + ref + " has changed, so other work would use its idempotency key; " +
			"restore the input, or guard the change with Since"
	}
	return r.future.Closure, ""
}

// paused reports whether the run must deliver no result for now.
func (m *Machine) paused() bool {
	return m.target != nil && m.target.future != nil || m.config.Offline != nil && m.config.Offline.Paused()
}
