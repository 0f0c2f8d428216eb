package workload

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// doAbandon notes that the state of a group of keys, named by Of, is unknown from now on.
const doAbandon = "abandon"

// archiveChecks are the promises of the history workload.
var archiveChecks = []check{
	{
		promise: "Each idempotency key has one execution, before and after archiving",
		judge:   func(h *History) Finding { return audit(h).keys },
		lie: func(h *History) bool {
			return editListing(h, func(l *Listing) {
				l.Executions = append(l.Executions, Listed{ID: "an injected false result", Key: l.Executions[0].Key})
			})
		},
	},
	{
		promise: "Deleted and expired executions do not return",
		judge:   func(h *History) Finding { return audit(h).removals },
		lie: func(h *History) bool {
			removed := slices.Sorted(maps.Keys(replayLedger(h.Ops).removed))
			return len(removed) > 0 && editListing(h, func(l *Listing) { l.Executions = append(l.Executions, Listed{ID: removed[0]}) })
		},
	},
	{
		promise: "Every node and the restored cluster have the history that clients recorded",
		judge:   func(h *History) Finding { return audit(h).contents },
		lie: func(h *History) bool {
			return editListing(h, func(l *Listing) { l.Executions, l.Total = l.Executions[1:], l.Total-1 })
		},
	},
	{
		promise: "A node that lacks history returns 503, not an internal error",
		judge:   func(h *History) Finding { return audit(h).errors },
		lie: func(h *History) bool {
			h.Ops = append(h.Ops, Op{Kind: HistoryKind, Do: doLoad, Outcome: Refused, Code: codeInternal})
			return true
		},
	},
}

const codeInternal = "internal"

// editListing changes a copy of the last listing, and reports whether there is one with executions.
func editListing(h *History, edit func(*Listing)) bool {
	if len(h.Listings) == 0 || len(h.Listings[len(h.Listings)-1].Executions) == 0 {
		return false
	}
	h.Listings = slices.Clone(h.Listings)
	l := &h.Listings[len(h.Listings)-1]
	l.Executions = slices.Clone(l.Executions)
	edit(l)
	return true
}

// ledger is the history that a cluster must have after the operations of the history workload.
type ledger struct {
	live      map[string]*Listed           // by id
	holders   map[string]map[string]string // by group and key: the id of a live execution
	removed   map[string]string            // by id: "deleted" or "expired"
	mayExpire map[string]bool              // by id: a retention rule was set since the last read
	published map[string]bool              // keys for which the event handler must start an execution
	abandoned map[string]bool              // groups

	keys, removals, contents, errors Finding
}

// audit compares every answer and every listing with the ledger.
func audit(h *History) *ledger {
	l := replayLedger(h.Ops)
	for i := range h.Listings {
		l.compare(&h.Listings[i])
		l.compareSources(&h.Listings[0], &h.Listings[i])
	}
	if len(h.Listings) == 0 {
		l.contents.Checked = 0
	}
	return l
}

func replayLedger(ops []Op) *ledger {
	l := &ledger{live: map[string]*Listed{}, holders: map[string]map[string]string{}, removed: map[string]string{},
		mayExpire: map[string]bool{}, published: map[string]bool{}, abandoned: map[string]bool{}}
	for i := range ops {
		if o := &ops[i]; o.Kind == HistoryKind {
			l.replay(o)
		}
	}
	return l
}

func (l *ledger) replay(o *Op) {
	l.errors.Checked++
	if o.Code == codeInternal {
		l.errors.broken("%s: internal error", o.where())
	}
	switch {
	case o.Do == doAbandon:
		l.abandoned[o.Of] = true
	case o.Do == doSetRule:
		for id, e := range l.live {
			l.mayExpire[id] = strings.HasPrefix(e.Key, expiringDefinition)
		}
	case o.Outcome != Done:
		l.failed(o)
	case o.Do == doKeyed:
		l.started(o)
	case o.Do == doPublish:
		l.published[o.Value] = true
	case o.Do == doLoad:
		l.loaded(o)
	case o.Do == doList:
		l.listed(o)
	case l.live[o.Of] == nil: // an earlier violation has been reported
	case o.Do == doTerminate:
		l.live[o.Of].State = "TERMINATED " + o.Value
	case o.Do == doRevive:
		l.live[o.Of].State = "RUNNING"
	case o.Do == doDelete:
		l.remove(o.Of, "deleted")
	}
}

// where names an operation in a message.
func (o *Op) where() string {
	s := fmt.Sprintf("second %.1f, %s %s", float64(o.From)/1e6, o.Do, o.Of)
	if o.Node != "" {
		s += " on node " + o.Node
	}
	return s
}

func (l *ledger) failed(o *Op) {
	switch {
	case o.Do == doKeyed && o.Outcome == Unknown && l.holders[groupOf(o.Value)][o.Value] == "":
		l.abandoned[o.Value] = true // until a start is answered, the key may have an unknown holder
	case l.live[o.Of] != nil && (o.Code == "not_found" || o.Code == "conflict"):
		l.contents.broken("%s: refused with %s, but the execution is %s", o.where(), o.Code, l.live[o.Of].State)
	}
}

