package view

import (
	"reflect"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// Admission control runs before a command is proposed, so nothing in this file affects the result of an entry.

// CommandTypes returns an empty command of every type in the command table, by the name of the type.
func CommandTypes() map[string]command.Body {
	types := make(map[string]command.Body, len(command.KindByType))
	for k := range command.Table {
		if b := command.NewBody(uint64(k)); b != nil {
			types[reflect.TypeOf(b).Elem().Name()] = b
		}
	}
	return types
}

// MayGrow reports whether any command of the same type as b can enlarge State.
func MayGrow(b command.Body) bool { return command.DeclarationOf(b).Growth != command.NoGrowth }

// IsRepeat reports whether c repeats an accepted call, so that applying it stores no new work. Views lack the
// necessary indexes. The caller must not apply an entry concurrently.
func IsRepeat(s *state.State, c *command.Command) bool {
	if _, known := apply.AnswerTo(s, apply.RequestIDOf(c)); known && !c.RequestID.IsZero() {
		return true
	}
	s = s.In(c.Stamp.Namespace)
	switch b := c.Body.(type) {
	case *command.StartExecution:
		return b.Key != "" && keyPreventsStart(s, b, c.Outside)
	case *command.Signal:
		return function.IsDuplicateSignal(s, b)
	case *command.PublishEvent:
		m, ok := s.Published.Get(s.PublishedIDs[trigger.MessageDigest(b.Event, b.ID)])
		return ok && m.Event == b.Event && m.ID == b.ID && !m.Own
	case *command.RegisterFunction:
		_, exists := build.LookupDefinition(s, b.Name, b.Version)
		return exists
	case *command.RegisterBuild:
		_, added, _ := deploy.MergeDeclarations(b, build.CodeOf(s, b.Build))
		return added == ""
	case *command.AppendChunks:
		stored, _ := s.ChunkCounts.Get(b.Task)
		return b.Number+uint64(len(b.Chunks)) <= stored+1
	}
	return false
}

// keyPreventsStart reports whether the idempotency key has a holder, or must first be looked up in the archive.
func keyPreventsStart(s *state.State, c *command.StartExecution, archive command.Outside) bool {
	holder, certain := flow.HolderInState(s, render.StartKeyOf(s, c), c.Strategy)
	if holder.IsZero() {
		holder = render.ExecutionWithKey(s, render.StartKeyOf(s, c))
	}
	if c.Strategy == command.FailOnRunning {
		e, ok := s.Find(holder)
		return ok && !e.Status.Terminal()
	}
	return !holder.IsZero() || !archive.Holder.IsZero() || !certain && archive.Key == 0 && s.Since(command.OneKeyRule)
}

// Awaits reports whether an open task is waiting for a signal, a message, a request, an event or a task update.
func (v View) Awaits(b command.Body) bool {
	s := StateOf(v)
	switch c := b.(type) {
	case *command.PublishEvent:
		return v.awaitsEvent(c)
	case *command.Signal:
		if c.Ref == "" { // Conductor's routes first try without a name, even if the receiver is a function.
			if _, _, waits := v.SignalTarget(c.Exec); waits {
				return true
			}
		}
		if e, ok := s.Find(c.Exec); ok && e.Function != nil {
			_, waits := function.FirstSignalWait(s, e, c.Ref)
			callback, named := function.CallbackNamed(s, e, c.Ref)
			return waits || named && callback.Open()
		}
		_, rej := flow.SignaledTask(s, c)
		return rej == nil
	case *command.StartExecution:
		return awaitsRequest(s, c)
	case *command.PushMessage:
		return function.SignalWaits(s, c.Exec) > 0
	case *command.UpdateTask:
		t, rej := flow.TaskToUpdate(s, c)
		return rej == nil && t.Open() && c.Status.Terminal()
	}
	return false
}

// awaitsRequest reports whether c starts a request that an open wait of its target takes immediately.
func awaitsRequest(s *state.State, c *command.StartExecution) bool {
	d, ok := build.LookupDefinition(s, c.Name, c.Version)
	if !ok || len(c.Definition) > 0 || c.Delay != 0 {
		return false
	}
	p, _ := s.Plans.Get(d.Plan)
	if p.Compiled.RequestTo == "" {
		return false
	}
	in, rej := function.ParseRequestInput(p.Compiled, state.WithInputTemplate(p.Compiled.InputDefaults, state.RawData(c.Input)).Bytes())
	if rej != nil {
		return false
	}
	target, ok := function.AddressedExecution(s, p.Compiled, &in)
	if !ok {
		return false
	}
	_, waits := function.FirstInboxWait(s, target, function.RequestFilter(p.Compiled.RequestName()))
	return waits
}

// IsFromWorker reports whether a task update, log lines or a checkpoint can only change a task that a worker has leased.
func (v View) IsFromWorker(b command.Body) bool {
	switch c := b.(type) {
	case *command.UpdateTask:
		t, rej := flow.TaskToUpdate(StateOf(v), c)
		return rej == nil && t.Polls > 0
	case *command.AppendLogs:
		t, ok := StateOf(v).FindTask(c.Task)
		return ok && t.Polls > 0 && t.Open()
	case *command.CheckpointTask: // It replaces the previous checkpoint, and a delay could time out the attempt.
		return true
	}
	return false
}

// awaitsEvent reports whether an event would end an open task, either as a webhook delivery or through a handler.
// It returns false if the search exceeds the budget of one command.
func (v View) awaitsEvent(c *command.PublishEvent) bool {
	s := StateOf(v).Reader() // Evaluations change the budget, and a View is shared.
	s.Scratch.Steps = state.MaxSteps
	d := &state.Delivery{S: s, Published: state.Published{Event: c.Event, ID: c.ID, Payload: state.RawData(trigger.PayloadAsJSON(trigger.TrimByteOrderMark(s, c.Payload)))}}
	for name, ok := trigger.NextHandler(s, c.Event, ""); ok && s.Scratch.Steps > 0; name, ok = trigger.NextHandler(s, c.Event, command.Join(name, "\x00")) {
		s.Spend(1)
		if x, _ := s.Receivers.Get(state.ReceiverKey{List: state.ReceiveHandler, Name: name}); x.Handler.Active && handlerEndsTask(s, d, x.Handler) {
			return true
		}
	}
	return strings.HasPrefix(c.Event, trigger.WebhookEventPrefix) && matchesWebhookWait(s, d)
}

// handlerEndsTask reports whether a handler would complete or fail an open task. A condition that needs the script
// engine counts as true.
func handlerEndsTask(s *state.State, d *state.Delivery, h *def.EventHandler) bool {
	for i := range h.Actions {
		a := &h.Actions[i]
		if a.Kind != "complete_task" && a.Kind != "fail_task" {
			continue
		}
		body, rej := trigger.RenderAction(s, d, a)
		update := &command.UpdateTask{Status: types.TaskStatusCompleted}
		if q := (&command.ObjectReader{In: body, Of: a.Kind}); rej == nil && q.AddressTask(update) && (View{s}).Awaits(update) {
			verdict := trigger.EvaluateCondition(s, d, h).Verdict
			return verdict == state.VerdictYes || verdict == state.VerdictAsked
		}
	}
	return false
}

// matchesWebhookWait reports whether a delivery matches an open WAIT_FOR_WEBHOOK task.
func matchesWebhookWait(s *state.State, d *state.Delivery) bool {
	for group, _, ok := trigger.NextWebhookWait(s, state.HookKey{}); ok && s.Scratch.Steps > 0; group, _, ok = trigger.NextWebhookWait(s, state.HookKey{Paths: command.Join(group.Paths, "\x00")}) {
		l := state.Subscription{Paths: group.Paths, Values: trigger.EvaluatePaths(s, group.Paths, d.Plain())}
		from := l.Key(types.TaskID{})
		for k := range s.Hooks.From(from) {
			if s.Spend(1); k.Paths != from.Paths || k.Sum != from.Sum || s.Scratch.Steps <= 0 {
				break
			}
			if t, _ := s.Tasks.Get(k.Task); !s.ExecOf(t).Over(t) && trigger.WebhookAccepts(s, d, s.ExecOf(t)) {
				return true
			}
		}
	}
	return false
}
