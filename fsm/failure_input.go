package fsm

import "github.com/pawlhq/pawl/fsm/expr"

// failureInputIsTruncated is the version from which a failure workflow receives every task of a large
// execution, with a marker in place of each value that does not fit. Before, it received no tasks.
const failureInputIsTruncated = Version8

// omission says how much of a failed execution is missing from the input of its failure workflow.
type omission uint8

const (
	omittedNothing omission = iota
	omittedValues
	omittedTasks
)

// omittedKey is the member that marks an object from which something was omitted.
const omittedKey = "_omitted"

// failedWithin renders a failed execution in at most limit bytes. It leaves out the definitions first,
// then ever smaller values, and the tasks only as a last resort.
func (s *State) failedWithin(e *execution, limit int) ([]byte, omission) {
	for _, r := range [...]rendering{
		{tasks: true, defined: true},
		{tasks: true},
		{tasks: true, maxPayload: 256 << 10},
		{tasks: true, maxPayload: 16 << 10},
		{tasks: true, maxPayload: 1 << 10},
		{tasks: true, maxPayload: 128},
	} {
		r.budget, r.maxTotal = &expr.Budget{Steps: expr.MaxEvalSteps}, limit
		all, err := s.wholeWorkflow(e, &r)
		s.spend(r.rendered / payloadUnit)
		switch all = s.read(all); {
		case err != nil || len(all) > limit:
		case r.truncated:
			return expr.SetKey(all, omittedKey, []byte(`"large values were omitted"`)), omittedValues
		default:
			return all, omittedNothing
		}
	}
	all, _ := s.wholeWorkflow(e, &rendering{maxPayload: 256 << 10}) // a truncating rendering without tasks cannot fail
	all = expr.SetKey(s.read(all), "tasks", []byte("[]"))
	return expr.SetKey(all, omittedKey, []byte(`"all tasks were omitted"`)), omittedTasks
}

// truncate shrinks a JSON value to about limit bytes. An object keeps its small members, and a marker
// replaces everything else.
func truncate(value []byte, limit int) []byte {
	if len(value) <= limit {
		return value
	}
	var o object
	if expr.KindOf(value) == expr.Map && limit >= 64 {
		complete := true
		for key, member := range expr.Members(value) {
			if member = truncate(member, limit/2); len(o.b)+len(key)+len(member) > limit {
				complete = false
				continue
			}
			o.raw(key, member)
		}
		if complete && len(o.b) > 0 {
			return append(o.b, '}')
		}
	}
	return expr.SetKey(o.close(), omittedKey, expr.AppendString(nil, join("too large: ", itoa(int64(len(value))), " bytes")))
}
