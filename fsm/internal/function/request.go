package function

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A request is an execution whose only step puts a message into the inbox of a function, its target, and waits for the
// reply. From the delivery to the outcome, it has a row in the table PendingRequests. The row connects the two
// executions, so the end of either one settles the request.

const (
	// MaxPendingRequests limits the unanswered requests of one target, read or not.
	MaxPendingRequests = 2 * MaxMessages
	// retryFullInbox is the time that a client should wait after a full inbox has refused its request.
	retryFullInbox types.Millis = 1000
)

// The error types with which the server fails a request.
const (
	requestBad        = "BadRequest"
	requestNotRunning = "NotRunning"
	requestExhausted  = "Exhausted"
	RequestUnanswered = "Unanswered"
)

// DeliverRequest delivers a request whose step has begun, unless that is done. No run may be active. A start calls it
// directly, even if the entry has no budget left, so that a later request cannot overtake this one.
func DeliverRequest(s *state.State, id types.ExecID) {
	e, _ := s.Executions.Get(id)
	t, begun := s.LatestOf(e, def.RequestRef)
	if _, _, delivered := PendingRequestOf(s, e); delivered || !begun || t.Place != state.PlaceWaiting || e.Over(t) || e.Compensating() {
		return
	}
	p := s.PlanOf(e)
	in, rej := requestInputOf(s, t.ID)
	if rej != nil {
		failRequest(s, t.ID, requestError{typ: requestBad, message: rej.Message})
		return
	}
	if old, ok := AddressedExecution(s, p, &in); ok && old.Status.Terminal() {
		moveRequests(s, old)
	}
	target, failure := findOrStartTarget(s, t.ID, &in)
	if failure != nil {
		failRequest(s, t.ID, *failure)
		return
	}
	s.Spend(len(in.body) / state.PayloadUnit)
	m := state.Message{At: s.Now, Body: state.RawData(in.body), Name: p.RequestName(), Request: &state.InboxRequest{Task: t.ID}}
	enqueueRequest(s, target, m, in.start != nil)
}

// findOrStartTarget returns the open execution that receives a request.
func findOrStartTarget(s *state.State, id types.TaskID, in *requestInput) (types.ExecID, *requestError) {
	e, _ := s.Executions.Get(id.Exec)
	p := s.PlanOf(e)
	target, ok := AddressedExecution(s, p, in)
	if (!ok || target.Status.Terminal()) && in.start != nil {
		if function, _ := build.HighestPlan(s, p.RequestTo); !function.Function || function.Entity != "" {
			return types.ExecID{}, &requestError{typ: requestNotRunning, message: command.Join("function ", command.Quote(p.RequestTo), " is not registered")}
		}
		c := &command.StartExecution{Name: p.RequestTo, Input: slices.Clone(in.start), Key: in.key, Strategy: command.FailOnRunning,
			Correlation: e.Corr, CreatedBy: e.CreatedBy, Priority: int32(e.Priority), Domains: e.Domains, Context: e.RequestContext()}
		work := dispatch.DeriveWorkID(e.Work(), dispatch.WorkOfChild, def.RequestRef, uint64(e.RequestLinks().Deliveries))
		if _, rej := flow.StartFor(s, e, id.Serial, c, work, false); rej != nil && rej.Code == command.Exhausted {
			return types.ExecID{}, &requestError{typ: requestExhausted, message: rej.Message}
		} else if rej != nil {
			return types.ExecID{}, &requestError{typ: requestNotRunning, message: rej.Message}
		}
		flow.PinKey(s, id.Exec) // A repeat must not start the function a second time.
		target, ok = AddressedExecution(s, p, in)
	}
	if !ok || target.Status.Terminal() {
		return types.ExecID{}, &requestError{typ: requestNotRunning,
			message: command.Join("function ", command.Quote(p.RequestTo), " has no open execution with the key or id ", command.Quote(cmp.Or(in.key, in.id.String())))}
	}
	if target.IsStaged() && isInTree(s, e.ID, target.Options().StagedBy.Exec) {
		return types.ExecID{}, &requestError{typ: state.CallDeadlock, message: "the target begins only when the calling method completes; detach the request too"}
	}
	return target.ID, nil
}

