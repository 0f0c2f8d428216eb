package node

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func TestSlowStreamDropsPushesInsteadOfBufferingThem(t *testing.T) {
	var feeds JournalFeeds
	feed, stop := feeds.Open(t.Context(), fsm.SlotSpec{Worker: "w", Queues: []fsm.Queue{"f.v1"}}, make(chan struct{}, 1))
	result := fsm.CallResult{Worker: "w", Queue: "f.v1", Call: &fsm.RecordedCall{Output: make([]byte, maxPushedBytes/2)}}
	foreign := result
	foreign.Queue = "other.v1"
	feeds.push(&fsm.Batch{Applied: &fsm.Applied{CallResults: []fsm.CallResult{foreign, foreign, foreign, result}}})
	if len(feed.pushed) != 1 || feed.dropped {
		t.Fatalf("got %d results, want only that of the stream's own queue", len(feed.pushed))
	}
	feeds.push(&fsm.Batch{Applied: &fsm.Applied{CallResults: []fsm.CallResult{result, result, result}}})
	if stop(); len(feed.pushed) != 2 || !feed.dropped || len(feeds.byWorker) != 0 {
		t.Errorf("got %d results, dropped %v and %d workers; want 2, true and 0", len(feed.pushed), feed.dropped, len(feeds.byWorker))
	}
}
