package backup

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

// historyManifest is the State version that introduced the manifest of archived executions.
const historyManifest = fsm.Version8

const (
	// historyPartBytes is the approximate size of a history part: large enough for few objects, and
	// small enough for the memory of a node.
	historyPartBytes = 32 << 20
	// maxListedRanges bounds the length of an error message.
	maxListedRanges = 5
)

// IncompleteError reports ranges of the log whose archived executions are missing, or differ from the
// manifest in State.
type IncompleteError struct{ Missing []history.Range }

func (e *IncompleteError) Error() string {
	var ranges []string
	for _, r := range e.Missing[:min(len(e.Missing), maxListedRanges)] {
		ranges = append(ranges, fmt.Sprintf("%d to %d", r.From+1, r.To))
	}
	if more := len(e.Missing) - len(ranges); more > 0 {
		ranges = append(ranges, fmt.Sprintf("and %d more ranges", more))
	}
	return "the history is incomplete: archived executions of log entries " + strings.Join(ranges, ", ") + " are missing"
}

// Unwrap makes the API report the error like every other request that depends on missing history.
func (e *IncompleteError) Unwrap() error { return &fsm.IncompleteHistoryError{} }

func incomplete(missing []history.Range) error {
	if len(missing) == 0 {
		return nil
	}
	return &IncompleteError{missing}
}

func coverageOf(ranges []history.Range) (c store.Coverage) {
	for _, r := range ranges {
		c.Add(r.From, r.To)
	}
	return c
}

func rangesOf(c store.Coverage) (ranges []history.Range) {
	for _, r := range c {
		ranges = append(ranges, history.Range(r))
	}
	return ranges
}

// findMissing returns the ranges in which h does not match the segments of a manifest. It ignores all
// other ranges, so the manifest may be an excerpt.
func findMissing(h *history.Store, m types.Manifest) []history.Range {
	m.Expired = func(string, types.Status, types.Micros) bool { return true } // nothing outside the segments counts as surplus
	var merged store.Coverage
	for _, gap := range h.Check(m) {
		merged.Add(gap.From, gap.To)
	}
	return rangesOf(merged)
}

// checkHistory sets Missing. Like a node, it discards the executions that the manifest does not list,
// and closes the holes that State does not need. No history can be added afterwards.
func (b *Backup) checkHistory() error {
	v := b.state.View()
	m := v.Manifest()
	for _, gap := range b.history.Check(m) {
		if !gap.Surplus {
			continue
		}
		if err := b.history.Discard(gap.Range); err != nil {
			return local(err)
		}
	}
	var required store.Coverage
	for _, s := range m.Segments {
		if s.Required() {
			required.Add(s.From, s.To)
		}
	}
	for _, r := range required.Gaps(0, v.LastLeft()) {
		if err := b.history.Cover(history.Range(r)); err != nil {
			return local(err)
		}
	}
	b.Missing = findMissing(b.history, m)
	return nil
}

// coverExpiredPrefix handles stores of version 0.2.0, which deleted the oldest history objects after
// they had expired. State had no manifest then, but executions expired in log order. So a hole at the
// start is harmless if the oldest execution after it has expired under every retention rule.
func (b *Backup) coverExpiredPrefix() error {
	v := b.state.View()
	holes := b.history.Holes(v.LastLeft())
	if v.Version() >= historyManifest || len(holes) == 0 || holes[0].From > 0 {
		return nil
	}
	oldest := b.history.Usage().Oldest
	if oldest == 0 || oldest.Micros() > slices.Min(slices.Collect(maps.Values(v.Expiry()))) {
		return nil
	}
	return local(b.history.Cover(holes[0]))
}

// exportLive passes the history of a range to emit, in parts, without the executions that are deleted
// or expired as of v. It skips holes and damaged blocks.
func exportLive(h *history.Store, r history.Range, v fsm.View, emit func(history.Part) error) error {
	expired := v.Expiry().Expired
	for !r.Empty() {
		p, err := h.ExportLive(r, historyPartBytes, v.Index(), expired)
		if hole := new(history.HoleError); errors.As(err, &hole) && hole.Missing.To > r.From {
			r.From = hole.Missing.To
			continue
		}
		if err != nil || p.Range.Empty() {
			return err
		}
		if err := emit(p); err != nil {
			return err
		}
		r.From = p.Range.To
	}
	return nil
}
