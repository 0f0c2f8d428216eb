package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

const (
	// maxRejectedPlanBytes limits the groups of a plan in a rejection, which gRPC sends in its trailers.
	maxRejectedPlanBytes = 3 << 10
	// maxBulkPlanBytes limits the groups of all plans in the result of a Bulk.
	maxBulkPlanBytes = 512 << 10
	// maxSuggestedCommand is the length above which a rejection does not repeat the options of a command.
	maxSuggestedCommand = 256
)

// Confirmation holds the options with which a retry, rerun, restart or upgrade accepts its plan.
type Confirmation struct {
	// Confirm is empty, or must be the digest of the current plan.
	Confirm string
	// RequireConfirmation rejects every plan that needs confirmation and lacks it, even if RepairPlan.Enforced is false.
	RequireConfirmation bool
}

// ConfirmedPlan is Confirmation.Confirm for one execution of a Bulk.
type ConfirmedPlan struct {
	Exec   ExecID
	Digest string
}

func (x *ConfirmedPlan) fields(f *store.Codec) {
	execID(f, 1, &x.Exec)
	store.Str(f, 2, &x.Digest)
}

// repairCommand is a command that embeds Confirmation.
type repairCommand interface{ confirmation() *Confirmation }

func (x *Confirmation) confirmation() *Confirmation { return x }
func (x *Confirmation) usesPlan() bool              { return *x != Confirmation{} }
func (x *Confirmation) checkDigest() *Rejection     { return checkName("confirm", x.Confirm, false) }

func (x *Confirmation) confirmationFields(f *store.Codec) {
	store.Str(f, 106, &x.Confirm)
	f.Flag(107, &x.RequireConfirmation)
}

// withoutConfirmation returns the command that identifies a repair. It returns any other command unchanged.
func withoutConfirmation(b Body) Body {
	if c, ok := b.(*Bulk); ok {
		bulk := *c
		bulk.Confirmed, bulk.RequireConfirmation = nil, false
		return &bulk
	}
	if _, ok := b.(repairCommand); ok {
		b = cloneBody(b)
		*b.(repairCommand).confirmation() = Confirmation{}
	}
	if c, ok := b.(*RetryExecution); ok {
		c.Calls, c.Steps = slices.Sorted(slices.Values(c.Calls)), slices.Sorted(slices.Values(c.Steps))
	}
	return b
}

// checkConfirmation rejects a repair whose plan is not confirmed. A dry run needs no confirmation. plan may be nil.
func (s *State) checkConfirmation(b Body, plan *RepairPlan) *Rejection {
	if plan == nil {
		return nil
	}
	problem := " without confirmation: "
	switch x := b.(repairCommand).confirmation(); {
	case x.Confirm == plan.Digest:
		return nil
	case x.Confirm != "":
		problem = ", because the confirmed plan is not the current one: "
	case s.scratch.dryRun, !plan.NeedsConfirmation, !plan.Enforced && !x.RequireConfirmation:
		return nil
	}
	text := join("cannot ", commandChange(b).op.String(), " execution ", plan.Exec.String(), problem, plan.Summary, "; if that is safe, ")
	rej := reject(Conflict, text, confirmationAdvice(b, plan)).inConductor(text, "send the request for this execution with the query parameter confirm=", plan.Digest)
	rej.Plan = plan.Truncated(maxRejectedPlanBytes)
	return rej
}

// confirmationAdvice names the CLI command that confirms a plan. It never includes a payload.
func confirmationAdvice(b Body, plan *RepairPlan) string {
	words := []string{"pawl execution", commandChange(b).op.String(), plan.Exec.String()}
	add := func(set bool, option ...string) {
		if set {
			words = append(words, option...)
		}
	}
	switch c := b.(type) {
	case *RetryExecution:
		add(c.ResumeSubworkflows, "--resume-children")
		for _, ref := range c.Calls {
			add(true, "--call", shellWord(ref))
		}
		for _, name := range c.Steps {
			add(true, "--step", shellWord(name))
		}
	case *RerunExecution:
		add(!c.Task.IsZero(), "--from", c.Task.String())
		add(c.Correlation != "", "--correlation", shellWord(c.Correlation))
		add(c.DiscardMessages, "--discard-messages")
	case *RestartExecution:
		add(c.Latest, "--latest")
	case *UpgradeExecution:
		add(c.Version != 0, "--version", itoa(int64(c.Version)))
	}
	build := commandChange(b).build
	add(build != "", "--build", build)
	command := strings.Join(words, " ")
	if payloadsOf(b).size() > 0 || len(command) > maxSuggestedCommand {
		return join("repeat the command with `--confirm ", plan.Digest, "`")
	}
	return join("run `", command, " --confirm ", plan.Digest, "`")
}

// shellWord quotes a name for a POSIX shell if necessary.
func shellWord(name string) string {
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-") == "" {
		return name
	}
	return join("'", strings.ReplaceAll(name, "'", `'\''`), "'")
}

// confirmationOf returns the confirmation for one execution of a Bulk.
func (c *Bulk) confirmationOf(id ExecID) Confirmation {
	x := Confirmation{RequireConfirmation: c.RequireConfirmation}
	if i := slices.IndexFunc(c.Confirmed, func(p ConfirmedPlan) bool { return p.Exec == id }); i >= 0 {
		x.Confirm = c.Confirmed[i].Digest
	}
	return x
}

func (c *Bulk) validateRepair() *Rejection {
	_, repairs := c.one(ExecID{}).(repairCommand)
	switch {
	case len(c.Steps) > 0 && c.Verb != BulkRetry:
		return badField("steps", "is allowed only for RETRY")
	case len(c.Confirmed) > 0 && !repairs:
		return badField("confirm", "is allowed only for RETRY, RERUN, RESTART and UPGRADE")
	case c.Build != "" && !repairs:
		return badField("build", "is allowed only for RETRY, RERUN, RESTART and UPGRADE")
	case c.Drain && c.Verb != BulkUpgrade:
		return badField("drain", "is allowed only for UPGRADE")
	case len(c.Confirmed) > MaxBulk:
		return badField("confirm", "has ", itoa(int64(len(c.Confirmed))), " entries; at most ", itoa(MaxBulk), " are allowed in one request")
	}
	for _, p := range c.Confirmed {
		if rej := checkName("confirm", p.Digest, false); rej != nil {
			return rej
		}
	}
	return nil
}

// item returns the result for one execution, with its share of maxBulkPlanBytes.
func (c *Bulk) item(id ExecID, plan *RepairPlan, rej *Rejection) BulkItem {
	size := maxBulkPlanBytes / len(c.IDs)
	if rej == nil {
		return BulkItem{Exec: id, Plan: plan.Truncated(size)}
	}
	if rej.Plan != nil {
		rej.Plan = rej.Plan.Truncated(size)
	}
	return BulkItem{Exec: id, Rejection: bulkRejection(rej)}
}
