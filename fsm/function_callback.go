package fsm

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A callback is a wait that the holder of a URL completes. The call stores the hashes of its tokens, so the URLs stay
// valid for all its attempts and are archived with it. The body never enters the inbox.

const (
	// MaxCallbackTokens limits the URLs of one callback.
	MaxCallbackTokens = 100
	// maxRejectedBodies limits the rejections that a callback keeps for the senders that are waiting for them.
	maxRejectedBodies = 8
)

// rejectedBody is a body that did not fit the type of its callback.
type rejectedBody struct {
	hash   uint64
	reason string
}

func (x *rejectedBody) fields(f *store.Codec) {
	store.Num(f, 1, &x.hash)
	store.Str(f, 2, &x.reason)
}

// IssueCallback adds a token to a callback, under the lease of a step of the same execution. Result.Task is the
// callback's first attempt. It succeeds even if the callback has ended, because a step may be repeated after that.
type IssueCallback struct {
	Task        TaskID
	Lease       Lease
	Ref, Handle string // Call.Ref and Call.Key of the callback
	TokenHash   string
}

func (c *IssueCallback) tasks() taskRefs { return taskRefs{id: c.Task} }

func (c *IssueCallback) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Str(f, 3, &c.Ref)
	store.Str(f, 4, &c.Handle)
	store.Str(f, 5, &c.TokenHash)
}

func (c *IssueCallback) validate() *Rejection {
	return first(checkTask("task", c.Task), checkLease(c.Lease), checkName("ref", c.Ref, true), checkName("id", c.Handle, true),
		checkName("token", c.TokenHash, true))
}

func (s *State) doIssueCallback(c *IssueCallback) (Result, *Rejection) {
	if !s.since(Interaction) {
		return Result{}, featureInteraction.Unavailable()
	}
	step, done, rej := s.workerFenced(c.Task, c.Lease)
	if rej != nil {
		return Result{}, rej
	}
	e := s.execOf(step)
	t, ok := s.callbackNamed(e, c.Ref)
	switch {
	case done:
		return Result{}, stale(e, step, c.Lease)
	case e.isFunctionTask(step):
		return Result{}, reject(Conflict, "a function cannot obtain a callback URL; pass the handle to the step that sends the URL")
	case !ok || s.callOf(t).call.reception.handle != c.Handle:
		return Result{}, reject(NotFound, "execution ", e.id.String(), " has no callback ", quote(c.Ref), " with this id; ",
			"a handle is valid only in the steps of the execution that created it, until that continues with new input")
	}
	res := Result{Exec: e.id, Task: s.callOf(t).id}
	switch tokens := s.callOf(t).call.reception.tokens; {
	case slices.Contains(tokens, c.TokenHash):
		res.Repeated = true
	case len(tokens) >= MaxCallbackTokens:
		return Result{}, reject(Exhausted, "callback ", quote(c.Ref), " has reached the limit of ", itoa(MaxCallbackTokens), " URLs")
	default:
		s.changeReception(t, func(x *reception) { x.tokens = append(slices.Clip(tokens), c.TokenHash) })
	}
	return res, nil
}

// CallbackToken returns the 16 secret bytes of the URL that c asks for. All attempts of all steps get the same token, so
// a retry sends the same request to its provider. It returns nil if State has no secret or no such callback.
func (v View) CallbackToken(c *IssueCallback) []byte {
	s := stateOf(v)
	if e, found := s.find(c.Task.Exec); found && s.valueSecret != "" {
		if t, ok := s.callbackNamed(e, c.Ref); ok {
			// After a restore, another branch can create a callback with the same id and handle. The creation time keeps
			// the old URL from completing it.
			first := s.taskAt(e, s.callOf(t).id.Serial)
			return WorkID{}.derive(0, join("callback token", s.valueSecret, first.id.String(), c.Handle), uint64(first.firstScheduled)).Bytes()
		}
	}
	return nil
}

// callbackNamed returns the newest attempt of the callback with a reference name.
func (s *State) callbackNamed(e *execution, ref string) (*task, bool) {
	t, ok := s.latestOf(e, ref)
	return t, ok && e.isCall(t) && s.nodeOf(e, t.node).Called == def.CallCallback
}

