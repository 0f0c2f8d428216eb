package node

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func TestChangesForASlowReaderAreBounded(t *testing.T) {
	var ws Watchers
	id := fsm.ExecID{Hi: 1<<40 | 8<<12, Lo: 2 << 62}
	w, _, err := ws.Add(id, make(chan struct{}, 1))
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(maxChanges + 2) {
		ws.Tell(&fsm.Batch{Index: i + 1, Applied: &fsm.Applied{Events: []fsm.Event{{Kind: fsm.TaskReady, Exec: id, Serial: 1}, {Kind: fsm.TermBegan, Exec: id}}}})
	}
	if changes, lapped := w.Take(); !lapped || len(changes) != 2 || changes[1].Index != maxChanges+2 {
		t.Errorf("%d changes are kept, lapped %v; want the last two, and to be told", len(changes), lapped)
	}
	if changes, lapped := w.Take(); lapped || len(changes) != 0 {
		t.Errorf("once taken, %d changes are left, lapped %v", len(changes), lapped)
	}
	ws.Remove(w)
	for range maxWatchers {
		if _, _, err := ws.Add(id, make(chan struct{}, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := ws.Add(id, make(chan struct{}, 1)); err == nil {
		t.Error("watchers are not bounded")
	}
}

func TestEveryEventOfAnExecutionHasAWord(t *testing.T) {
	seen := map[string]fsm.EventKind{}
	for k, word := range eventNames {
		if other, ok := seen[word]; ok && word != "" {
			t.Errorf("events %d and %d are both %s", k, other, word)
		}
		seen[word] = fsm.EventKind(k)
	}
	if EventName(fsm.EventKind(255)) != "" || EventName(fsm.DefinitionPut) != "" || EventName(fsm.TaskReopened) == "" {
		t.Error("events that are of no execution have a word, or one that is has none")
	}
}

func TestStreamChunksAreNotReportedAsChanges(t *testing.T) {
	if got := EventName(fsm.ChunksAppended); got != "" {
		t.Errorf("a watcher sees a stream chunk as %s", got)
	}
}
