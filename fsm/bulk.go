package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
)

// MaxBulk bounds the executions that one Bulk names.
const MaxBulk = 1000

// Bulk does one verb to many executions. Each is judged for itself; the answers stand
// in Result.Items, in the order of IDs.
type Bulk struct {
	Verb   BulkVerb
	IDs    []ExecID // 1 to MaxBulk
	Reason string   // of each Intervention, and that of TerminateExecution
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
	bulkEnd    // one past the last
)

func (c *Bulk) growth() Growth        { return GrowthOf(c.one(ExecID{})) }
func (c *Bulk) payloads() payloadRefs { return payloadRefs{first: &c.Input, second: &c.Output} }

func (c *Bulk) feature() *Feature {
	if c.RequireConfirmation || c.Build != "" || c.Drain || len(c.Confirmed)+len(c.Steps) > 0 {
		return featureRepairs
	}
	if c.RetriesOnly || c.TaskType != "" {
		return featureRetryNow
	}
	return featureFunctions.when(c.Verb == BulkCancel)
}

func (c *Bulk) auditAction() string {
	if c.Verb == BulkTerminateDelete {
		return auditActionOf(&DeleteExecution{})
	}
	return auditActionOf(c.one(ExecID{}))
}

func (c *Bulk) reopens() (ids, load []ExecID) {
	if c.growth() == ReopensWork {
		ids = c.IDs
	}
	return ids, c.IDs
}

func (c *Bulk) fields(f *store.Codec) {
	store.Num(f, 1, &c.Verb)
	store.Each(f, 2, &c.IDs, execID)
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
}

func (c *Bulk) validate() *Rejection {
	switch {
	case c.Verb < BulkPause || c.Verb >= bulkEnd:
		return badField("verb", "is not known")
	case len(c.IDs) == 0:
		return badField("ids", "must not be empty")
	case len(c.IDs) > MaxBulk:
		return badField("ids", "has ", itoa(int64(len(c.IDs))), " entries; at most ", itoa(MaxBulk), " are allowed in one request")
	}
	for _, id := range c.IDs {
		if rej := checkExec("ids", id); rej != nil {
			return rej
		}
	}
	if c.Verb == BulkSetVariables && len(c.Input) == 0 {
		return badField("input", "must contain the variables to set")
	}
	if rej := first(checkText("reason", c.Reason), checkObject("input", c.Input), checkName("task_type", c.TaskType, false)); rej != nil {
		return rej
	}
	return first(c.validateRepair(), c.one(c.IDs[0]).validate())
}

// doBulk applies the verb to each execution for itself: one that is refused, or whose
// verb faults, leaves no trace and does not keep the others from it.
func (s *State) doBulk(c *Bulk) (Result, *Rejection) {
	if c.Verb == BulkCancel && !s.since(DurableFunctions) { // as a whole, because older nodes reject it too
		return Result{}, featureFunctions.Unavailable()
	}
	if f := selectedFeature(c); f != featureBase && !s.since(f.Since) {
		return Result{}, f.Unavailable()
	}
	if rej := s.checkNewInput(c); rej != nil {
		return Result{}, rej
	}
	s.scratch.sharedData = len(c.IDs) > 1
	defer func() { s.scratch.sharedData = false }()
	res := Result{Items: make([]BulkItem, 0, len(c.IDs))}
	for _, id := range c.IDs {
		var plan *RepairPlan
		refused, fault := s.guarded(func() (rej *Rejection) {
			plan, rej = s.bulkOne(c, id)
			return rej
		})
		if fault {
			refused = internalError()
		}
		res.Items = append(res.Items, c.item(id, plan, refused))
	}
	return res, nil
}

func (s *State) bulkOne(c *Bulk, id ExecID) (*RepairPlan, *Rejection) {
	if c.Verb == BulkRetry {
		if rej := s.refuseBulkRetry(id); rej != nil {
			return nil, rej
		}
	}
	res, rej := s.doTraced(c.one(id), c.Reason)
	if rej == nil && c.Verb == BulkTerminateDelete {
		_, rej = s.doDeleteExecution(&DeleteExecution{Exec: id})
	}
	return res.Plan, rej
}

// one is the command that a Bulk of a known verb stands for with one of its executions.
func (c *Bulk) one(id ExecID) Body {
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
		return &CancelExecution{Exec: id, Reason: c.Reason}
	case BulkUpgrade:
		return &UpgradeExecution{Exec: id, Version: c.Version, Drain: c.Drain, Output: c.Output, Input: c.Input, Build: c.Build, Confirmation: c.confirmationOf(id)}
	}
	return &TerminateExecution{Exec: id, Reason: c.Reason, TriggerFailureWorkflow: c.TriggerFailureWorkflow}
}

// maxRefused bounds what is remembered of a Bulk for a caller that asks again; beyond
// it messages are left out.
const maxRefused = 64 << 10

// refusedItems is what a repeated request needs to be answered as the first.
func (s *State) refusedItems(items []BulkItem) []byte {
	if len(items) == 0 {
		return nil
	}
	var f store.Codec
	for n, i := range items {
		if i.Rejection == nil {
			continue
		}
		x := refusedItem{n: uint64(n), code: i.Rejection.Code}
		switch {
		case len(f.Written()) >= maxRefused:
		case i.Rejection.Plan != nil: // The caller that repeats the request may lack the permission to read the plan.
			x.message = join("the repair of execution ", i.Exec.String(), " needs confirmation; a dry run shows its plan")
		case s.since(plainMessages):
			x.message, x.conductor = cut(i.Rejection.Message), cut(i.Rejection.Conductor)
		default:
			x.message = cut(s.storedMessage(i.Rejection))
		}
		f.Message(1, x.fields)
	}
	return f.Written()
}

type refusedItem struct {
	n         uint64
	code      Code
	message   string
	conductor string
}

func (x *refusedItem) fields(f *store.Codec) {
	store.Num(f, 1, &x.n)
	store.Str(f, 2, &x.code)
	store.Str(f, 3, &x.message)
	store.Str(f, 4, &x.conductor)
}

// itemsOf is the answer to a repeated Bulk.
func itemsOf(b Body, refused []byte) []BulkItem {
	c, ok := b.(*Bulk)
	if !ok {
		return nil
	}
	items := make([]BulkItem, len(c.IDs))
	for i, id := range c.IDs {
		items[i].Exec = id
	}
	var all []refusedItem
	f := store.Read(refused)
	store.List(&f, 1, &all, (*refusedItem).fields)
	for _, x := range all {
		if x.n >= uint64(len(items)) {
			continue
		}
		item := &items[x.n]
		if item.Rejection = noExecution(item.Exec); cmp.Or(x.conductor, x.message) != item.Rejection.Conductor { // which names what to look for
			item.Rejection = &Rejection{Code: x.code, Message: x.message, Conductor: x.conductor}
		}
	}
	return items
}