// CompleteCallback gives an open callback its body. The token is the sender's only credential. The command is rejected
// with Conflict unless the callback is open, or is completed with another body. The latter sets Result.Mismatch.
type CompleteCallback struct {
	Task      TaskID // as returned by IssueCallback
	TokenHash string
	Body      []byte // JSON object
}

// maxCallbackBody leaves space for the escapes that the conversion of a text or a form to JSON adds.
const maxCallbackBody = 7 * MaxRequestPayload

func (c *CompleteCallback) tasks() taskRefs { return taskRefs{id: c.Task} }
func (c *CompleteCallback) payloads() payloadRefs {
	return payloadRefs{first: &c.Body, large: "body"}
}

func (c *CompleteCallback) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Str(f, 2, &c.TokenHash)
	f.Bytes(3, &c.Body)
}

func (c *CompleteCallback) validate() *Rejection {
	if len(c.Body) > maxCallbackBody {
		return tooLarge("body", len(c.Body), maxCallbackBody)
	}
	return first(checkTask("task", c.Task), checkName("token", c.TokenHash, true), checkObject("body", c.Body))
}

func (s *State) doCompleteCallback(c *CompleteCallback) (Result, *Rejection) {
	if !s.since(Interaction) {
		return Result{}, featureInteraction.Unavailable()
	}
	if _, found := s.find(c.Task.Exec); !found && s.since(repeatsCompareBodies) { // the node then loads it from the archive
		return Result{}, noExecution(c.Task.Exec)
	}
	t, ok := s.callbackWithToken(c)
	if !ok {
		return Result{}, reject(Conflict, "no callback has this token")
	}
	if e := s.execOf(t); s.since(repeatsCompareBodies) && s.callbackState(t) == CallbackCompleted && !t.hasCallbackBody(c.Body) {
		s.spend((len(c.Body) + t.output.size()) / payloadUnit)
		repeat := UncertainCall{ID: c.Task.Serial, Ref: t.ref, Name: s.callOf(t).call.name}
		return Result{Exec: e.id, Ignored: true, Mismatch: s.noteMismatch(e, repeat, s.hasStrictReceiver(e))}, nil
	}
	return s.completeCallback(t, c.Body)
}

func (t *task) hasCallbackBody(body []byte) bool {
	return t.output.size() > 0 && (bytes.Equal(t.output.bytes(), body) || comparableInput(t.output) == comparableInput(raw(body)))
}

// callbackWithToken returns the newest attempt of the callback that c names, if the token is valid.
func (s *State) callbackWithToken(c *CompleteCallback) (*task, bool) {
	t, ok := s.findTask(c.Task)
	if !ok || !s.execOf(t).isCall(t) || !slices.Contains(s.callOf(t).call.received().tokens, c.TokenHash) {
		return nil, false
	}
	return s.newestAttempt(s.execOf(t), s.callOf(t)), true
}

func (s *State) completeCallback(t *task, body []byte) (Result, *Rejection) {
	if s.callbackState(t) != CallbackOpen {
		return Result{}, reject(Conflict, "callback ", quote(t.ref), " of execution ", t.id.Exec.String(), " is not waiting for a result")
	}
	r := s.enter(s.execOf(t))
	s.spend(len(body) / payloadUnit)
	s.emit(Event{Kind: SignalReceived, Exec: r.e.id, Serial: t.id.Serial, Ref: t.ref})
	t = s.tasks.Mut(t)
	t.output = raw(raw(body).bytes())
	s.emitTask(TaskCompleted, s.endTask(r, t, TaskStatusCompleted, ""))
	s.leave(r)
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}

// CallbackState is the state of a callback as the holder of its URL sees it.
type CallbackState uint8

// The states of a callback.
const (
	CallbackUnknown     CallbackState = iota // the token is wrong, or the call is deleted
	CallbackOpen                             // it waits for a body
	CallbackUnvalidated                      // it has a body that a worker may still reject
	CallbackCompleted                        // it has its final body
	CallbackGone                             // the function no longer waits for it
	CallbackReviving                         // a retry or a rerun may open it again
)

