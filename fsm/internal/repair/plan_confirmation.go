package repair

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// maxRejectedPlanBytes limits the groups of a plan in a rejection, which gRPC sends in its trailers.
	maxRejectedPlanBytes = 3 << 10
	// maxSuggestedCommand is the length above which a rejection does not repeat the options of a command.
	maxSuggestedCommand = 256
)

// CheckConfirmation rejects a repair whose plan is not confirmed. A dry run needs no confirmation. plan may be nil.
func CheckConfirmation(s *state.State, b command.Body, plan *types.RepairPlan) *command.Rejection {
	if plan == nil {
		return nil
	}
	problem := " without confirmation: "
	switch x := b.(command.Confirmable).ConfirmationOptions(); {
	case x.Confirm == plan.Digest:
		return nil
	case x.Confirm != "":
		problem = ", because the confirmed plan is not the current one: "
	case s.Scratch.DryRun, !plan.NeedsConfirmation, !plan.Enforced && !x.RequireConfirmation:
		return nil
	}
	text := command.Join("cannot ", CommandChange(b).Op.String(), " execution ", plan.Exec.String(), problem, plan.Summary, "; if that is safe, ")
	rej := command.Reject(command.Conflict, text, confirmationAdvice(b, plan)).InConductor(text, "send the request for this execution with the query parameter confirm=", plan.Digest)
	rej.Plan = plan.Truncated(maxRejectedPlanBytes)
	return rej
}

// confirmationAdvice names the CLI command that confirms a plan. It never includes a payload.
func confirmationAdvice(b command.Body, plan *types.RepairPlan) string {
	words := []string{"pawl execution", CommandChange(b).Op.String(), plan.Exec.String()}
	add := func(set bool, option ...string) {
		if set {
			words = append(words, option...)
		}
	}
	switch c := b.(type) {
	case *command.RetryExecution:
		add(c.ResumeSubworkflows, "--resume-children")
		for _, ref := range c.Calls {
			add(true, "--call", state.ShellWord(ref))
		}
		for _, name := range c.Steps {
			add(true, "--step", state.ShellWord(name))
		}
	case *command.RerunExecution:
		add(!c.Task.IsZero(), "--from", c.Task.String())
		add(c.Correlation != "", "--correlation", state.ShellWord(c.Correlation))
		add(c.DiscardMessages, "--discard-messages")
		add(c.AllLater, "--all-later")
	case *command.RestartExecution:
		add(c.Latest, "--latest")
	case *command.UpgradeExecution:
		add(c.Version != 0, "--version", command.Itoa(int64(c.Version)))
	}
	build := CommandChange(b).Build
	add(build != "", "--build", build)
	line := strings.Join(words, " ")
	if command.PayloadsOf(b).Size() > 0 || len(line) > maxSuggestedCommand {
		return command.Join("repeat the command with `--confirm ", plan.Digest, "`")
	}
	return command.Join("run `", line, " --confirm ", plan.Digest, "`")
}

// WithoutConfirmation returns the command that identifies a repair. It returns any other command unchanged.
func WithoutConfirmation(b command.Body) command.Body {
	if c, ok := b.(*command.Bulk); ok {
		bulk := *c
		bulk.Confirmed, bulk.RequireConfirmation = nil, false
		return &bulk
	}
	if _, ok := b.(command.Confirmable); ok {
		b = command.CloneBody(b)
		*b.(command.Confirmable).ConfirmationOptions() = command.Confirmation{}
	}
	if c, ok := b.(*command.RetryExecution); ok {
		c.Calls, c.Steps = slices.Sorted(slices.Values(c.Calls)), slices.Sorted(slices.Values(c.Steps))
	}
	return b
}
