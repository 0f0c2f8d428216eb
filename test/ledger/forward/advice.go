package forward

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

type action = apiv1.ResolveCallRequest_Action

const (
	// retry stands for the command retry. The other actions belong to resolve.
	retry       = apiv1.ResolveCallRequest_ACTION_UNSPECIFIED
	giveResult  = apiv1.ResolveCallRequest_RESULT
	giveError   = apiv1.ResolveCallRequest_ERROR
	again       = apiv1.ResolveCallRequest_AGAIN
	happened    = apiv1.ResolveCallRequest_HAPPENED
	notHappened = apiv1.ResolveCallRequest_NOT_HAPPENED
	newWork     = apiv1.ResolveCallRequest_NEW_WORK
	abandon     = apiv1.ResolveCallRequest_ABANDON

	// maxFollowed bounds the repetitions of one piece of advice after the faults. A lost lease can require one.
	maxFollowed = 3
)

var codeSpan = regexp.MustCompile("`([^`]+)`")

// option is one operation of a remedy.
type option struct {
	*apiv1.WaitReason
	action action
	// printed is the command that the server has rendered, with its placeholder. It is empty if only the remedy offers the operation.
	printed string
}

func flagOf(a action) string { return "--" + strings.ToLower(strings.ReplaceAll(a.String(), "_", "-")) }

// commandLine returns the command without the value of its last flag.
func (o option) commandLine() string {
	if o.action == retry {
		return "pawl execution retry " + o.Remedy.ExecutionId
	}
	return fmt.Sprintf("pawl execution resolve %s --call %s %s", o.Remedy.ExecutionId, o.Remedy.CallId, flagOf(o.action))
}

// awaitsCorrection reports whether the call is parked after the verdict that it had no effect.
func (o option) awaitsCorrection() bool {
	return strings.Contains(o.Text, "waits for corrected arguments")
}

// withoutValues converts a rendered command to the form of commandLine.
func withoutValues(a *apiv1.Advice) string {
	return strings.NewReplacer(" --namespace "+a.Namespace, "", " JSON", "", " MESSAGE", "").Replace(a.Command)
}

// offered returns the operations that the remedies list.
func offered(reasons ...*apiv1.WaitReason) (options []option) {
	for _, reason := range reasons {
		if reason.Remedy.GetRetry() {
			options = append(options, option{WaitReason: reason, action: retry})
		}
		for _, a := range reason.Remedy.GetActions() {
			options = append(options, option{WaitReason: reason, action: a})
		}
	}
	return options
}

// namedCommands returns the commands that a text has in backticks.
func namedCommands(text string) (lines []string) {
	for _, span := range codeSpan.FindAllStringSubmatch(text, -1) {
		if strings.HasPrefix(span[1], "pawl ") {
			lines = append(lines, span[1])
		}
	}
	return lines
}

// advised returns the operations that the reasons recommend. A text may name only operations that apply, and that
// its advice lists.
func (e *evidence) advised(reasons []*apiv1.WaitReason) (options []option, err error) {
	for _, reason := range reasons {
		x := last(e.executions, func(x *execution) bool { return x.Id == reason.TaskId || x.task(reason.TaskId) != nil })
		if reason.Remedy == nil && (x == nil || x.Definition == "classic") {
			continue
		}
		all, before := append(offered(reasons...), offered(reason)...), len(options)
		for _, line := range namedCommands(strings.TrimSuffix(reason.Text, reason.GetLastError())) {
			if repairCommand.MatchString(line) && !slices.ContainsFunc(reason.Advice, func(a *apiv1.Advice) bool { return a.Excerpt == "`"+line+"`" }) {
				return nil, violated("wrong advice", "the advice lacks %q: %v", line, reason)
			}
		}
		for _, a := range reason.Advice {
			line := withoutValues(a)
			if o := last(all, func(o option) bool { return o.commandLine() == line }); o.WaitReason != nil {
				o.printed = a.Command
				options = append(options, o)
			} else if reason.Kind == "backoff" && line == "pawl execution retry "+x.Id { // Only stalls have a remedy.
				delayed := &apiv1.WaitReason{TaskId: reason.TaskId, Remedy: &apiv1.Remedy{ExecutionId: x.Id, Call: reason.Ref}}
				options = append(options, option{delayed, retry, a.Command})
			} else if repairCommand.MatchString(line) {
				return nil, violated("wrong advice", "no remedy offers %q: %v", line, reason)
			}
		}
		if len(options) == before && (offered(reason) != nil || reason.Kind == "stalled" && reason.Remedy == nil) {
			return nil, violated("wrong advice", "the text names no operation of a remedy: %v", reason)
		}
	}
	return options, nil
}

var repairCommand = regexp.MustCompile(`^pawl execution (retry|resolve|restart|rerun|compensate)\b`)

// checkRefusal requires that the error of a forbidden command does not recommend another forbidden command.
func checkRefusal(x *execution, message string) error {
	for _, line := range namedCommands(message) {
		m := repairCommand.FindStringSubmatch(line)
		if m != nil && m[1] != "resolve" && (m[1] != "retry" || x.Ended != nil && strings.Contains(line, x.Id)) {
			return violated("wrong advice", "a refusal names %q: %s", line, message)
		}
	}
	return nil
}

func (r *run) explain(ctx context.Context, id string) []*apiv1.WaitReason {
	why, err := r.api.Explain(ctx, &apiv1.ExplainExecutionRequest{Id: id})
	r.fail(err)
	return why.GetReasons()
}

// tryRemedy runs a random truthful command that "why" prints, and may postpone others. Sometimes it instead runs any
// operation of a remedy, as the console does.
func (r *run) tryRemedy(ctx context.Context, x *execution) {
	reasons := r.explain(ctx, x.Id)
	options, err := r.advised(reasons)
	if r.fail(err); r.oneIn(3) {
		options = offered(reasons...)
	}
	for _, o := range r.shuffled(options) {
		if o.action == giveError && r.operator != decisive {
			continue
		}
		if o.printed != "" && r.oneIn(4) {
			r.postpone(ctx, o)
		} else if r.apply(ctx, o) {
			return
		}
	}
}

// followAdvice runs one truthful command that "why" names, and reports whether it has found one.
func (r *run) followAdvice(ctx context.Context) bool {
	var options []option
	for _, x := range r.executions {
		if x.Definition == "classic" || x.Ended != nil && x.UnknownOutcomes == 0 {
			continue
		}
		reasons := r.explain(ctx, x.Id)
		if slices.ContainsFunc(reasons, func(w *apiv1.WaitReason) bool { return w.Kind == "paused" && w.Depth == 0 }) {
			return r.try(ctx, "resume", x)
		}
		named, err := r.advised(reasons)
		r.fail(err)
		options = append(options, named...)
	}
	// An error changes the end of an execution, so it is the last resort.
	for _, lastResort := range []bool{false, true} {
		for _, o := range r.shuffled(options) {
			if (o.action == giveError) == lastResort && r.apply(ctx, o) {
				r.covered["advice"] = true
				key := o.TaskId + o.commandLine()
				if r.followed[key]++; r.followed[key] > maxFollowed {
					r.fail(violated("wrong advice", "%q has no effect: %v", o.commandLine(), o.WaitReason))
				}
				return true
			}
		}
	}
	return false
}

func (r *run) shuffled(options []option) []option {
	r.random.Shuffle(len(options), func(i, j int) { options[i], options[j] = options[j], options[i] })
	return options
}