func (l *ledger) started(o *Op) {
	key, group := o.Value, groupOf(o.Value)
	delete(l.abandoned, key)
	holder := l.holders[group][key]
	if holder != "" {
		l.keys.Checked++
	}
	switch {
	case l.removed[o.Of] != "":
		l.removals.broken("%s: key %s returned an execution that was %s", o.where(), key, l.removed[o.Of])
		l.abandoned[group] = true
		return
	case holder == o.Of:
		return
	case holder != "":
		l.keys.broken("%s: key %s already had execution %s", o.where(), key, holder)
		l.abandoned[group] = true
	}
	if l.holders[group] == nil {
		l.holders[group] = map[string]string{}
	}
	l.holders[group][key], l.live[o.Of] = o.Of, &Listed{ID: o.Of, Key: key, State: "RUNNING"}
}

func (l *ledger) remove(id, how string) {
	key := l.live[id].Key
	delete(l.holders[groupOf(key)], key)
	delete(l.live, id)
	l.removed[id] = how
}

func (l *ledger) loaded(o *Op) {
	want := l.live[o.Of]
	switch {
	case l.removed[o.Of] != "":
		l.removals.Checked++
		if o.Value != notFound {
			l.removals.broken("%s: got %s, but the execution was %s", o.where(), o.Value, l.removed[o.Of])
		}
	case want == nil || l.unknown(want.Key):
	case o.Value == notFound && l.mayExpire[o.Of]:
		l.remove(o.Of, "expired")
	default:
		l.contents.Checked++
		delete(l.mayExpire, o.Of)
		if o.Value != want.State {
			l.contents.broken("%s: got %s, want %s", o.where(), o.Value, want.State)
		}
	}
}

func (l *ledger) listed(o *Op) {
	if l.abandoned[o.Of] {
		return
	}
	l.contents.Checked++
	for id := range strings.FieldsSeq(o.Value) {
		if l.removed[id] != "" {
			l.removals.broken("%s: execution %s is listed, but was %s", o.where(), id, l.removed[id])
			return
		}
	}
	if want := strings.Join(slices.Sorted(maps.Values(l.holders[o.Of])), " "); o.Value != want {
		l.contents.broken("%s: got [%s], want [%s]", o.where(), o.Value, want)
	}
}

// unknown reports whether clients cannot know the state of a key.
func (l *ledger) unknown(key string) bool { return l.abandoned[key] || l.abandoned[groupOf(key)] }

// compare checks a final listing against the ledger.
func (l *ledger) compare(list *Listing) {
	if list.Error != "" {
		l.contents.broken("%s: %s", list.Source, list.Error)
		if len(list.Executions) == 0 {
			return
		}
	}
	if list.Total != int64(len(list.Executions)) {
		l.contents.broken("%s counts %d executions and lists %d", list.Source, list.Total, len(list.Executions))
	}
	l.removals.Checked += len(l.removed)
	byKey, seen := map[string]string{}, map[string]bool{}
	for _, e := range list.Executions {
		want := l.live[e.ID]
		switch {
		case l.removed[e.ID] != "":
			l.removals.broken("%s lists execution %s, which was %s", list.Source, e.ID, l.removed[e.ID])
			continue
		case seen[e.ID]:
			l.contents.broken("%s lists execution %s twice", list.Source, e.ID)
		case byKey[e.Key] != "":
			l.keys.broken("%s lists two executions for key %s, %s and %s", list.Source, e.Key, byKey[e.Key], e.ID)
		case l.unknown(e.Key) || strings.HasPrefix(e.Key, handledDefinition):
		case want == nil:
			l.contents.broken("%s lists execution %s with key %s, which no client started", list.Source, e.ID, e.Key)
		case e != *want:
			l.contents.broken("%s lists execution %s as %s, want %s", list.Source, e.ID, e.State, want.State)
		}
		byKey[e.Key], seen[e.ID] = e.ID, true
	}
	for _, id := range slices.Sorted(maps.Keys(l.live)) {
		l.contents.Checked++
		if !seen[id] && !l.mayExpire[id] && !l.unknown(l.live[id].Key) {
			l.contents.broken("%s does not list execution %s", list.Source, id)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(l.published)) {
		l.keys.Checked++
		if byKey[key] == "" {
			l.contents.broken("%s lists no execution for key %s, which was published to the event handler", list.Source, key)
		}
	}
}

// compareSources checks that two listings agree, including on keys whose state clients cannot know.
func (l *ledger) compareSources(a, b *Listing) {
	if a.Error == "" && b.Error == "" && !slices.Equal(a.Executions, b.Executions) {
		l.contents.broken("%s and %s list different histories, of %d and %d executions", a.Source, b.Source, len(a.Executions), len(b.Executions))
	}
}