func (s *State) callbackState(t *task) CallbackState {
	switch e := s.execOf(t); {
	case t.status == TaskStatusCompleted && !s.callOf(t).call.unvalidated(t):
		return CallbackCompleted
	case e.status.Terminal() || e.compensating():
		return CallbackGone
	case e.sweep == sweepReviving:
		return CallbackReviving
	case t.status == TaskStatusCompleted:
		return CallbackUnvalidated
	case e.over(t) || s.mustInterrupt(e, t):
		return CallbackGone
	}
	return CallbackOpen
}

// CallbackInfo describes a callback with respect to one body.
type CallbackInfo struct {
	State CallbackState
	// HasBody means that the callback holds this body.
	HasBody bool
	// Strict means that the function is strict.
	Strict bool
	// ListsRepeat means that a CompleteCallback would add this body to the execution's list of repeats.
	ListsRepeat bool
	// Problem is the reason for which a worker has recently rejected this body, or "".
	Problem string
}

// Callback returns the state of the callback that c would complete.
func (v View) Callback(c *CompleteCallback) CallbackInfo {
	s := stateOf(v)
	t, ok := s.callbackWithToken(c)
	if !ok {
		return CallbackInfo{}
	}
	body := raw(kept(c.Body)).bytes()
	e, hash := s.execOf(t), store.HashPayload(body)
	info := CallbackInfo{State: s.callbackState(t), HasBody: t.hasCallbackBody(body), Strict: s.hasStrictReceiver(e)}
	info.ListsRepeat = s.since(repeatsCompareBodies) && info.State == CallbackCompleted && !info.HasBody &&
		!slices.ContainsFunc(e.uncertainCalls().Newest, func(x UncertainCall) bool { return x.ID == c.Task.Serial && x.Exec.IsZero() })
	for _, x := range s.callOf(t).call.reception.rejections {
		if x.hash == hash {
			info.Problem = x.reason
		}
	}
	return info
}

func (s *State) noteRejectedBody(t *task, reason string) {
	s.changeReception(t, func(x *reception) {
		list := append(slices.Clip(x.rejections), rejectedBody{hash: store.HashPayload(t.output.bytes()), reason: cut(reason)})
		x.rejections = list[max(0, len(list)-maxRejectedBodies):]
	})
}

// dropCallback notes the drop of a callback. An unread body stays in the canceled attempt, for reopenCallback.
func (s *State) dropCallback(r *run, t *task) *task {
	if s.callOf(t).call.kind != def.CallCallback || !t.open() && t.status != TaskStatusCompleted {
		return t
	}
	s.changeReception(t, func(x *reception) { x.dropped, x.droppedAt = true, r.e.function.entries })
	if t.status == TaskStatusCompleted {
		if s.since(uncertainCallsAreListed) {
			s.listUncertain(r.e, s.uncertainCall(t, UnreadCallback))
		}
		t = s.tasks.Mut(t)
		t.status, t.reason, t.entry = TaskStatusCanceled, droppedReason, 0
		s.bad.Put(t.id, none{})
		s.emitTask(TaskCanceled, t)
	}
	return t
}

// reopenCallback reverts the drop of a callback for a retry or a rerun, and reports whether it did. A failing function
// drops its callbacks, and its code cannot make them again, because their URLs may have been sent. A drop that preceded
// the failure stays in effect.
func (s *State) reopenCallback(r *run, t *task) bool {
	if !r.e.isCall(t) || !s.callOf(t).call.received().dropped {
		return false
	}
	var from uint32
	if rerun := r.e.revival.call; rerun != nil {
		from = rerun.entry
	} else if cause, ok := s.tasks.Get(TaskID{Exec: r.e.id, Serial: r.e.function.cause}); ok {
		from = cause.entry
	}
	if s.callOf(t).call.reception.droppedAt < from {
		return false
	}
	s.changeReception(t, func(x *reception) { x.dropped, x.droppedAt = false, 0 })
	s.unlistUncertain(r.e, s.uncertainCall(t, UnreadCallback).sameCall)
	s.attemptAgain(r, t)
	if t.output.size() > 0 { // its sender has received an acknowledgement, and will not send it again
		s.completeInline(r, s.taskAt(r.e, r.e.nextSerial-1), t.output.given())
	}
	return true
}
