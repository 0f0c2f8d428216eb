package model

import "slices"

// Method models one call of an entity's method whose caller may stop waiting. The zero value is an open call that is not strict.
type Method struct {
	Strict bool
	Calls  []*MethodCall
	// Interrupted means that the method has received a cancellation.
	Interrupted bool

	abandoned, completed bool
}

// MethodCallKind is the kind of a MethodCall.
type MethodCallKind int

// The values of MethodCallKind.
const (
	PlainStep       MethodCallKind = iota // a step without a compensation
	CompensatedStep                       // a step that declares its compensation
	QueuedStep                            // a step that no worker takes
	MessageWait                           // a wait for a signal that never arrives
	DetachedCall
)

// MethodCall is a call that a Method has made.
type MethodCall struct {
	Ref  string
	Kind MethodCallKind
	// Open means that the call has no result, and Declined that it has failed with a terminal error.
	Open, Declined bool
}

// StopWaiting records that the caller no longer waits for the method.
func (m *Method) StopWaiting() {
	m.abandoned = true
	irreversible := m.has(func(c *MethodCall) bool { return c.Kind == PlainStep && !c.Declined })
	m.Interrupted = m.Interrupted || !m.Strict || !irreversible
	m.Report()
}

// Report records that the method's code has processed all results and made its next calls.
func (m *Method) Report() {
	waits := m.has(func(c *MethodCall) bool { return c.Open && c.Kind == MessageWait })
	works := m.has(func(c *MethodCall) bool { return c.Open && c.Kind != MessageWait })
	m.Interrupted = m.Interrupted || m.abandoned && waits && !works
}

// Complete commits the method.
func (m *Method) Complete() { m.completed = true }

// Delivered returns the detached calls that have reached their target, in order.
func (m *Method) Delivered() []string {
	return m.refs(func(c *MethodCall) bool { return c.Kind == DetachedCall && (m.completed || !m.Strict) })
}

// Remaining returns the effects that the method and its caller list after the end. compensated means that the compensations have run.
func (m *Method) Remaining(compensated bool) []string {
	return m.refs(func(c *MethodCall) bool {
		stands := c.Kind == PlainStep || c.Kind == CompensatedStep && !compensated || c.Kind == DetachedCall && !m.Strict
		return stands && !c.Declined && !m.completed
	})
}

func (m *Method) has(match func(*MethodCall) bool) bool { return slices.ContainsFunc(m.Calls, match) }

func (m *Method) refs(match func(*MethodCall) bool) (refs []string) {
	for _, c := range m.Calls {
		if match(c) {
			refs = append(refs, c.Ref)
		}
	}
	return refs
}