// enqueueRequest puts a request into the inbox of an open target, or fails it if the inbox is full.
func enqueueRequest(s *state.State, id types.ExecID, m state.Message, movable bool) {
	s.Spend(1)
	target, _ := s.Executions.Get(id)
	if why := requestOverflow(s, target, m.Name, m.Body.Size()); why != "" {
		failRequest(s, m.Request.Task, requestError{typ: requestExhausted, message: why})
		return
	}
	target = s.Executions.Mut(target)
	target.Updated = s.Now
	number := target.NextMessageNumber()
	putInbox(s, target, state.InboxMessages, number, m)
	s.PendingRequests.Put(state.MessageKey(id, number), state.PendingRequest{Task: m.Request.Task, Movable: movable})
	e, _ := s.Executions.Get(m.Request.Task.Exec)
	flow.LinkRequest(s, s.Executions.Mut(e), func(l *state.RequestLinks) { l.Target, l.Number, l.Deliveries = id, number, l.Deliveries+1 })
	if t, waits := FirstInboxWait(s, target, RequestFilter(m.Name)); waits {
		r := flow.Enter(s, target)
		flow.TakeSignal(s, r, t)
		flow.Leave(s, r)
		return
	}
	s.Emit(command.Event{Kind: command.MessageStored, Exec: id, Ref: state.MessageID(id, number).String()})
}

// CheckRequestStart rejects the start of a request if its input is malformed or its target has no capacity. A delayed
// start ignores the capacity.
func CheckRequestStart(s *state.State, c *state.Change) *command.Rejection {
	x := &c.Start
	if rej := refuseRequestStart(s, x.Compiled, x.Request, x.Proven, x.Origin.Source == state.ByExecution); rej != nil && !x.Request.ToleratesFullQueue(rej) {
		return rej
	}
	return nil
}

// refuseRequestStart rejects a request before it has an execution, so that its idempotency key stays unused. A client
// learns of a malformed input, and a client or a step learns of a full inbox or a rejected start.
func refuseRequestStart(s *state.State, p *def.Plan, c *command.StartExecution, byClient, byStep bool) *command.Rejection {
	if p.RequestTo == "" || !byClient && !byStep {
		return nil
	}
	in, rej := ParseRequestInput(p, state.WithInputTemplate(p.InputDefaults, state.RawData(c.Input)).Bytes())
	if rej != nil && byClient {
		return rej
	}
	why := ""
	switch target, ok := AddressedExecution(s, p, &in); {
	case rej != nil:
	case ok && !target.Status.Terminal():
		why = requestOverflow(s, target, p.RequestName(), len(in.body))
	case in.start != nil:
		why = targetRefusal(s, p, c, &in)
	}
	if why == "" {
		return nil
	}
	return &command.Rejection{Code: command.Exhausted, Message: why, RetryAfter: retryFullInbox}
}

// targetRefusal returns the reason why a limit would reject the execution that a request starts, or "".
func targetRefusal(s *state.State, p *def.Plan, c *command.StartExecution, in *requestInput) string {
	d, ok := build.LookupDefinition(s, p.RequestTo, 0)
	if !ok {
		return ""
	}
	function, _ := s.Plans.Get(d.Plan)
	return dispatch.RefusedByQuota(s, function, &state.Execution{Input: state.RawData(in.start), Corr: c.Correlation, CreatedBy: c.CreatedBy, IdempotencyKey: in.key, Priority: int8(c.Priority)})
}

// requestOverflow returns the reason why a target cannot accept another request of a size, or "".
func requestOverflow(s *state.State, target *state.Execution, name string, size int) string {
	if flow.PendingCount(s, target.ID) >= MaxPendingRequests && !s.Scratch.Committing {
		return command.Join("execution ", target.ID.String(), " has reached the limit of ", command.Itoa(MaxPendingRequests), " unanswered requests")
	}
	if _, waits := FirstInboxWait(s, target, RequestFilter(name)); waits {
		return ""
	}
	return fullInbox(s, target, size)
}

