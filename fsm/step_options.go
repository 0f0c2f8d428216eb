package fsm

import "github.com/pawlhq/pawl/fsm/def"

// StepOptions is the State version from which the member "pawl" of a step has an effect. Earlier versions accept and
// ignore it, and their logs must replay in the same way, so the API refuses it before the command is proposed.
const StepOptions = Version11

// adoptOptions prepares an execution for the members of a dynamic fork, or returns the first problem in their options.
func (s *State) adoptOptions(e *execution, members *def.Plan) (failure string) {
	switch problems := members.Options.Problems; {
	case !s.since(StepOptions):
	case len(problems) > 0:
		return join("a member of the dynamic fork is not valid: ", problems[0].Path, ": ", problems[0].Message)
	case members.Compensates:
		e.mutSaga()
	}
	return ""
}
