package verify

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/store"
)

// verifyRows checks that each row points to a record that agrees.
func verifyRows(s *state.State) error {
	for k := range s.Ready.All() {
		if t, ok := s.Tasks.Get(k.Task); !ok || t.Place != state.PlaceReady || t.ReadyKey() != k {
			return state.InvariantError("ready row of ", k.Task.String(), " has no ready record")
		}
	}
	for k := range s.Leases.All() {
		if t, ok := s.Tasks.Get(k.Task); !ok || t.Place != state.PlaceLeased || t.LeaseKey() != k {
			return state.InvariantError("lease row of ", k.Task.String(), " has no leased record")
		}
	}
	for k, o := range s.Due.All() {
		if o.Kind == dispatch.OwnerLimit {
			if l, ok := s.Limits.Get(state.LimitKey(o.Limit)); !ok || l.Due != k {
				return state.InvariantError("timer row has no limit")
			}
		} else if o.Kind == state.OwnerEntity {
			if !ownsEntityTimer(s, k, o) {
				return state.InvariantError("timer row has no entity")
			}
		} else if o.Kind == dispatch.OwnerPolicy {
			if p, ok := s.Policies.Get(o.Limit); !ok || p.Due != k {
				return state.InvariantError("timer row has no policy")
			}
		} else if o.Kind == dispatch.OwnerSchedule {
			if x, ok := s.Schedules.Get(o.Limit); !ok || x.Due != k {
				return state.InvariantError("timer row has no schedule")
			}
		} else if o.Kind == dispatch.OwnerExecution {
			if e, ok := s.Executions.Get(o.Task.Exec); !ok || e.Due != k {
				return state.InvariantError("timer row has no execution")
			}
		} else if t, ok := s.Tasks.Get(o.Task); !ok || t.Due != k {
			return state.InvariantError("timer row of ", o.Task.String(), " has no record")
		}
	}
	for id := range s.Waits.All() {
		if t, ok := s.Tasks.Get(id); !ok || t.Place != state.PlaceWaiting {
			return state.InvariantError("row of waits of ", id.String(), " has no waiting record")
		}
	}
	for id := range s.Questions.All() {
		if t, ok := s.Tasks.Get(id); id.Serial != 0 && (!ok || !t.Open()) {
			return state.InvariantError("question about task ", id.String(), ", which is not open")
		}
		if e, ok := s.Executions.Get(id.Exec); !ok || id.Serial == 0 && e.Status.Terminal() {
			return state.InvariantError("question about execution ", id.Exec.String(), ", which does not wait")
		}
	}
	for k := range s.Hooks.All() {
		if t, ok := s.Tasks.Get(k.Task); !ok || t.Place != state.PlaceWaiting {
			return state.InvariantError("row of hooks of ", k.Task.String(), " has no waiting record")
		}
	}
	return nil
}

func verifyIndexes(s *state.State) error {
	byStatus, byCorr, byParent := 0, 0, 0
	for _, e := range s.Executions.All() {
		if e.Gone || e.Loaded() || e.IsReplayJob() {
			continue
		}
		name := s.PlanOf(e).Name
		if !s.ByTime.Has(state.TimeKey{Created: e.Created, Exec: e.ID}) || !s.ByType.Has(state.TypeKey{Name: name, Created: e.Created, Exec: e.ID}) ||
			!s.ByStatus.Has(state.StatusKey{Status: e.Status, Name: name, Created: e.Created, Exec: e.ID}) {
			return state.InvariantError("execution ", e.ID.String(), " lacks an index row")
		}
		byStatus++
		if e.Corr != "" {
			byCorr++
		}
		if !e.Parent.IsZero() {
			byParent++
		}
	}
	for k, id := range s.Keys.All() {
		if e, ok := s.Find(id); !ok || e.IndexedKey() != k.Key || s.PlanOf(e).Name != k.Name {
			return state.InvariantError("the key ", k.Key, " of ", k.Name, " has no execution")
		}
	}
	open := 0
	for _, t := range s.Tasks.All() {
		if !t.Open() {
			continue
		}
		open++
		taskType := state.ShownType(s.NodeOf(s.ExecOf(t), t.Node))
		if _, found := s.OpenTasks.Get(state.OpenKey{TaskType: taskType, Task: t.ID}); !found || t.Opened == nil || taskType != *t.Opened {
			return state.InvariantError("task ", t.ID.String(), " is open and not to be found as such")
		}
	}
	if s.OpenTasks.Len() != open || s.ByTime.Len() != byStatus || s.ByType.Len() != byStatus || s.ByStatus.Len() != byStatus ||
		s.ByCorrelation.Len() != byCorr || s.ByParent.Len() != byParent {
		return state.InvariantError("an index has rows without an execution")
	}
	return nil
}