// AddressedExecution returns the execution that a request names, even if it has ended. It never reads the archive.
func AddressedExecution(s *state.State, p *def.Plan, in *requestInput) (*state.Execution, bool) {
	id := in.id
	if in.key != "" {
		id = render.ExecutionWithKey(s, state.StartIndexKey{Name: p.RequestTo, Key: in.key})
	}
	e, ok := s.Find(id)
	return e, ok && e.Function != nil && s.PlanOf(e).Name == p.RequestTo
}

// PendingRequestOf returns the row of a request, if it has one.
func PendingRequestOf(s *state.State, e *state.Execution) (state.InboxKey, state.PendingRequest, bool) {
	l := e.RequestLinks()
	k := state.MessageKey(l.Target, l.Number)
	p, ok := s.PendingRequests.Get(k)
	return k, p, ok
}

// RequestFilter returns the inbox filter for the requests with the given name.
func RequestFilter(name string) state.InboxFilter {
	return state.InboxFilter{ByName: true, Name: name, Request: true}
}

// requestInput is the parsed input of a request.
type requestInput struct {
	key   string
	id    types.ExecID
	start []byte // a part of the input, or nil
	body  []byte // the output of the wait that receives the request
}

// ParseRequestInput treats a null as an omitted member, because the templates of JSON workflows produce it.
func ParseRequestInput(p *def.Plan, input []byte) (in requestInput, rej *command.Rejection) {
	payload, names := []byte("null"), []byte(nil)
	for name, value := range expr.Members(input) {
		switch {
		case def.IsTriggerMetadata(name):
		case !slices.Contains([]string{"key", "id", "start", "payload", "pawl.types"}, name):
			return in, command.BadField(command.Join("input.", command.TruncateTo(name, command.MaxName)), "is not a member of a request; allowed are key, id, start and payload")
		case expr.KindOf(value) == expr.Null:
		case name == "key":
			in.key, _ = expr.Unquote(value)
			if _, isInteger := command.Atoi(value); isInteger { // events often have numeric ids
				in.key = string(value)
			}
			if in.key == "" || len(in.key) > command.MaxName || expr.HasEncrypted(value) {
				return in, command.BadField("input.key", "must be an integer, or a string of 1 to ", command.Itoa(command.MaxName), " bytes that contains no secret")
			}
		case name == "id":
			text, _ := expr.Unquote(value)
			if in.id, _ = types.ParseExecID(text); in.id.IsZero() {
				return in, command.BadField("input.id", "must be the id of an execution")
			}
		case name == "start":
			in.start = value
		case name == "payload":
			payload = value
		default:
			names = append([]byte(`,"pawl.types":`), value...)
		}
	}
	if size := len(payload) + len(names); size > command.MaxRequestPayload {
		return in, command.RejectTooLarge("input.payload", size, command.MaxRequestPayload)
	}
	in.body = slices.Concat([]byte(`{"payload":`), payload, names, []byte("}"))
	return in, in.validate(p)
}

func (in *requestInput) validate(p *def.Plan) *command.Rejection {
	switch {
	case (in.key == "") == in.id.IsZero():
		return command.BadField("input.key", "exactly one of key and id is required, to select an execution of ", command.Quote(p.RequestTo))
	case in.start == nil:
	case !p.RequestStarts:
		return command.BadField("input.start", "is not allowed, because request ", command.Quote(p.Name), " is not declared with the option starts")
	case in.key == "":
		return command.BadField("input.start", "requires key instead of id")
	case expr.KindOf(in.start) != expr.Map:
		return command.BadField("input.start", "must be a JSON object with the input of ", command.Quote(p.RequestTo))
	}
	return nil
}

func requestInputOf(s *state.State, id types.TaskID) (requestInput, *command.Rejection) {
	t, _ := s.Tasks.Get(id)
	e := s.ExecOf(t)
	return ParseRequestInput(s.PlanOf(e), state.InputOfTask(e, t, s.NodeOf(e, t.Node)).Bytes())
}
