package pawl

import apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"

// maxStepKey is the cluster's limit for the size of a key in bytes.
const maxStepKey = 255

// WithKey returns a copy of the step whose calls state which work they are. Calls with the same key share one
// idempotency key and one declared compensation. Once one has completed, later ones get its result without running.
// Calls with different keys are always separate work.
//
// The scope of a key is the step's name and the execution, until ContinueWith or a restart. The calling function
// stalls if the key does not have 1 to 255 bytes, or if it uses the key again with other arguments.
func (s *Step[In, Out]) WithKey(key string) *Step[In, Out] {
	keyed := *s
	keyed.key = &key
	return &keyed
}

// WithKey returns a copy of the step whose calls have a key; see Step.WithKey.
func (s *InlineStep[Out]) WithKey(key string) *InlineStep[Out] {
	return &InlineStep[Out]{s.step.WithKey(key)}
}

// WithKey gives the calls of the task type a key; see Step.WithKey.
func (t TaskType[In, Out]) WithKey(key string) DomainTask[In, Out] {
	return t.withOptions().WithKey(key)
}

// WithKey is like TaskType.WithKey.
func (t DomainTask[In, Out]) WithKey(key string) DomainTask[In, Out] {
	t.target.key = &key
	return t
}

// keyIsSeparate reports whether a record of this kind has its key in a field, instead of in its digest.
func keyIsSeparate(kind apiv1.CallKind) bool {
	return kind == apiv1.CallKind_CALL_KIND_STEP || kind == apiv1.CallKind_CALL_KIND_TASK
}