func verifyPlans(s *state.State) error {
	refs := map[state.PlanID]uint64{}
	for _, e := range s.Executions.All() {
		refs[e.Plan]++
	}
	for _, d := range s.Definitions.All() {
		refs[d.Plan]++
	}
	for _, p := range s.Plans.All() {
		if p.Over != 0 {
			refs[p.Over]++
		}
	}
	sinks := 0
	for id, p := range s.Plans.All() {
		if refs[id] != p.Refs {
			return state.InvariantError("plan of ", p.Compiled.Name, ": references are ", command.Itoa(int64(p.Refs)), ", recounted ", command.Itoa(int64(refs[id])))
		}
		if p.Compiled.ListenerSink != "" {
			sinks++
		}
	}
	if sinks != int(s.OwnSinks) {
		return state.InvariantError("plans that name a sink are counted as ", command.Itoa(int64(s.OwnSinks)), ", recounted ", command.Itoa(int64(sinks)))
	}
	return nil
}

// verifyTools checks that only code has declarations, and that they are valid.
func verifyTools(s *state.State) error {
	for k, d := range s.Definitions.All() {
		if p, _ := s.Plans.Get(d.Plan); d.Tool != nil && (!d.Tool.Enabled || d.Tool.Validate("tool") != nil || !p.Compiled.Function && p.Compiled.RequestTo == "") {
			return state.InvariantError("the definition ", k.Name, " has an invalid tool declaration")
		}
	}
	return nil
}

// verifyCache matches outputs and their ages.
func verifyCache(s *state.State) error {
	outputs := 0
	for k, c := range s.Cache.All() {
		if k.Age != 0 {
			if x, ok := s.Cache.Get(state.CacheKey{Name: k.Name, Key: k.Key}); !ok || x.Age != k.Age {
				return state.InvariantError("age of an output of ", k.Name, " that is not kept")
			}
			continue
		}
		outputs++
		if c.Output.Size() > flow.MaxCachedOutput || len(k.Key) > flow.MaxCacheKey || !s.Cache.Has(state.CacheKey{Age: c.Age, Name: k.Name, Key: k.Key}) {
			return state.InvariantError("output of ", k.Name, ": is too large or has no age")
		}
	}
	if s.Cache.Len() != 2*outputs || outputs > flow.MaxCached+1 {
		return state.InvariantError("outputs and their ages differ in number, or there are too many")
	}
	return nil
}

// verifyDigest sums up all rows anew, from the bytes of their payloads.
func verifyDigest(s *state.State) error {
	var sum store.Digest
	for t := range s.NamespaceRows(store.Rehashed) {
		if t.ID == state.TableMeta {
			continue
		}
		for row := range t.Rows {
			sum = sum.Add(store.HashRow(row))
		}
	}
	if sum != s.RowDigest() {
		return state.InvariantError("the digest differs from the sum of all rows")
	}
	return nil
}

func verifyBounds(s *state.State) error {
	item, _, _ := s.Agenda.Max()
	answer, _, _ := s.Answers.Max()
	switch {
	case answer > s.NextRequest:
		return state.InvariantError("an answer is numbered beyond the last")
	case s.Outbox.Len() > trigger.MaxAllNotices:
		return state.InvariantError("more notices wait than allowed")
	case s.OldSecrets.Len() > admin.MaxOldSecrets || s.ReferenceKeys.Len() > admin.MaxSettings:
		return state.InvariantError("too many old secrets or reference keys are stored")
	case item > s.NextItem:
		return state.InvariantError("an agenda item is numbered beyond the next")
	case s.Requests.Len() != s.RequestAges.Len():
		return state.InvariantError("requests and their ages differ in number")
	case s.StoredAnswers() > state.MaxRequests+command.MaxCommands:
		return state.InvariantError("more requests are remembered than allowed")
	}
	return nil
}

func verifyUploads(s *state.State) error {
	for _, u := range s.Uploads.All() {
		if len(u.Pieces) == 0 || len(u.Pieces) >= int(u.Of) || s.ReservedUploadChunks() > state.MaxGathered {
			return state.InvariantError("an upload has no piece or all, or there are too many")
		}
	}
	return nil
}

func verifyKeyGenerations(s *state.State) error {
	for bucket, g := range s.KeyGenerations.All() {
		if bucket >= dispatch.GenerationBuckets || g == (state.KeyGeneration{}) {
			return state.InvariantError("the key generation of bucket ", command.Itoa(int64(bucket)), " is empty or out of range")
		}
	}
	return nil
}

// verifySharedKeys checks that each row names an execution in State whose key another one represents.
func verifySharedKeys(s *state.State) error {
	for k := range s.SharedKeys.All() {
		first, taken := s.Keys.Get(k.StartIndexKey)
		if e, ok := s.Find(k.Exec); !ok || flow.KeyOf(s, e) != k.StartIndexKey || !e.KeyShared && e.ID.Compare(first) < 0 || !taken || first == k.Exec {
			return state.InvariantError("the shared key ", k.Key, " of ", k.Name, " does not match execution ", k.Exec.String())
		}
	}
	return nil
}
