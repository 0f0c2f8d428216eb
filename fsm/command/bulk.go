package command

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxBulk bounds the executions that one Bulk names.
const MaxBulk = 1000

// Bulk does one verb to many executions. Each is judged for itself; the answers stand
// in Result.Items, in the order of IDs.
type Bulk struct {
	Verb   BulkVerb
	IDs    []types.ExecID // 1 to MaxBulk
	Reason string         // of each state.Intervention, and that of TerminateExecution
	// Latest is that of RestartExecution, TriggerFailureWorkflow that of
	// TerminateExecution, Force that of DeleteExecution.
	Latest, TriggerFailureWorkflow, Force bool
	// ResumeSubworkflows is that of RetryExecution, Append that of SetVariables.
	ResumeSubworkflows, Append bool
	Ref                        string // BulkSkip, BulkJump
	// Input is that of SkipTask, JumpTo and UpgradeExecution, WorkflowInput of
	// RerunExecution, Variables of SetVariables.
	Input       []byte
	Output      []byte // that of SkipTask and UpgradeExecution
	Correlation string // BulkRerun
	Version     int32  // BulkUpgrade
	RetriesOnly bool   // BulkResetCallbacks
	TaskType    string // BulkResetCallbacks
	// Confirmed and RequireConfirmation form the Confirmation of each repair.
	Confirmed           []ConfirmedPlan
	RequireConfirmation bool
	Steps               []string // BulkRetry
	Build               string   // of each repair
	Drain               bool     // BulkUpgrade
	Once, Final         bool     // BulkCancel
}

// BulkVerb is what Bulk does. Numbers are stored.
type BulkVerb uint8

// The verbs of Bulk.
const (
	BulkPause BulkVerb = 1 + iota
	BulkResume
	BulkRestart
	BulkRetry
	BulkTerminate
	BulkDelete
	BulkTerminateDelete
	BulkRerun // from the first step
	BulkSkip
	BulkJump
	BulkSetVariables
	BulkResetCallbacks
	BulkDecide
	BulkUpgrade
	BulkCancel // binaries before DurableFunctions reject it
	BulkEnd    // one past the last
)

// CommandFor returns the command that the Bulk applies to one execution. Verb must be valid.
func (c *Bulk) CommandFor(id types.ExecID) Body {
	switch c.Verb {
	case BulkPause:
		return &PauseExecution{Exec: id}
	case BulkResume:
		return &ResumeExecution{Exec: id}
	case BulkRestart:
		return &RestartExecution{Exec: id, Latest: c.Latest, Build: c.Build, Confirmation: c.confirmationOf(id)}
	case BulkRetry:
		return &RetryExecution{Exec: id, ResumeSubworkflows: c.ResumeSubworkflows, Steps: c.Steps, Build: c.Build, Confirmation: c.confirmationOf(id)}
	case BulkDelete:
		return &DeleteExecution{Exec: id, Force: c.Force}
	case BulkRerun:
		return &RerunExecution{Exec: id, WorkflowInput: c.Input, Correlation: c.Correlation, Build: c.Build, Confirmation: c.confirmationOf(id)}
	case BulkSkip:
		return &SkipTask{Exec: id, Ref: c.Ref, Input: c.Input, Output: c.Output}
	case BulkJump:
		return &JumpTo{Exec: id, Ref: c.Ref, Input: c.Input}
	case BulkSetVariables:
		return &SetVariables{Exec: id, Variables: c.Input, Append: c.Append}
	case BulkResetCallbacks:
		return &ResetCallbacks{Exec: id, RetriesOnly: c.RetriesOnly, TaskType: c.TaskType}
	case BulkDecide:
		return &Decide{Exec: id}
	case BulkCancel:
		return &CancelExecution{Exec: id, Reason: c.Reason, Once: c.Once, Final: c.Final}
	case BulkUpgrade:
		return &UpgradeExecution{Exec: id, Version: c.Version, Drain: c.Drain, Output: c.Output, Input: c.Input, Build: c.Build, Confirmation: c.confirmationOf(id)}
	}
	return &TerminateExecution{Exec: id, Reason: c.Reason, TriggerFailureWorkflow: c.TriggerFailureWorkflow}
}

func (c *Bulk) feature() *Feature {
	if c.Final {
		return featureFinalCancel
	}
	if c.Once {
		return featureCancelOnce
	}
	if IsApplicationName(c.Build) {
		return featureApplications
	}
	if c.RequireConfirmation || c.Build != "" || c.Drain || len(c.Confirmed)+len(c.Steps) > 0 {
		return FeatureRepairs
	}
	if c.RetriesOnly || c.TaskType != "" {
		return FeatureRetryNow
	}
	return FeatureFunctions.when(c.Verb == BulkCancel)
}

func (c *Bulk) growth() Growth        { return GrowthOf(c.CommandFor(types.ExecID{})) }
func (c *Bulk) payloads() payloadRefs { return payloadRefs{first: &c.Input, second: &c.Output} }

func (c *Bulk) reopens() (ids, load []types.ExecID) {
	if c.growth() == ReopensWork {
		ids = c.IDs
	}
	return ids, c.IDs
}

func (c *Bulk) auditAction() string {
	if c.Verb == BulkTerminateDelete {
		return AuditActionOf(&DeleteExecution{})
	}
	return AuditActionOf(c.CommandFor(types.ExecID{}))
}

