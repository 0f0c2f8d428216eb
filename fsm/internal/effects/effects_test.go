package effects

import (
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestLeftFindsEffectsThatNoCompensationUndid(t *testing.T) {
	cases{
		"completed step":           {failedFunction(step(0), step(1, failed)), Yes, 1, 2},
		"failed step":              {failedFunction(step(0, failed)), No, 0, 1},
		"failed step of a method":  {failedFunction(step(0, failed)).with(func(m *memory) { m.method = true }), Unknown, 1, 1},
		"declared compensation":    {failedFunction(step(0, declares), step(1, targeted)), No, 0, 2},
		"partly compensated":       {failedFunction(step(0), step(1, declares), step(2, targeted)), Yes, 1, 3},
		"registered compensation":  {failedFunction(step(0), step(1, compensation)), No, 2, 1},
		"failed compensation":      {&memory{execution: Execution{FailedCompensations: true}}, Yes, 0, 0},
		"read request":             {&memory{execution: Execution{RequestRead: true}}, Yes, 0, 0},
		"completed function":       {&memory{execution: Execution{Function: true, Status: types.Completed}}, Yes, 0, 0},
		"reviving":                 {&memory{execution: Execution{Function: true, Reviving: true}}, Unknown, 0, 0},
		"reviving in version 17":   {&memory{execution: Execution{Function: true, Reviving: true, IgnoreReviving: true}}, No, 0, 0},
		"earlier round":            {&memory{execution: Execution{Function: true, EarlierRounds: true}}, Unknown, 0, 0},
		"effect of a grandchild":   {failedFunction(failedChild(failedFunction(failedChild(failedFunction(step(0)))))), Yes, 1, 3},
		"running child":            {failedFunction(failedChild(&memory{execution: Execution{Function: true, Status: types.Running}})), Unknown, 1, 1},
		"JSON child":               {failedFunction(failedChild(&memory{execution: Execution{Status: types.Failed}})), Unknown, 1, 1},
		"compensated JSON child":   {failedFunction(failedChild(&memory{execution: Execution{Status: types.Failed, UndoStarted: true}})), No, 0, 1},
		"archived child":           {failedFunction(call(def.CallChild, 0, failed, declares, func(r *row) { r.ChildLeftEffects = true })), Yes, 1, 1},
		"at the limit":             {padded(), No, 0, limit},
		"beyond the limit":         {padded(step(0)), Unknown, 0, limit + 1},
		"row of another execution": {failedFunction().with(func(m *memory) { m.neighbour = true }), No, 0, 1},
	}.run(t, func(m *memory) Result {
		r, _ := Left(m, limit, 10)
		return r
	})
}

func TestLeftStopsAtItsBudget(t *testing.T) {
	child := failedChild(failedFunction(slices.Repeat([]row{step(0, failed)}, RowsPerUnit)...))
	for budget, want := range map[int]struct {
		answer Answer
		cost   int
	}{0: {Unknown, 1}, 2: {Unknown, 3}, 3: {No, 4}} {
		if r, cost := Left(failedFunction(child, child), RowsPerUnit, budget); r.Answer != want.answer || cost != want.cost {
			t.Errorf("budget %d: got the answer %d at cost %d, want %+v", budget, r.Answer, cost, want)
		}
	}
}

func TestIntactRequiresRepeatableCalls(t *testing.T) {
	cases{
		"failed step":      {failedFunction(step(0), step(1, failed)), Yes, 0, 3},
		"error handler":    {failedFunction(step(0), step(1, failed), step(2)), No, 3, 4},
		"time":             {failedFunction(call(def.CallValue, 0, func(r *row) { r.Name = "now" })), No, 1, 2},
		"own id":           {failedFunction(step(0, func(r *row) { r.Name = "id" })), No, 1, 2},
		"changed child":    {failedFunction(call(def.CallChild, 0)), No, 1, 2},
		"own error":        {failedFunction().with(func(m *memory) { m.execution.FailedByCall = false }), Unknown, 0, 1},
		"beyond the limit": {padded(), Unknown, 0, limit + 1},
	}.run(t, func(m *memory) Result {
		return Intact(m, slices.Values([]Attempt{{ID: 2, Entry: 2}}), func(id uint32) bool { return m.rows[id-1].Name == "id" }, limit)
	})
}

func TestUndoneFindsCompensationsAndErrorHandlers(t *testing.T) {
	cases{
		"parallel step":    {failedFunction(step(0, failed), step(0)), No, 0, 2},
		"later step":       {failedFunction(step(0, failed), step(1)), Yes, 2, 1},
		"later reply":      {failedFunction(step(0, failed), call(def.CallReply, 1)), Yes, 2, 1},
		"later sleep":      {failedFunction(step(0, failed), call(def.CallSleep, 1)), No, 0, 2},
		"unstarted step":   {failedFunction(step(0, failed), step(1, unstarted)), No, 0, 2},
		"compensation":     {failedFunction(step(0, compensation), step(0, failed)), Yes, 1, 2},
		"at the limit":     {padded().with(func(m *memory) { m.neighbour = true }), No, 0, limit + 1},
		"beyond the limit": {padded(step(0, failed), step(1)), Unknown, 0, limit + 1},
	}.run(t, func(m *memory) Result { return Undone(m, 1, Limit{Rows: limit}) })
}

func TestOnlyAnEffectActsOnACancellation(t *testing.T) {
	cancel := call(def.CallCancellation, 0)
	cases{
		"earlier step":     {failedFunction(step(0), cancel), No, 0, 2},
		"later step":       {failedFunction(cancel, step(1), cancel), Yes, 2, 3},
		"unstarted step":   {failedFunction(cancel, step(1, unstarted)), No, 0, 2},
		"protocol 1":       {failedFunction().with(func(m *memory) { m.execution.Protocol2 = false }), Unknown, 0, 0},
		"beyond the limit": {padded(cancel), Unknown, 0, limit + 1},
	}.run(t, func(m *memory) Result { return ActedOnCancellation(m, limit) })
}

func TestCalledAfterStopsAtTheEntry(t *testing.T) {
	cases{
		"earlier steps":    {failedFunction(step(0), step(0)), No, 0, 1},
		"later wait":       {failedFunction(step(0), call(def.CallSignal, 1)), Yes, 2, 1},
		"later values":     {padded(step(0)), No, 0, limit + 1},
		"beyond the limit": {padded(step(0), step(1)), Unknown, 0, limit + 1},
	}.run(t, func(m *memory) Result { return CalledAfter(m, 1, limit) })
}

func TestOtherEffectMustDifferAndFollow(t *testing.T) {
	refund := func(r *row) { r.Name = "refund" }
	cases{
		"same name":        {failedFunction(step(0), step(1)), No, 0, 2},
		"parallel":         {failedFunction(step(0), step(0, refund)), No, 0, 2},
		"later":            {failedFunction(step(0), step(1, refund)), Yes, 2, 2},
		"beyond the limit": {padded(step(0)), Unknown, 0, limit + 1},
	}.run(t, func(m *memory) Result { return OtherEffectSince(m, m.rows[0].Call, limit) })
}

func TestRerunPartitionsDispatchedEffects(t *testing.T) {
	for name, c := range map[string]struct {
		history   *memory
		keepsCall bool
		want      Partition
	}{
		"sequence":         {failedFunction(step(0), step(1), step(2)), false, Partition{1, 2, Yes, 3}},
		"supplied result":  {failedFunction(step(0, unstarted), step(1), step(2)), true, Partition{2, 3, Yes, 3}},
		"declared":         {failedFunction(step(0, declares), step(1)), false, Partition{1, 2, No, 2}},
		"registered":       {failedFunction(step(0), step(1), call(def.CallCompensation, 1)), false, Partition{1, 2, No, 3}},
		"beyond the limit": {padded(step(0), step(1)), false, Partition{0, 0, Unknown, limit + 1}},
	} {
		if got := (Rerun{Call: 2, Entry: 2, KeepsCall: c.keepsCall}).Partition(c.history, limit); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestRerunMustDeleteUndoneWork(t *testing.T) {
	none, some := Partition{KeepsUnregistered: No}, Partition{FirstKept: 1, KeepsUnregistered: No}
	for name, c := range map[string]struct {
		kept   Partition
		source Call
		answer Answer
		effect uint32
	}{
		"kept step":            {some, Call{ID: 2, Kind: def.CallStep}, Yes, 2},
		"deleted step":         {some, Call{ID: 3, Kind: def.CallStep}, No, 0},
		"kept registration":    {none, Call{ID: 2, Kind: def.CallCompensation}, Yes, 0},
		"deleted registration": {none, Call{ID: 4, After: 3, Kind: def.CallCompensation}, No, 0},
		"unknown target":       {some, Call{}, Unknown, 1},
		"incomplete partition": {Partition{}, Call{}, Unknown, 0},
	} {
		if a, effect := (Rerun{Call: 3, Entry: 3}).KeepsUndone(c.kept, c.source); a != c.answer || effect != c.effect {
			t.Errorf("%s: got the answer %d for call %d, want %d for call %d", name, a, effect, c.answer, c.effect)
		}
	}
}

func TestRerunDiscardsOnlyMessagesAfterAResponse(t *testing.T) {
	h := failedFunction(step(0, model), call(def.CallSignal, 1, received), step(2, model), call(def.CallSignal, 3, received), call(def.CallRequest, 4, received))
	x := Rerun{Call: 2, Entry: 2}
	if r, entry := x.ReplacesResponse(h, limit); r.Answer != Yes || entry != 3 {
		t.Errorf("got %+v and the entry %d, want the entry 3", r, entry)
	}
	if r, signals, requests := x.DiscardsMessages(h, 3, limit); r.Answer != Yes || signals != 1 || requests != 1 {
		t.Errorf("got %+v, %d signals and %d requests, want one of each", r, signals, requests)
	}
	response, _ := x.ReplacesResponse(h, 1)
	if messages, _, _ := x.DiscardsMessages(h, 3, 1); response.Answer != Unknown || messages.Answer != Unknown {
		t.Errorf("got %+v and %+v beyond the limit, want unknown", response, messages)
	}
}

func TestUnconfirmedListsUncoveredCallsWithoutAReaction(t *testing.T) {
	h := failedFunction(step(0), step(1), step(1, running), step(1, declares), step(1, unstarted), call(def.CallChild, 1, failed),
		call(def.CallChild, 1, running), call(def.CallSend, 1), step(1, compensation), step(1, running))
	for most, want := range map[int][]uint32{2: {7, 3}, 9: {7, 3, 2}} {
		if r, got := Unconfirmed(h, UnconfirmedQuery{Acted: 1, Known: []uint32{10}, Most: most}, Limit{Rows: len(h.rows)}); r.Answer != Yes || !slices.Equal(got, want) {
			t.Errorf("got %+v and the calls %v, want %v", r, got, want)
		}
	}
}

func TestScanContinuesUntilRecordedFactsDecide(t *testing.T) {
	extended := Limit{Rows: limit, Extra: 2}
	from := func(id uint32) func(*memory) { return func(m *memory) { m.execution.CompensationsFrom = id } }
	compensations := cases{
		"no older compensation": {padded(step(0), step(0), step(0)).with(from(4)), No, 0, limit + 1},
		"no bound":              {padded(step(0), step(0)), No, 0, limit + 2},
		"beyond the extra rows": {padded(step(0), step(0), step(0)), Unknown, 0, limit + 3},
	}
	undone := func(m *memory) Result { return Undone(m, 1, extended) }
	compensations.run(t, undone)
	compensations.run(t, func(m *memory) Result {
		r, _ := Compensations(m, extended)
		return r
	})
	cases{
		"old error handler": {padded(step(0, failed), step(1)).with(from(9)), Yes, 2, limit + 1},
		"old compensation":  {padded(step(0, compensation), step(0)).with(from(1)), Yes, 1, limit + 2},
	}.run(t, undone)
	cases{
		"old open step":         {padded(step(0), step(0), step(0), step(0, running)), Yes, 0, limit + 2},
		"beyond the extra rows": {padded(step(0, running), step(0), step(0)), Unknown, 0, limit + 3},
	}.run(t, func(m *memory) Result {
		r, _ := Unconfirmed(m, UnconfirmedQuery{Acted: 1, Most: 9, Outstanding: 1}, extended)
		return r
	})
}
