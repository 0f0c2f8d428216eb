package store

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
)

// HistoryPart is an object with the executions that were archived by the entries after From, up to and
// including To. Several versions of a range can exist, and ranges can overlap.
type HistoryPart struct {
	Object
	From, To uint64
	// AsOf is the index of the full backup for which the part was written. The part leaves out the
	// executions that were deleted or had expired by then, and holds Count others. Both are 0 in the
	// unfiltered parts of version 0.2.0.
	AsOf, Count uint64
}

var historyName = regexp.MustCompile(`^(?:ended-(\d{20})-(\d{20})|history-(\d{20})-(\d{20})-(\d{20})-(\d+))\.part$`)

func parseHistoryName(file string) (h HistoryPart, ok bool) {
	m := historyName.FindStringSubmatch(file)
	if m == nil {
		return h, false
	}
	n, ok := parseNumbers(m[1:])
	if !ok {
		return h, false
	}
	h = HistoryPart{From: max(n[0], n[2]), To: max(n[1], n[3]), AsOf: n[4], Count: n[5]}
	return h, h.From < h.To
}

// NameHistory returns h with its name set.
func (l *Timeline) NameHistory(h HistoryPart) HistoryPart {
	h.Name = fmt.Sprintf("%shistory-%020d-%020d-%020d-%d.part", l.Prefix(), h.From, h.To, h.AsOf, h.Count)
	return h
}

// HistoryCandidates returns the parts from which the history of the full backup at an index can be
// restored, best first. The versions as of that index or earlier come first, newest to oldest. Later
// versions follow, oldest to newest: they may lack executions that existed at the index.
func (l *Timeline) HistoryCandidates(index uint64) []HistoryPart {
	parts := slices.DeleteFunc(slices.Clone(l.History), func(h HistoryPart) bool { return h.From >= index })
	rank := func(h HistoryPart) uint64 {
		if h.AsOf <= index {
			return index - h.AsOf
		}
		return h.AsOf
	}
	slices.SortFunc(parts, func(a, b HistoryPart) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.From, b.From), cmp.Compare(b.To, a.To), cmp.Compare(a.Name, b.Name))
	})
	return parts
}

// HistoryAsOf returns the newest version of every range as of an index, sorted by From.
func (l *Timeline) HistoryAsOf(index uint64) (parts []HistoryPart) {
	var covered Coverage
	for _, h := range l.HistoryCandidates(index) {
		if h.AsOf <= index && covered.Add(h.From, min(h.To, index)) {
			parts = append(parts, h)
		}
	}
	slices.SortFunc(parts, func(a, b HistoryPart) int { return cmp.Compare(a.From, b.From) })
	return parts
}

// obsoleteHistory returns the names of the parts that none of the retained full backups needs. Parts
// that are newer than all of them stay, because their full backup may still be uploading.
func (l *Timeline) obsoleteHistory(retained []Part) (names []string) {
	needed := map[string]bool{}
	for _, full := range retained {
		for _, h := range l.HistoryAsOf(full.To) {
			needed[h.Name] = true
		}
	}
	newest := retained[len(retained)-1].To
	for _, h := range l.History {
		if !needed[h.Name] && max(h.AsOf, h.To) <= newest {
			names = append(names, h.Name)
		}
	}
	return names
}