func (c *Bulk) fields(f *store.Codec) {
	store.Num(f, 1, &c.Verb)
	store.Each(f, 2, &c.IDs, ExecIDField)
	store.Str(f, 3, &c.Reason)
	f.Flag(4, &c.Latest)
	f.Flag(5, &c.TriggerFailureWorkflow)
	f.Flag(6, &c.Force)
	f.Flag(7, &c.ResumeSubworkflows)
	f.Flag(8, &c.Append)
	store.Str(f, 9, &c.Ref)
	f.Bytes(10, &c.Input)
	f.Bytes(11, &c.Output)
	store.Str(f, 12, &c.Correlation)
	store.Signed(f, 13, &c.Version)
	f.Flag(14, &c.RetriesOnly)
	store.Str(f, 15, &c.TaskType)
	store.List(f, 106, &c.Confirmed, (*ConfirmedPlan).fields)
	f.Flag(107, &c.RequireConfirmation)
	store.Each(f, 109, &c.Steps, store.Str)
	store.Str(f, 170, &c.Build)
	f.Flag(171, &c.Drain)
	f.Flag(172, &c.Once)
	f.Flag(173, &c.Final)
}

func (c *Bulk) validate() *Rejection {
	switch {
	case c.Verb < BulkPause || c.Verb >= BulkEnd:
		return BadField("verb", "is not known")
	case c.Once && c.Verb != BulkCancel:
		return BadField("once", "is allowed only for CANCEL")
	case c.Final && (c.Verb != BulkCancel || c.Once):
		return BadField("final", "is allowed only for CANCEL, and not with once")
	case len(c.IDs) == 0:
		return BadField("ids", "must not be empty")
	case len(c.IDs) > MaxBulk:
		return BadField("ids", "has ", Itoa(int64(len(c.IDs))), " entries; at most ", Itoa(MaxBulk), " are allowed in one request")
	}
	for _, id := range c.IDs {
		if rej := checkExec("ids", id); rej != nil {
			return rej
		}
	}
	if c.Verb == BulkSetVariables && len(c.Input) == 0 {
		return BadField("input", "must contain the variables to set")
	}
	if rej := FirstRejection(checkText("reason", c.Reason), checkObject("input", c.Input), CheckName("task_type", c.TaskType, false)); rej != nil {
		return rej
	}
	return FirstRejection(c.validateRepair(), c.CommandFor(c.IDs[0]).validate())
}

func (c *Bulk) validateRepair() *Rejection {
	_, repairs := c.CommandFor(types.ExecID{}).(Confirmable)
	switch {
	case len(c.Steps) > 0 && c.Verb != BulkRetry:
		return BadField("steps", "is allowed only for RETRY")
	case len(c.Confirmed) > 0 && !repairs:
		return BadField("confirm", "is allowed only for RETRY, RERUN, RESTART and UPGRADE")
	case c.Build != "" && !repairs:
		return BadField("build", "is allowed only for RETRY, RERUN, RESTART and UPGRADE")
	case c.Drain && c.Verb != BulkUpgrade:
		return BadField("drain", "is allowed only for UPGRADE")
	case len(c.Confirmed) > MaxBulk:
		return BadField("confirm", "has ", Itoa(int64(len(c.Confirmed))), " entries; at most ", Itoa(MaxBulk), " are allowed in one request")
	}
	for _, p := range c.Confirmed {
		if rej := CheckName("confirm", p.Digest, false); rej != nil {
			return rej
		}
	}
	return nil
}

// confirmationOf returns the confirmation for one execution of a Bulk.
func (c *Bulk) confirmationOf(id types.ExecID) Confirmation {
	x := Confirmation{RequireConfirmation: c.RequireConfirmation}
	if i := slices.IndexFunc(c.Confirmed, func(p ConfirmedPlan) bool { return p.Exec == id }); i >= 0 {
		x.Confirm = c.Confirmed[i].Digest
	}
	return x
}

// ConfirmedPlan is Confirmation.Confirm for one execution of a Bulk.
type ConfirmedPlan struct {
	Exec   types.ExecID
	Digest string
}

func (x *ConfirmedPlan) fields(f *store.Codec) {
	ExecIDField(f, 1, &x.Exec)
	store.Str(f, 2, &x.Digest)
}

// BulkItem is the answer to one execution of a Bulk.
type BulkItem struct {
	Exec      types.ExecID
	Rejection *Rejection // nil when it was done
	// Plan is as in Result. It is nil in the response to a repeated request.
	Plan *types.RepairPlan `json:",omitempty"`
}

// maxBulkPlanBytes limits the groups of all plans in the result of a Bulk.
const maxBulkPlanBytes = 512 << 10

// ItemResult returns the result for one execution, with its share of maxBulkPlanBytes.
func (c *Bulk) ItemResult(id types.ExecID, plan *types.RepairPlan, rej *Rejection) BulkItem {
	size := maxBulkPlanBytes / len(c.IDs)
	if rej == nil {
		return BulkItem{Exec: id, Plan: plan.Truncated(size)}
	}
	if rej.Plan != nil {
		rej.Plan = rej.Plan.Truncated(size)
	}
	return BulkItem{Exec: id, Rejection: bulkRejection(rej)}
}

// bulkRejection returns the rejection of one execution of a Bulk. Repeating the Bulk cannot supply a second proof.
func bulkRejection(rej *Rejection) *Rejection {
	if rej == nil || rej.Code != Unproven {
		return rej
	}
	return Reject(Conflict, "the input schema of this execution differs from that of an earlier one in the request; send a separate request for it")
}
