package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// archivedDefinition is the definition of the scenarios that test the archive. Its executions complete
// at once, and are archived a second later.
const archivedDefinition = "archived"

// archiveDocuments replace documents in those scenarios.
var archiveDocuments = []*fsm.Command{
	{Body: &fsm.SetStay{For: fsm.MinStay}},
	{Body: &fsm.PutDefinition{Source: []byte(`{"name":"` + archivedDefinition + `","version":1,"schemaVersion":2,
		"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}},
	{Body: &fsm.PutHandler{Source: []byte(`{"name":"h","event":"conductor:keys","active":true,"actions":[{"action":"start_workflow",
		"start_workflow":{"name":"` + archivedDefinition + `","idempotencyKey":"${key}","idempotencyStrategy":"RETURN_EXISTING"}}]}`)}},
}

var (
	// A retry of a completed execution is refused, after the execution has been loaded from the archive.
	archiveOperations = []string{"key", "key", "key", "key", "publish", "publish", "delete", "delete", "restart", "restart", "retry", "expire"}
	archiveFaults     = []string{"crash", "crash", "isolate", "isolate", "damage", "damage", "elect", "cut", "noise", "slow", "stall", "power"}
)

// archiving returns the scenario of a seed in which a few keys are used again and again while their
// executions are archived, deleted, restarted and expired.
func archiving(seed uint64) scenario {
	r := rand.New(rand.NewPCG(seed, 3))
	sc := scenario{seed: seed, nodes: 3 + 2*(r.IntN(5)/4), snapshots: 4 + r.IntN(12), batch: 1 + r.IntN(20)}
	length, keys := 3000+r.IntN(3000), 2+r.IntN(5)
	for range 10 + r.IntN(40) {
		sc.ops = append(sc.ops, operation{at: r.IntN(length), what: archiveOperations[r.IntN(len(archiveOperations))], name: archivedDefinition, n: r.IntN(keys)})
	}
	for range r.IntN(7) {
		sc.faults = append(sc.faults, fault{at: r.IntN(length), lasts: 10 + r.IntN(2500), what: archiveFaults[r.IntN(len(archiveFaults))],
			node: r.IntN(sc.nodes), to: r.IntN(sc.nodes)})
	}
	return sc
}

func (sc scenario) archives() bool { return len(sc.ops) > 0 && sc.ops[0].name == archivedDefinition }

// useArchive lets a client run one operation on a key, or on the execution that it last got for the key.
func (w *world) useArchive(o operation) {
	h, key := &w.history, fmt.Sprint("key", o.n)
	id := h.told[key]
	var body fsm.Body
	switch {
	case o.what == "publish":
		body = &fsm.PublishEvent{Event: "conductor:keys", ID: fmt.Sprint(w.r.Uint64()), Payload: []byte(`{"key":"` + key + `"}`)}
		h.published = append(h.published, key)
	case o.what == "expire" && o.n%2 == 0:
		body = &fsm.SetRetention{Definition: archivedDefinition, Retain: fsm.Retain{Age: fsm.Millis(1000 * (1 + o.n))}}
	case o.what == "expire":
		body = &fsm.SetRetention{Definition: archivedDefinition}
	case o.what == "key" || id.IsZero():
		body = &fsm.StartExecution{Name: archivedDefinition, Key: key, Strategy: fsm.ReturnExisting}
	case o.what == "delete":
		body = &fsm.DeleteExecution{Exec: id}
	case o.what == "restart":
		body = &fsm.RestartExecution{Exec: id}
	default:
		body = &fsm.RetryExecution{Exec: id}
	}
	w.request(w.command(body), func(r fsm.Result) bool {
		switch rej := r.Rejection; {
		case rej == nil:
			if _, starts := body.(*fsm.StartExecution); starts {
				h.told[key] = r.Exec
			}
		case rej.Code == fsm.Unsearched || rej.Code == fsm.Busy:
			w.counters.outdated++
			return false
		case rej.Code == fsm.NotFound && !id.IsZero():
			if !h.gone(id, w.ahead().state.View()) {
				w.fail("%s of %v: not found, but the execution was neither deleted nor expired", o.what, id)
			}
		case o.what != "retry":
			w.fail("%s of %s is refused: %v", o.what, key, rej)
		}
		return true
	})
}

// history is the ledger of the archive. It follows the log, and has no gaps.
type history struct {
	w        *world
	complete archive
	started  []fsm.ExecID
	byKey    map[string][]fsm.ExecID
	deleted  map[fsm.ExecID]uint64 // the index of the deletion
	expired  map[fsm.ExecID]bool
	accepted map[fsm.RequestID]bool

	told      map[string]fsm.ExecID // by key: the last answer to a client
	published []string
}

func newHistory(w *world) history {
	return history{w: w, byKey: map[string][]fsm.ExecID{}, deleted: map[fsm.ExecID]uint64{}, expired: map[fsm.ExecID]bool{},
		accepted: map[fsm.RequestID]bool{}, told: map[string]fsm.ExecID{}}
}

// gone reports whether an execution was deleted, or has expired as of the View.
func (h *history) gone(id fsm.ExecID, v fsm.View) bool {
	h.noteExpired(v)
	return h.deleted[id] != 0 || h.expired[id]
}

func (h *history) noteExpired(v fsm.View) {
	expiry := v.Expiry()
	for _, k := range h.complete.copiesAt(v.Index()) {
		if expiry.Expired(k.Definition, k.Status, k.LeftAt) {
			h.expired[k.Exec] = true
		}
	}
}

// applied checks an entry that is applied for the first time. v includes the entry.
func (h *history) applied(v fsm.View, e *fsm.Entry, b fsm.Batch) {
	for _, event := range b.Applied.Events {
		if h.deleted[event.Exec] != 0 || h.expired[event.Exec] && event.Kind == fsm.ExecutionRestarted {
			h.w.fail("entry %d: %v happens to %v, which was deleted or has expired", b.Index, event.Kind, event.Exec)
		}
		switch event.Kind {
		case fsm.ExecutionDeleted:
			h.deleted[event.Exec] = b.Index
		case fsm.ExecutionStarted:
			h.start(v, event.Exec, b)
		}
	}
	for i, c := range e.Commands {
		r := b.Applied.Results[i]
		if _, starts := c.Body.(*fsm.StartExecution); !starts || r.Rejection != nil || h.accepted[c.RequestID] {
			continue
		}
		h.accepted[c.RequestID] = true
		if at := h.deleted[r.Exec]; at != 0 && at < b.Index {
			h.w.fail("entry %d: a start returns %v, which entry %d deleted", b.Index, r.Exec, at)
		}
	}
	h.complete.put(int(b.Index), b.Applied)
	h.w.counters.archived += len(b.Applied.Left)
	h.noteExpired(v)
	if !h.complete.matches(v) {
		h.w.fail("entry %d: the manifest does not match the executions that were archived", b.Index)
	}
}

// start checks that the key of a new execution was free.
func (h *history) start(v fsm.View, id fsm.ExecID, b fsm.Batch) {
	x, _ := v.Execution(id)
	for _, other := range h.byKey[x.Key] {
		if !h.gone(other, v) {
			h.w.fail("entry %d starts %v with %s, which %v holds", b.Index, id, x.Key, other)
		}
	}
	h.started, h.byKey[x.Key] = append(h.started, id), append(h.byKey[x.Key], id)
}

// read checks the copies that a node has read from an archive that matches the manifest.
func (h *history) read(n *node, v fsm.View, got []*fsm.Kept) {
	same := func(a, b *fsm.Kept) bool { return a.Exec == b.Exec && a.Left == b.Left }
	if want := h.complete.visibleAt(v); !slices.EqualFunc(got, want, same) {
		h.w.fail("the archive of node %d matches the manifest at entry %d, but has %d copies that differ from the %d expected", n.at, v.Index(), len(got), len(want))
	}
}

// pending says which work of the archive is not finished, or returns an empty string.
func (h *history) pending() string {
	for _, key := range h.published {
		if len(h.byKey[key]) == 0 {
			return "the handler has started nothing for " + key
		}
	}
	for _, n := range h.w.nodes {
		v := n.state.View()
		for key := range v.PendingKeys() {
			return "the handler waits for a lookup of " + key.Key
		}
		if !n.archive.matches(v) {
			return fmt.Sprintf("the archive of node %d is incomplete", n.at)
		}
	}
	return ""
}

// settled checks that every node has exactly the executions that were neither deleted nor expired.
func (h *history) settled() {
	for _, n := range h.w.nodes {
		v := n.state.View()
		copies := n.archive.visibleAt(v)
		h.read(n, v, copies)
		for _, id := range h.started {
			_, found := v.Execution(id)
			found = found || slices.ContainsFunc(copies, func(k *fsm.Kept) bool { return k.Exec == id })
			if gone := h.gone(id, v); found == gone {
				h.w.fail("node %d in the end: execution %v is found: %t; it was deleted or has expired: %t", n.at, id, found, gone)
			}
		}
	}
}

// TestArchiveHoldsForEverySeed plays a scenario with archiving for each of many seeds.
func TestArchiveHoldsForEverySeed(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 400)
	total := many(t, archiving, first, func(i uint64) bool { return i < runs })
	t.Logf("%d seeds: %+v", runs, total)
	if runs >= 200 && slices.Contains([]int{total.archived, total.unarchived, total.outdated, total.peerReads, total.backfilled, total.restored}, 0) {
		t.Error("the seeds did not reach every path of the archive")
	}
}
