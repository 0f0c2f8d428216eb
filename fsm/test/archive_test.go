package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const shipDefinition = `{"name":"ship","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`

// finish starts an execution of ship and completes it.
func (w *twin) finish(start *command.StartExecution) types.ExecID {
	w.t.Helper()
	id := w.must(start).Exec
	w.must(&command.UpdateTask{Exec: id, Ref: "t", Status: types.TaskStatusCompleted})
	return id
}

// archiveAll advances the time until every finished execution is archived.
func (w *twin) archiveAll() {
	w.tick(2 * command.MinStay)
	w.tick(2 * command.MinStay)
}

// checkAgainst compares the archive with the manifest, and loaded executions with their copies.
func (o *outside) checkAgainst(s *state.State) error {
	for _, x := range view.Snapshot(s).Manifest().Segments {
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
	for id, e := range s.Executions.All() {
		k := o.kept[id]
		switch {
		case s.Hidden(e):
		case e.Loaded() != (k != nil):
			return fmt.Errorf("%s: loaded is %v, and its copy is %v", id, e.Loaded(), k)
		case e.Loaded():
			shelf := view.Snapshot(apply.NewState(1)).Shelf()
			if err := shelf.Lay(k); err != nil {
				return err
			}
			if diff := gocmp.Diff(described(shelf.View(), id), described(view.Snapshot(s), id)); diff != "" {
				return fmt.Errorf("%s changed while it was only loaded:\n%s", id, diff)
			}
		}
	}
	return nil
}

func TestLoadingAnArchivedExecutionChangesNothing(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship", Key: "k"})
	w.archiveAll()
	copied, manifest := o.kept[id], view.Snapshot(w.a).Manifest().Segments
	for range 2 {
		w.recall(copied)
		if rej := w.do(&command.PauseExecution{Exec: id}).Rejection; rej == nil || rej.Code != command.Conflict {
			t.Fatalf("pause: got %v, want a conflict", rej)
		}
		page, err := view.Snapshot(w.a).Search(view.Query{Past: o, Count: true})
		if err != nil || len(page.Items) != 1 || page.Total != 1 {
			t.Fatalf("got %d results of %d and %v, want 1 of 1", len(page.Items), page.Total, err)
		}
		w.archiveAll()
	}
	if o.kept[id] != copied || w.a.Executions.Len() != 0 {
		t.Error("the execution was archived again, or stays in State")
	}
	if diff := gocmp.Diff(manifest, view.Snapshot(w.a).Manifest().Segments); diff != "" {
		t.Errorf("the manifest changed:\n%s", diff)
	}
}

func TestOnlyRunningAgainResetsTheAge(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship"})
	ended := w.now
	w.archiveAll()
	w.recall(o.kept[id])
	w.must(&command.AppendLogs{Task: types.TaskID{Exec: id, Serial: 1}, Lines: []command.LogLine{{Text: "late"}}})
	w.archiveAll()
	if got := o.kept[id].LeftAt.Millis(); got != ended || !strings.Contains(string(o.kept[id].Body), "late") {
		t.Errorf("after a log line: got age from %d, want %d and the line", got, ended)
	}
	w.recall(o.kept[id])
	w.must(&command.RestartExecution{Exec: id})
	w.must(&command.TerminateExecution{Exec: id})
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
	id := w.finish(&command.StartExecution{Name: "ship"})
	w.archiveAll()
	w.recall(o.kept[id])
	w.must(&command.SetRetention{Retain: command.Retain{Age: command.MinStay}})
	if rej := w.do(&command.RestartExecution{Exec: id}).Rejection; rej == nil || rej.Code != command.NotFound {
		t.Errorf("got %v, want it not found", rej)
	}
}

func TestRemovedRuleDoesNotExpireWhatWasStillInState(t *testing.T) {
	w, o := leavers(t)
	w.must(&command.SetStay{For: 10 * command.MinStay})
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship"})
	w.must(&command.SetRetention{Retain: command.Retain{Age: command.MinStay}}) // after its end, so that its stay is not cut short
	w.tick(3 * command.MinStay)
	w.must(&command.SetRetention{Remove: true})
	w.tick(20 * command.MinStay)
	if k := o.kept[id]; k == nil || view.Snapshot(w.a).Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
		t.Errorf("got %+v, want it archived and not expired", k)
	}
}

