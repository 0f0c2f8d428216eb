package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/types"
)

const shipDefinition = `{"name":"ship","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`

// finish starts an execution of ship and completes it.
func (w *twin) finish(start *StartExecution) ExecID {
	w.t.Helper()
	id := w.must(start).Exec
	w.must(&UpdateTask{Exec: id, Ref: "t", Status: TaskStatusCompleted})
	return id
}

// archiveAll advances the time until every finished execution is archived.
func (w *twin) archiveAll() {
	w.tick(2 * MinStay)
	w.tick(2 * MinStay)
}

// checkAgainst compares the archive with the manifest, and loaded executions with their copies.
func (o *outside) checkAgainst(s *State) error {
	for _, x := range s.View().Manifest().Segments {
		got := make([]types.Group, len(x.Groups))
		for _, k := range o.kept {
			if x.From < k.Left && k.Left <= x.To {
				g := &got[x.GroupOf(k.Definition, k.Status)]
				g.Live, g.Checksum = g.Live+1, g.Checksum+types.CopyChecksum(k.Exec, k.Left)
			}
		}
		for i, g := range x.Groups {
			if !x.Unverified && (g.Live != got[i].Live || g.Checksum != got[i].Checksum) {
				return fmt.Errorf("segment %d has %+v, the manifest %+v", x.From, got[i], g)
			}
		}
	}
	for id, e := range s.executions.All() {
		k := o.kept[id]
		switch {
		case s.hidden(e):
		case e.loaded() != (k != nil):
			return fmt.Errorf("%s: loaded is %v, and its copy is %v", id, e.loaded(), k)
		case e.loaded():
			shelf := New(1).View().Shelf()
			if err := shelf.Lay(k); err != nil {
				return err
			}
			if diff := gocmp.Diff(described(shelf.View(), id), described(s.View(), id)); diff != "" {
				return fmt.Errorf("%s changed while it was only loaded:\n%s", id, diff)
			}
		}
	}
	return nil
}

func TestLoadingAnArchivedExecutionChangesNothing(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship", Key: "k"})
	w.archiveAll()
	copied, manifest := o.kept[id], w.a.View().Manifest().Segments
	for range 2 {
		w.recall(copied)
		if rej := w.do(&PauseExecution{Exec: id}).Rejection; rej == nil || rej.Code != Conflict {
			t.Fatalf("pause: got %v, want a conflict", rej)
		}
		page, err := w.a.View().Search(Query{Past: o, Count: true})
		if err != nil || len(page.Items) != 1 || page.Total != 1 {
			t.Fatalf("got %d results of %d and %v, want 1 of 1", len(page.Items), page.Total, err)
		}
		w.archiveAll()
	}
	if o.kept[id] != copied || w.a.executions.Len() != 0 {
		t.Error("the execution was archived again, or stays in State")
	}
	if diff := gocmp.Diff(manifest, w.a.View().Manifest().Segments); diff != "" {
		t.Errorf("the manifest changed:\n%s", diff)
	}
}

func TestOnlyRunningAgainResetsTheAge(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship"})
	ended := w.now
	w.archiveAll()
	w.recall(o.kept[id])
	w.must(&AppendLogs{Task: TaskID{Exec: id, Serial: 1}, Lines: []LogLine{{Text: "late"}}})
	w.archiveAll()
	if got := o.kept[id].LeftAt.Millis(); got != ended || !strings.Contains(string(o.kept[id].Body), "late") {
		t.Errorf("after a log line: got age from %d, want %d and the line", got, ended)
	}
	w.recall(o.kept[id])
	w.must(&RestartExecution{Exec: id})
	w.must(&TerminateExecution{Exec: id})
	ended = w.now
	w.archiveAll()
	if got := o.kept[id].LeftAt.Millis(); got != ended {
		t.Errorf("after a restart: got age from %d, want %d", got, ended)
	}
	if err := o.checkAgainst(w.a); err != nil {
		t.Error(err)
	}
}

func TestLoadedExecutionExpiresWithItsCopy(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship"})
	w.archiveAll()
	w.recall(o.kept[id])
	w.must(&SetRetention{Retain: Retain{Age: MinStay}})
	if rej := w.do(&RestartExecution{Exec: id}).Rejection; rej == nil || rej.Code != NotFound {
		t.Errorf("got %v, want it not found", rej)
	}
}

func TestRemovedRuleDoesNotExpireWhatWasStillInState(t *testing.T) {
	w, o := leavers(t)
	w.must(&SetStay{For: 10 * MinStay})
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship"})
	w.must(&SetRetention{Retain: Retain{Age: MinStay}}) // after its end, so that its stay is not cut short
	w.tick(3 * MinStay)
	w.must(&SetRetention{Remove: true})
	w.tick(20 * MinStay)
	if k := o.kept[id]; k == nil || w.a.View().Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
		t.Errorf("got %+v, want it archived and not expired", k)
	}
}

