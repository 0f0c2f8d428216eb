package transport

import (
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func commandBranch(x *apiv1.NewCall) fsm.Branch {
	b := fsm.Branch{Known: x.BranchKnown, Joined: x.Joined, Handler: x.Handler, SeenFailure: x.SeenFailure}
	for _, l := range x.Branch {
		b.Path = append(b.Path, fsm.BranchLevel{ID: l.Id, OpenedAfter: l.OpenedAfter, Item: l.Item, Items: l.Items, StartedAfter: l.StartedAfter})
	}
	return b
}

func wireBranch(path []fsm.BranchLevel) (levels []*apiv1.BranchLevel) {
	for _, l := range path {
		levels = append(levels, &apiv1.BranchLevel{Id: l.ID, OpenedAfter: l.OpenedAfter, Item: l.Item, Items: l.Items, StartedAfter: l.StartedAfter})
	}
	return levels
}
