package view

import (
	"iter"
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// FindByKey returns the open execution with an idempotency key, or else the newest one in State or in past, which may
// be nil. The error is a Rejection if there is none, or if an argument is invalid.
func (v View) FindByKey(definition, key, scope string, past Past) (types.ExecID, error) {
	s := StateOf(v)
	if rej := command.FirstRejection(command.CheckName("definition", definition, true), command.CheckName("key", key, true), command.CheckName("scope", scope, false)); rej != nil {
		return types.ExecID{}, rej
	}
	switch p := render.PlanNamed(s, definition, 0); {
	case p == nil:
	case state.HasScopedKeys(p) && scope == "":
		return types.ExecID{}, command.BadField("scope", "is required for ", command.Quote(definition), "; pass the entity's key, or the key or id of the request's target")
	case !state.HasScopedKeys(p) && scope != "":
		return types.ExecID{}, command.BadField("scope", "must be empty, because ", command.Quote(definition), " is neither a method nor a request")
	}
	indexed := state.StartIndexKey{Name: definition, Key: state.ScopedKey(scope, key)}
	holder, certain := flow.HolderInState(s, indexed, command.ReturnExisting)
	if !certain && past != nil {
		archived, err := v.ArchivedHolder(past, state.StartKey{Definition: definition, Key: indexed.Key})
		if err != nil {
			return types.ExecID{}, err
		}
		if archived.Compare(holder) > 0 {
			holder = archived
		}
	}
	if holder.IsZero() {
		holder = render.ExecutionWithKey(s, indexed) // it may have lost its quotes
	}
	if holder.IsZero() {
		return types.ExecID{}, state.NotFound("no execution of ", command.Quote(definition), " has the key ", command.Quote(key))
	}
	return holder, nil
}

// KeyIsUsed reports whether an execution in State or in past, which may be nil, has exactly the key of a start.
func (v View) KeyIsUsed(c *command.StartExecution, past Past) (bool, error) {
	key := render.StartKeyOf(StateOf(v), c)
	if holder, certain := flow.HolderInState(StateOf(v), key, command.ReturnExisting); certain || !holder.IsZero() || past == nil {
		return !holder.IsZero(), nil
	}
	holder, _, err := newestArchived(past, state.StartKey{Definition: key.Name, Key: key.Key})
	return !holder.IsZero(), err
}

// ArchivedHolder returns the newest archived execution that a key finds, or the zero id. For a key in quotes, that may
// be an execution that has lost them; see command.QuotedKeys.
func (v View) ArchivedHolder(past Past, key state.StartKey) (types.ExecID, error) {
	s, indexed := StateOf(v), state.StartIndexKey{Name: key.Definition, Key: key.Key}
	holder, _, err := newestArchived(past, key)
	plain, quoted := render.UnquotedKey(s, indexed)
	if err != nil || !holder.IsZero() || !quoted || s.Keys.Has(indexed) || s.Keys.Has(plain) {
		return holder, err
	}
	holder, wasQuoted, err := newestArchived(past, state.StartKey{Definition: plain.Name, Key: plain.Key})
	if err != nil || !render.MayHaveHadQuotes(s, holder, wasQuoted) {
		return types.ExecID{}, err
	}
	return holder, nil
}

// newestArchived returns the newest archived execution with exactly this key, or the zero id.
func newestArchived(past Past, key state.StartKey) (newest types.ExecID, wasQuoted bool, _ error) {
	term := key.Term()
	cursor := past.Scan(PastQuery{Any: [][]uint64{{term}}, Key: term, Definitions: []string{key.Definition}, From: math.MinInt64, To: math.MaxInt64})
	defer cursor.Close()
	for {
		k, err := cursor.Next()
		if err != nil || k == nil {
			return newest, wasQuoted, err
		}
		if !archive.HasKey(k, key.Definition, key.Key) {
			continue
		}
		if k.Exec.Compare(newest) > 0 {
			index, _ := archive.IndexOfKept(k) // HasKey has decoded it
			newest, wasQuoted = k.Exec, index.KeyWasQuoted
		}
		if !archive.MayHaveRestarted(k) { // the scan is by start time, so all that follow have lower ids
			return newest, wasQuoted, nil
		}
	}
}

// MayNeedKeyLookup reports whether KeyToLookUp returns a key for a command in any View.
func MayNeedKeyLookup(b command.Body) bool {
	switch c := b.(type) {
	case *command.StartExecution:
		return c.Key != ""
	case *command.RunSchedule:
		return true
	}
	ids, _ := command.Reopens(b)
	return len(ids) == 1
}

// KeyToLookUp returns the idempotency key that a command needs evidence for as of the View; see
// KeyEvidence. It returns false if the outcome of the command does not depend on the archive.
func (v View) KeyToLookUp(b command.Body) (state.StartKey, bool) {
	if !MayNeedKeyLookup(b) {
		return state.StartKey{}, false
	}
	s := StateOf(v)
	if key, ok := flow.ReleasedKeyOf(s, b); ok {
		return state.StartKey{Definition: key.Name, Key: key.Key}, s.LastLeft != 0
	}
	start, _ := b.(*command.StartExecution)
	if run, ok := b.(*command.RunSchedule); ok && s.Since(command.OneKeyRule) {
		if x, found := s.Schedules.Get(run.Name); found {
			start, _ = trigger.ScheduleStartRequest(x)
		}
	}
	if start == nil || start.Key == "" || s.LastLeft == 0 {
		return state.StartKey{}, false
	}
	key, certain := render.StartKeyOf(s, start), false
	if s.Since(command.OneKeyRule) {
		_, certain = flow.HolderInState(s, key, start.Strategy)
	} else if s.Keys.Has(key) {
		certain = true
	}
	return state.StartKey{Definition: key.Name, Key: key.Key}, !certain
}

// PendingKeys returns the keys that schedules and handlers wait for, in the order in which command.ResolveKeys
// serves them. A key may occur several times.
//
//go:noinline
func (v View) PendingKeys() iter.Seq[state.StartKey] {
	return trigger.PendingKeys(StateOf(v))
}

// SentWith reports whether an execution is known to have been started with this input. It can panic as
// archive.CatchLost describes.
func (v View) SentWith(id types.ExecID, input []byte) bool {
	e, ok := StateOf(v).Find(id)
	return ok && flow.SentWith(StateOf(v), e, command.CanonicalPayload(input))
}

// DiffersFromHolder reports whether a command repeats the key of an archived execution with another input. The proposer
// must then load that execution, and set Outside.Differs.
func (v View) DiffersFromHolder(b command.Body, holder *types.Kept) (_ bool, err error) {
	c, ok := b.(*command.StartExecution)
	if !ok || c.Strategy != command.ReturnExisting || !StateOf(v).Since(flow.RepeatsCompareBodies) || command.ValidateBody(c) != nil {
		return false, nil
	}
	defer archive.CatchLost(&err)
	if _, loaded := StateOf(v).Find(holder.Exec); !loaded {
		shelf := v.Shelf()
		if err := shelf.Lay(holder); err != nil {
			return false, err
		}
		v = shelf.View()
	}
	e, ok := StateOf(v).Find(holder.Exec)
	return ok && flow.DiffersFromSent(StateOf(v), e, command.CanonicalPayload(c.Input)), nil
}

// MixesJobAndWorkflow reports whether exactly one of a start and the archived holder of its key is a job. The holder must
// then be loaded, so that State does not return the result of one for the other.
func MixesJobAndWorkflow(b command.Body, holder *types.Kept) bool {
	c, ok := b.(*command.StartExecution)
	return ok && c.Strategy == command.ReturnExisting && len(holder.Shared) > 0 && def.IsJob(c.Definition) != def.IsJob(holder.Shared[0])
}
