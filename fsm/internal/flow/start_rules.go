package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// These are the rules that create an execution. The lifecycle table in package apply lists them in order.

// FindStartPlan sets the plan of a start, or returns the rejection of PlanToStart.
func FindStartPlan(s *state.State, c *state.Change) (rej *command.Rejection) {
	c.Start.Compiled, rej = PlanToStart(s, c.Start.Request)
	return rej
}

// ResolveStartKey applies the start's strategy if another execution has its idempotency key.
func ResolveStartKey(s *state.State, c *state.Change) *command.Rejection {
	x, req := &c.Start, c.Start.Request
	if req.Key == "" {
		return nil
	}
	old, rej := holderForStart(s, s.StartKeyFor(x.Compiled, req.Key, req.Input), req.Strategy, x.Proven)
	if req.KeyWasQuoted { // Another start may have taken the key with its quotes since the node looked for it.
		if id, _ := HolderInState(s, s.StartKeyFor(x.Compiled, command.QuoteKey(req.Key), req.Input), req.Strategy); !id.IsZero() {
			old, rej = id, nil
		}
	}
	if rej != nil || old.IsZero() {
		return rej
	}
	res, rej, reusable := existing(s, req, x.Compiled, old)
	if res.Repeated && x.Proven {
		res.Mismatch, rej = compareRepeatedStart(s, req, old)
	}
	if res.Mismatch != command.MismatchRefused { // A refusal is not rolled back, so it must not begin a staged execution.
		rej = command.FirstRejection(claimStagedKey(s, x, old), rej)
	}
	c.Result, c.Done = res, !reusable
	return rej
}

// holderForStart is HolderOfKey, except in entries from before command.OneKeyRule. Those looked in the archive only
// for starts by clients.
func holderForStart(s *state.State, key state.StartIndexKey, strategy command.Strategy, byClient bool) (types.ExecID, *command.Rejection) {
	if s.Since(command.OneKeyRule) {
		return HolderOfKey(s, key, strategy)
	}
	if old, taken := s.Keys.Get(key); taken || !byClient {
		return old, nil
	}
	if s.Scratch.Outside.At < s.LeftWithKey {
		return types.ExecID{}, command.Reject(command.Unsearched, "the idempotency key must be looked up in the archive").
			InVersion7("whether an execution has this idempotency key is to be looked up outside of State")
	}
	return s.Scratch.Outside.Holder, nil
}

// existing answers a start whose idempotency key is taken, unless the strategy lets
// the key name a new execution.
func existing(s *state.State, c *command.StartExecution, p *def.Plan, old types.ExecID) (res command.Result, rej *command.Rejection, anew bool) {
	e, here := s.Executions.Get(old) // one that has left State has ended
	switch {
	case c.Strategy == command.ReturnExisting && here && s.Since(dispatch.UniformAdmission) && def.IsJob(p.Source) != def.IsJob(s.PlanOf(e).Source):
		rej = command.Reject(command.AlreadyExists, "execution ", old.String(), " has this ", ExecutionKeyTerm(s), ", but one of the two is a job and the other a workflow of the same name; use another key")
		rej.Exec = old
		return command.Result{}, rej, false
	case c.Strategy == command.ReturnExisting:
		return command.Result{Exec: old, Repeated: true, Index: s.CreatedAt(old)}, nil, false
	case c.Strategy == command.FailOnRunning && (!here || e.Status.Terminal()):
		return command.Result{}, nil, true
	}
	rej = command.Reject(command.AlreadyExists, "an execution with this ", ExecutionKeyTerm(s), " exists: ", old.String())
	rej.Exec = old
	return command.Result{}, rej, false
}

// DraftExecution interns the plan, and sets c.E to a new execution that has no id and is in no table yet.
func DraftExecution(s *state.State, c *state.Change) {
	p, req := registry.InternPlan(s, c.Start.Compiled), c.Start.Request
	c.Plan, c.E = p.ID, &state.Execution{
		Input: state.RawData(req.Input), Corr: req.Correlation, CreatedBy: req.CreatedBy, Event: req.Event, IdempotencyKey: req.Key,
		Priority: int8(req.Priority), Domains: slices.Clone(req.Domains), StartedBy: c.Start.StartedBy, Undoes: c.Start.Undoes,
	}
	setStartOptions(s, c.E, p, req.Delay)
	if req.KeyWasQuoted {
		s.Link(c.E, func(l *state.Links) { l.KeyWasQuoted = true })
	}
}

// CheckStartLimit rejects a start that its limit neither admits nor queues.
func CheckStartLimit(s *state.State, c *state.Change) *command.Rejection {
	p, _ := s.Plans.Get(c.Plan)
	if why := dispatch.RefusedByQuota(s, p, c.E); why != "" {
		return command.Reject(command.Exhausted, why)
	}
	return nil
}

// CheckStartProof rejects a client's start if its input has an enforced schema and no proof that it matches.
func CheckStartProof(s *state.State, c *state.Change) *command.Rejection {
	if check, needed := registry.InputCheck(s, c.Start.Compiled, c.Start.Request.Input); needed && c.Start.Proven {
		return registry.RequireProof(s, &check)
	}
	return nil
}

// SetStartContext sets the work identity, the request context and the tool call of the draft.
func SetStartContext(s *state.State, c *state.Change) {
	dispatch.SetWorkID(s, c.E, c.Start.Work)
	dispatch.SetWorkIDFromKey(s, c.E, c.Start.Compiled.Name, c.Start.Request.Strategy, c.Start.Caller, command.WorkID{})
	pinReusableKey(s, c.E, c.Start.Request.Strategy)
	setRequestContext(s, c.E, c.Start.Request.Context)
	registry.SetToolCall(s, c.E, c.Start.Request.Tool)
}

// InitExecution gives the draft its id, plan, status and initial variables.
func InitExecution(s *state.State, c *state.Change) {
	s.Spend(1)
	p, _ := s.Plans.Get(c.Plan)
	e := c.E
	e.ID = s.NextID()
	e.Plan, e.Status, e.Function = p.ID, types.Running, NewFunctionState(p.Compiled)
	e.NextSerial, e.NextSeq = 1, 1
	e.Created, e.Updated = s.Now, s.Now
	e.Variables = state.RawData(admin.MarkSecrets(s, e, p.Compiled.Variables))
	s.Plans.Mut(p).Refs++
}

// SampleStart decides whether the new execution is traced.
func SampleStart(s *state.State, c *state.Change) { stream.SampleExecution(s, c.E, c.Start.Origin) }

// InsertExecution stores and indexes the new execution.
func InsertExecution(s *state.State, c *state.Change) {
	c.E = s.Executions.Insert(c.E)
	c.Result.Exec = c.E.ID
	dispatch.IndexExecution(s, c.E)
}

// QueueMethodCall adds the call of an entity's method to that entity's queue. It ignores other executions.
func QueueMethodCall(s *state.State, c *state.Change) {
	_ = dispatch.JoinEntityQueue(s, c.E) // function.beginMethod reports an invalid key
}

// EmitStart emits the event ExecutionStarted.
func EmitStart(s *state.State, c *state.Change) {
	s.Emit(command.Event{Kind: command.ExecutionStarted, Exec: c.E.ID, Ref: c.Start.Compiled.Name, Status: types.Running, Internal: c.E.IsReplayJob()})
}

// RequestInputCheck makes the execution wait for the schema check of an input that no client has sent.
func RequestInputCheck(s *state.State, c *state.Change) {
	if !c.Start.Proven {
		registry.QueueInputCheck(s, c.E)
	}
}
