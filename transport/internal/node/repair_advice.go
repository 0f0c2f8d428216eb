package node

import (
	"context"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// maxAdvisedItems limits the dry runs for the rejections of one bulk operation. The other rejections keep their referral.
const maxAdvisedItems = 20

// withRepairAdvice replaces each referral to `pawl execution why` in the rejections of a result with the safest repair.
// It copies whatever it changes, because the state machine's result is shared.
func (n *Node) withRepairAdvice(ctx context.Context, res fsm.Result) fsm.Result {
	res.Rejection = n.advised(ctx, res.Rejection)
	advised := 0
	for i := 0; i < len(res.Items) && advised < maxAdvisedItems; i++ {
		if _, _, referred := res.Items[i].Rejection.CutRepairReferral(); referred {
			if advised++; advised == 1 {
				res.Items = slices.Clone(res.Items)
			}
			res.Items[i].Rejection = n.advised(ctx, res.Items[i].Rejection)
		}
	}
	return res
}

// advised returns r unchanged if the caller may not read executions, or if the execution cannot be read now.
func (n *Node) advised(ctx context.Context, r *fsm.Rejection) *fsm.Rejection {
	problem, id, referred := r.CutRepairReferral()
	if !referred || !n.Gate.Allows(ctx, access.ExecutionRead, "") {
		return r
	}
	v, err := n.View(ctx, nil)
	if err != nil {
		return r
	}
	advice, err := n.SafestRepair(ctx, v, id)
	if err != nil || advice == "" {
		return r
	}
	changed := *r
	changed.Message = problem + "; " + advice
	return &changed
}

// SafestRepair is fsm.SafestRepair with the node's archive. The caller must be allowed to read executions.
func (n *Node) SafestRepair(ctx context.Context, v fsm.View, id fsm.ExecID) (advice string, err error) {
	defer fsm.CatchLost(&err)
	advice, err = fsm.SafestRepair(v, n.MeteredPast(ctx, v), id)
	return wire.ValidText(advice), err
}
