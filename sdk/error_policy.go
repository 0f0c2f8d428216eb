package pawl

import "fmt"

// ErrorPolicy determines how a call of a forward-only function treats an error that is not terminal. With the zero
// value, the call waits for a fix or for an operator. OnError panics for any value other than zero and Raise.
type ErrorPolicy string

// Raise returns the error to the calling function.
const Raise ErrorPolicy = "raise"

// OnError returns a copy of the step with an error policy. With Raise, a call returns a *CallError when the step
// reaches its retry limit, which is five retries by default. Use it where the function handles the failure:
//
//	if _, err := sendSMS.OnError(pawl.Raise).Call(c, text); pawl.CallFailed(err) {
//		sendMail.Must(c, text)
//	} else if err != nil {
//		return "", err
//	}
//
// A recorded call keeps its policy after a deployment. Classic functions and jobs ignore the option. Registering the
// copy with Compensate stalls the function, because no code can receive the error of a compensation.
func (s *Step[In, Out]) OnError(policy ErrorPolicy) *Step[In, Out] {
	changed := *s
	changed.raise = policy.raises()
	return &changed
}

// OnError returns a copy of the step with an error policy; see Step.OnError.
func (s *InlineStep[Out]) OnError(policy ErrorPolicy) *InlineStep[Out] {
	return &InlineStep[Out]{s.step.OnError(policy)}
}

// OnError sets the error policy for the calls of the task type; see Step.OnError.
func (t TaskType[In, Out]) OnError(policy ErrorPolicy) DomainTask[In, Out] {
	return t.withOptions().OnError(policy)
}

// OnError is like TaskType.OnError.
func (t DomainTask[In, Out]) OnError(policy ErrorPolicy) DomainTask[In, Out] {
	t.target.raise = policy.raises()
	return t
}

// OnError sets the error policy of Call, Go and Detach; see Step.OnError. A forward-only caller always receives a
// child's terminal error, cancellation or time limit. With Raise, it also receives any other failure, such as a
// termination. The policy does not apply to the child's own calls.
func (t Target[In, Out]) OnError(policy ErrorPolicy) Target[In, Out] {
	t.raise = policy.raises()
	return t
}

// OnError returns a Target for calls of f with an error policy; see Target.OnError.
func (f *Function[In, Out]) OnError(policy ErrorPolicy) Target[In, Out] {
	return f.asTarget().OnError(policy)
}

// OnError returns a Target for calls of the workflow with an error policy; see Target.OnError.
func (d Definition[In, Out]) OnError(policy ErrorPolicy) Target[In, Out] {
	return d.asTarget().OnError(policy)
}

// OnError sets the error policy of Send. Without Raise, a forward-only function waits for an operator if the signal
// cannot be delivered.
func (t SignalTarget[T]) OnError(policy ErrorPolicy) SignalTarget[T] {
	t.raise = policy.raises()
	return t
}

func (p ErrorPolicy) raises() bool {
	if p != "" && p != Raise {
		panic(fmt.Sprintf("pawl: %s: the argument of OnError is %q; use pawl.Raise", declarationLocation(), p))
	}
	return p == Raise
}

// checkCompensationPolicy stalls a function that registers a compensation with Raise.
func (c *Context) checkCompensationPolicy(name string, raise bool) {
	if raise {
		c.machine.Stall("the compensation " + name + " cannot return an error to the function; remove OnError")
	}
}
