package archive

import (
	"testing"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestReadinessDependsOnlyOnGapsThatAPeerCanFill(t *testing.T) {
	gap, half, other := history.Range{To: 10}, history.Range{To: 5}, history.Range{From: 10, To: 20}
	missing := func(gaps ...history.Range) Member {
		return Member{Alive: true, Current: true, Coverage: &Coverage{Through: 20, Gaps: gaps}}
	}
	type result struct{ copyable, uncertain, allCopying bool }
	for name, x := range map[string]struct {
		peer    Member
		differs bool
		want    result
	}{
		"complete peer":             {peer: missing(), want: result{copyable: true}},
		"same gap":                  {peer: missing(gap)},
		"half of a hole":            {peer: missing(half), want: result{copyable: true}},
		"half of a differing range": {peer: missing(half), differs: true},
		"both nodes copy":           {peer: missing(other), want: result{copyable: true, allCopying: true}},
		"peer is down":              {want: result{uncertain: true}},
		"peer of an old release":    {peer: Member{Alive: true}, want: result{uncertain: true}},
	} {
		self := missing(gap)
		self.ID, self.Self = fsm.NodeID{1}, true
		h := &Holdings{members: []Member{self, x.peer}, manifest: func() types.Manifest {
			return types.Manifest{Index: 20, Segments: []types.Segment{{To: 20, Groups: []types.Group{{Live: 1}}}}}
		}}
		copyable, uncertain := h.sources([]history.Gap{{Range: gap, Differs: x.differs}})
		if got := (result{len(copyable) > 0, uncertain, h.allPeersCopying()}); got != x.want {
			t.Errorf("%s: got %+v, want %+v", name, got, x.want)
		}
	}
}
