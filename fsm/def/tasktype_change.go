package def

import "slices"

// codeDefaultFields are the fields of a task type that have other defaults for steps and functions in code.
var codeDefaultFields = [...]string{"retryCount", "retryDelaySeconds", "retryLogic", "maxRetryDelaySeconds", "responseTimeoutSeconds", "timeoutPolicy"}

// Changes is like Differences, but also lists the fields of a task type that only one document sets, if their
// default depends on the kind of task. For example, a retryCount of 3 changes a step, whose default is 5.
func (s Shape) Changes(a, b []byte) []string {
	paths := s.Differences(a, b)
	if s != ShapeTaskType {
		return paths
	}
	var quiet report // both documents are valid
	x, y := quiet.record(nil, a, taskTypeFields), quiet.record(nil, b, taskTypeFields)
	for _, name := range codeDefaultFields {
		if (x.raw(name) == nil) != (y.raw(name) == nil) {
			paths = append(paths, name)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