func TestDeletedExecutionIsNotRestoredFromAnOldRead(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship"})
	w.archiveAll()
	load, _ := w.a.View().Recall(o.kept[id])
	evidence, _ := w.a.View().CopyEvidence(o.kept[id])
	remove := &Command{Body: &DeleteExecution{Exec: id}, Outside: evidence}
	if rej := w.send(remove).Rejection; rej != nil {
		t.Fatal(rej)
	}
	w.tick(2 * keepRequests)
	for _, c := range []*Command{load[0], remove} {
		if rej := w.send(c).Rejection; !rej.unsearched() {
			t.Errorf("%T: got %v, want it refused", c.Body, rej)
		}
	}
	if err := o.checkAgainst(w.a); err != nil {
		t.Error(err)
	}
}

func TestChildIsKeptWhileItsParentRuns(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition, `{"name":"order","version":1,"schemaVersion":2,"tasks":[
	 {"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"ship"}},{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	w.must(&SetRetention{Definition: "ship", Retain: Retain{Age: MinStay}})
	parent := w.start("order", `{}`)
	l := w.mustPoll("a")
	w.complete(l, `{}`)
	w.archiveAll()
	if _, ok := w.a.View().Execution(l.Task.Exec); !ok {
		t.Fatal("the child is gone while its parent runs")
	}
	w.must(&Signal{Exec: parent})
	w.archiveAll()
	w.archiveAll()
	if k := o.kept[l.Task.Exec]; k == nil || !w.a.View().Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
		t.Errorf("got %+v, want the child expired after its parent finished", k)
	}
}

func TestExecutionIsArchivedBeforeAShortAgeIsOver(t *testing.T) {
	w, o := leavers(t)
	w.must(&SetStay{})
	w.must(&SetRetention{Retain: Retain{Age: usualStay / 2}})
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship"})
	w.tick(usualStay / 3)
	if k := o.kept[id]; k == nil || w.a.View().Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
		t.Errorf("got %+v, want it archived and not yet expired", k)
	}
}

func TestManifestIsBounded(t *testing.T) {
	w, o := leavers(t)
	for i := range 2 * maxGroups {
		w.must(&StartExecution{Definition: fmt.Appendf(nil, `{"name":"d%d","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`, i)})
	}
	w.archiveAll()
	if m := w.a.View().Manifest(); len(m.Segments) != 1 || len(m.Segments[0].Groups) != maxGroups+1 || o.checkAgainst(w.a) != nil {
		t.Fatalf("got %+v and %v, want one segment with a mixed group", m, o.checkAgainst(w.a))
	}
	w.define(shipDefinition)
	w.tick(usualRetention)
	if m := w.a.View().Manifest(); len(m.Segments) != 0 {
		t.Errorf("got %+v, want all expired", m)
	}
	w.finish(&StartExecution{Name: "ship"})
	if w.archiveAll(); w.a.manifest.Len() != 1 {
		t.Errorf("got %d rows, want the expired one dropped", w.a.manifest.Len())
	}
}

func TestAcceptedLossSplitsItsSegment(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	var at []uint64
	for range 3 {
		id := w.finish(&StartExecution{Name: "ship"})
		w.archiveAll()
		at = append(at, o.kept[id].Left)
	}
	w.must(&AcceptLoss{From: at[0], To: at[1]})
	var got []bool
	for _, x := range w.a.View().Manifest().Segments {
		got = append(got, x.Required())
	}
	if !slices.Equal(got, []bool{true, false, true}) || !w.must(&AcceptLoss{From: at[0], To: at[1]}).Repeated {
		t.Errorf("got required %v, want only the middle lost, and a second acceptance without effect", got)
	}
}

func TestUpgradeRequiresTheOlderHistory(t *testing.T) {
	w, o := leavers(t)
	w.a.version, w.b.version = Version7, Version7
	w.must(&SetStay{For: MinStay})
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship", Key: "k"})
	w.archiveAll()
	before := w.a.View().Manifest().Segments
	w.must(&RaiseVersion{To: Version8})
	after := w.a.View().Manifest().Segments
	if len(after) != 1 || !after[0].Unverified || after[0].To != o.kept[id].Left || !gocmp.Equal(before, after) {
		t.Fatalf("got %+v before and %+v after the upgrade, want one unverified segment", before, after)
	}
	if got := w.propose(o, &StartExecution{Name: "ship", Key: "k", Strategy: ReturnExisting}).Exec; got != id {
		t.Errorf("got %s for a key from before the upgrade, want %s", got, id)
	}
}