func TestDeletedExecutionIsNotRestoredFromAnOldRead(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship"})
	w.archiveAll()
	load, _ := view.Snapshot(w.a).Recall(o.kept[id])
	evidence, _ := view.Snapshot(w.a).CopyEvidence(o.kept[id])
	remove := &command.Command{Body: &command.DeleteExecution{Exec: id}, Outside: evidence}
	if rej := w.send(remove).Rejection; rej != nil {
		t.Fatal(rej)
	}
	w.tick(2 * state.KeepRequests)
	for _, c := range []*command.Command{load[0], remove} {
		if rej := w.send(c).Rejection; !rej.Unsearched() {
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
	w.must(&command.SetRetention{Definition: "ship", Retain: command.Retain{Age: command.MinStay}})
	parent := w.start("order", `{}`)
	l := w.mustPoll("a")
	w.complete(l, `{}`)
	w.archiveAll()
	if _, ok := view.Snapshot(w.a).Execution(l.Task.Exec); !ok {
		t.Fatal("the child is gone while its parent runs")
	}
	w.must(&command.Signal{Exec: parent})
	w.archiveAll()
	w.archiveAll()
	if k := o.kept[l.Task.Exec]; k == nil || !view.Snapshot(w.a).Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
		t.Errorf("got %+v, want the child expired after its parent finished", k)
	}
}

func TestExecutionIsArchivedBeforeAShortAgeIsOver(t *testing.T) {
	w, o := leavers(t)
	w.must(&command.SetStay{})
	w.must(&command.SetRetention{Retain: command.Retain{Age: state.UsualStay / 2}})
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship"})
	w.tick(state.UsualStay / 3)
	if k := o.kept[id]; k == nil || view.Snapshot(w.a).Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
		t.Errorf("got %+v, want it archived and not yet expired", k)
	}
}

func TestManifestIsBounded(t *testing.T) {
	w, o := leavers(t)
	for i := range 2 * archive.MaxGroups {
		w.must(&command.StartExecution{Definition: fmt.Appendf(nil, `{"name":"d%d","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`, i)})
	}
	w.archiveAll()
	if m := view.Snapshot(w.a).Manifest(); len(m.Segments) != 1 || len(m.Segments[0].Groups) != archive.MaxGroups+1 || o.checkAgainst(w.a) != nil {
		t.Fatalf("got %+v and %v, want one segment with a mixed group", m, o.checkAgainst(w.a))
	}
	w.define(shipDefinition)
	w.tick(state.UsualRetention)
	if m := view.Snapshot(w.a).Manifest(); len(m.Segments) != 0 {
		t.Errorf("got %+v, want all expired", m)
	}
	w.finish(&command.StartExecution{Name: "ship"})
	if w.archiveAll(); w.a.Manifest.Len() != 1 {
		t.Errorf("got %d rows, want the expired one dropped", w.a.Manifest.Len())
	}
}

func TestAcceptedLossSplitsItsSegment(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	var at []uint64
	for range 3 {
		id := w.finish(&command.StartExecution{Name: "ship"})
		w.archiveAll()
		at = append(at, o.kept[id].Left)
	}
	w.must(&command.AcceptLoss{From: at[0], To: at[1]})
	var got []bool
	for _, x := range view.Snapshot(w.a).Manifest().Segments {
		got = append(got, x.Required())
	}
	if !slices.Equal(got, []bool{true, false, true}) || !w.must(&command.AcceptLoss{From: at[0], To: at[1]}).Repeated {
		t.Errorf("got required %v, want only the middle lost, and a second acceptance without effect", got)
	}
}

func TestUpgradeRequiresTheOlderHistory(t *testing.T) {
	w, o := leavers(t)
	w.a.Version, w.b.Version = command.Version7, command.Version7
	w.must(&command.SetStay{For: command.MinStay})
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship", Key: "k"})
	w.archiveAll()
	before := view.Snapshot(w.a).Manifest().Segments
	w.must(&command.RaiseVersion{To: command.Version8})
	after := view.Snapshot(w.a).Manifest().Segments
	if len(after) != 1 || !after[0].Unverified || after[0].To != o.kept[id].Left || !gocmp.Equal(before, after) {
		t.Fatalf("got %+v before and %+v after the upgrade, want one unverified segment", before, after)
	}
	if got := w.propose(o, &command.StartExecution{Name: "ship", Key: "k", Strategy: command.ReturnExisting}).Exec; got != id {
		t.Errorf("got %s for a key from before the upgrade, want %s", got, id)
	}
}
