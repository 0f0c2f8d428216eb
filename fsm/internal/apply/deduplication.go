package apply

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// State stores the result of each accepted command that has a request id. A client that retries the request gets the
// stored result, and the command is not applied again.

// repeated gives the first answer of a request that was done before.
func repeated(s *state.State, c *command.Command) (command.Result, *command.Rejection, bool) {
	if c.RequestID.IsZero() {
		return command.Result{}, nil, false
	}
	a, ok := AnswerTo(s, RequestIDOf(c))
	if !ok {
		return command.Result{}, nil, false
	}
	plan := repeatedRepair(s, c.Body, a)
	if plan == nil && a.Content != contentOf(s, c) && a.Content != hashOf(s, c.Body) { // the second of before version 2
		return command.Result{}, command.Reject(command.Duplicate, "request id: was already used for a different request"), true
	}
	x := a.More()
	return command.Result{Exec: a.Exec, Task: x.Task, Version: x.Version, Ignored: x.Ignored, Index: a.Index, Repeated: true,
		Items: itemsOf(c.Body, x.Refused), Plan: plan, Mismatch: x.Mismatch}, nil, true
}

// AnswerTo returns the stored result of the request with an id, and reports whether there is one.
func AnswerTo(s *state.State, id command.RequestID) (state.Answer, bool) {
	if low, ok := s.RequestIDs.ByHash[state.HashRequestID(id)]; ok {
		if a, ok := answerAt(s, low, id); ok {
			return a, true
		}
	}
	if low, ok := s.RequestIDs.Others[id]; ok {
		return answerAt(s, low, id)
	}
	return s.Requests.Get(id)
}

// answerAt gives the answer whose number has a low half, if that is to a request.
func answerAt(s *state.State, low uint32, id command.RequestID) (state.Answer, bool) {
	behind := int(uint32(s.NextRequest) - low)
	if behind < s.Scratch.Answers.Len() {
		return s.Scratch.Answers.Find(behind, id)
	}
	n := s.NextRequest - uint64(behind)
	for last, list := range s.Answers.From(n) {
		return list.Find(int(last-n), id)
	}
	return state.Answer{}, false
}

func remember(s *state.State, c *command.Command, res command.Result) {
	if c.RequestID.IsZero() {
		return
	}
	id := RequestIDOf(c)
	if _, known := AnswerTo(s, id); known {
		return
	}
	index := res.Index
	if index == 0 {
		index = s.Index
	}
	a := state.Answer{Content: contentOf(s, c), Index: index, Exec: res.Exec}
	a.SetMore(state.AnswerRest{Task: res.Task, Version: res.Version, Ignored: res.Ignored, Mismatch: res.Mismatch, Refused: answerDetails(s, c.Body, res)})
	s.NextRequest++
	if !s.Since(command.Version6) {
		s.Requests.Put(id, a)
		s.RequestAges.Put(state.RequestAge{N: s.NextRequest, At: s.Now}, id)
		return
	}
	s.Scratch.Answers.Add(id, a)
	s.RequestIDs.Add(id, s.NextRequest)
}

// answerDetails returns AnswerRest.Refused for a command that has just succeeded.
func answerDetails(s *state.State, b command.Body, res command.Result) []byte {
	if res.Plan == nil {
		return refusedItems(s, res.Items)
	}
	x := RepairReceipt{plan: *res.Plan}
	if c, ok := b.(*command.RerunExecution); ok {
		if t, ok := s.Tasks.Get(c.Task); ok && s.ExecOf(t).Function != nil {
			x.from, x.ref = t.ID, t.Ref
		}
	}
	var f store.Codec
	x.Fields(&f)
	return f.Written()
}

// keepAnswers makes a row of those that the entry has given.
func keepAnswers(s *state.State) {
	if list := s.Scratch.Answers; list.Len() > 0 {
		list.IDs, list.Rest = slices.Clone(list.IDs), slices.Clone(list.Rest)
		s.Answers.Put(s.NextRequest, list)
	}
	s.Scratch.Answers.Cut(0, 0)
}

// expireRequests forgets answers that are old or too many. It runs behind no savepoint: RequestIDs
// could not be put back.
func expireRequests(s *state.State, commands int) {
	for left := 2*commands + state.ExpireSpare; left > 0 && AnswerExpires(s); {
		if k, id, ok := s.RequestAges.Min(); ok {
			s.RequestAges.Drop(k)
			s.Requests.Drop(id)
			left--
			continue
		}
		last, list, _ := s.Answers.Min()
		s.Answers.Drop(last)
		for n, id := range list.Numbered(last) {
			s.RequestIDs.Remove(id, n)
		}
		if left -= list.Len(); s.Answers.Len() == 0 {
			s.RequestIDs = state.RequestIndex{} // a map never shrinks
		}
	}
}

// AnswerExpires reports whether the oldest stored result must be deleted, because it is too old or there are too many.
func AnswerExpires(s *state.State) bool {
	if s.StoredAnswers() > state.MaxRequests {
		return true
	}
	if k, _, ok := s.RequestAges.Min(); ok {
		return k.At <= s.Now-state.KeepRequests
	}
	_, a, ok := s.Answers.Min()
	return ok && a.At <= s.Now-state.KeepRequests
}

// contentOf is the same for two spellings of one request.
func contentOf(s *state.State, c *command.Command) uint32 {
	if !s.Since(command.Version2) { // version 1 went by the bytes
		return hashOf(s, c.Body)
	}
	return hashOf(s, command.WithPayloads(repair.WithoutConfirmation(c.Body), command.ComparablePayload))
}

func hashOf(s *state.State, b command.Body) uint32 {
	return uint32(s.Log.Hash(byte(command.KindOf(b)), command.BodyFields(b)).Lo)
}

// RepairReceipt is stored with the request id of a repair, so that a repeated request gets the same digest and warning.
type RepairReceipt struct {
	plan types.RepairPlan // without its groups
	// from and ref identify the task from which a rerun has started.
	from types.TaskID
	ref  string
}

// Fields encodes or decodes the receipt. It defines a stored format.
func (x *RepairReceipt) Fields(f *store.Codec) {
	store.Str(f, 1, &x.plan.Digest)
	store.Str(f, 2, &x.plan.Summary)
	f.Flag(3, &x.plan.NeedsConfirmation)
	command.TaskIDField(f, 4, &x.from)
	store.Str(f, 5, &x.ref)
	store.Each(f, 6, &x.plan.Warnings, store.Str)
}

// repeatedRepair returns the stored plan if b repeats the repair that a has answered, and otherwise nil.
//
// The rerun of a function replaces its task. A client that resolves the reference name again therefore sends another id.
func repeatedRepair(s *state.State, b command.Body, a state.Answer) *types.RepairPlan {
	if _, ok := b.(command.Confirmable); !ok || len(a.More().Refused) == 0 {
		return nil
	}
	x, f := RepairReceipt{plan: types.RepairPlan{Exec: a.Exec, Incomplete: true}}, store.Read(a.More().Refused)
	x.Fields(&f)
	if c, ok := b.(*command.RerunExecution); ok {
		if t, ok := s.Tasks.Get(c.Task); ok && t.ID.Exec == x.from.Exec && t.Ref == x.ref {
			original := *c
			original.Task = x.from
			b = &original
		}
	}
	if a.Content != contentOf(s, &command.Command{Body: b}) {
		return nil
	}
	return &x.plan
}
