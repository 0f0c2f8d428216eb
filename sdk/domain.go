package pawl

import apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"

// WithStepDomain makes the worker also serve its steps in a domain, such as the name of its host. A step can return
// Attempt.StepDomain, so that its function runs later steps on the same host with Step.InDomain.
func WithStepDomain(domain string) WorkerOption {
	return workerOption(func(o *workerOptions) { o.stepDomain = domain })
}

// InDomain returns a copy of the step whose calls run only on the workers of a domain; see WithStepDomain and
// WithDomain. Retries and a declared compensation use the same domain. An empty domain stalls the calling function.
func (s *Step[In, Out]) InDomain(domain string) *Step[In, Out] {
	pinned := *s
	pinned.domain = &domain
	return &pinned
}

// DomainTask is a TaskType with call options, such as a domain or a key. It is safe for concurrent use.
type DomainTask[In, Out any] struct{ target target }

// InDomain routes the calls of the task type to the workers of a domain. An empty domain stalls the calling function.
func (t TaskType[In, Out]) InDomain(domain string) DomainTask[In, Out] {
	return t.withOptions().InDomain(domain)
}

func (t TaskType[In, Out]) withOptions() DomainTask[In, Out] {
	return DomainTask[In, Out]{target{kind: apiv1.CallKind_CALL_KIND_TASK, name: t.Name}}
}

// InDomain is like TaskType.InDomain.
func (t DomainTask[In, Out]) InDomain(domain string) DomainTask[In, Out] {
	t.target.domain = &domain
	return t
}

// Call is like TaskType.Call.
func (t DomainTask[In, Out]) Call(c *Context, in In) (Out, error) {
	return invoke[Out](c, t.target, in)
}

// Go is like TaskType.Go.
func (t DomainTask[In, Out]) Go(c *Context, in In) *Future[Out] { return launch[Out](c, t.target, in) }
