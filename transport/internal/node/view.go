package node

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// View gives the state that a read asks for, at the current time, or an error that is ready for the client.
func (n *Node) View(ctx context.Context, r *apiv1.Read) (fsm.View, error) {
	v, err := n.AppliedView(ctx, r)
	return n.Present(v), err
}

// AppliedView is View at the time of the last entry, whose digest is that of the replicas.
func (n *Node) AppliedView(ctx context.Context, r *apiv1.Read) (fsm.View, error) {
	stale := r.GetConsistency() == apiv1.Read_STALE
	switch c := r.GetConsistency(); {
	case c != apiv1.Read_LINEARIZABLE && !stale:
		return fsm.View{}, wire.ReadError(wire.UnknownValue("read.consistency", c.Descriptor()))
	case stale && r.GetAtLeast() != "":
		return fsm.View{}, wire.ReadError(wire.BadField("read.atLeast", "cannot be combined with STALE"))
	case stale:
		v, err := n.Gate.RecentView(ctx)
		if err != nil {
			return v, wire.ReadError(err)
		}
		return v, nil
	case r.GetAtLeast() != "":
		return n.ViewAt(ctx, "read.atLeast", r.GetAtLeast())
	}
	v, err := n.Gate.Linearizable(ctx)
	if err != nil {
		return v, wire.ReadError(n.LogInternal(err))
	}
	return v, nil
}

// Present advances a view to the current cluster time, because an idle cluster appends no entries.
func (n *Node) Present(v fsm.View) fsm.View {
	if n.Deps.Now == nil {
		return v
	}
	return v.At(n.Deps.Now())
}

// Past is where to look for what v does not show any more.
func (n *Node) Past(ctx context.Context, v fsm.View) fsm.Past {
	if n.Deps.Past == nil {
		return nil
	}
	return n.Deps.Past(ctx, v)
}

// MeteredPast is past for a short read: loading from the history counts against the read budget.
func (n *Node) MeteredPast(ctx context.Context, v fsm.View) fsm.Past {
	return wire.MeterPast(ctx, n.Past(ctx, v))
}

// ViewOf is View for a read about one execution, which may have left State.
func (n *Node) ViewOf(ctx context.Context, r *apiv1.Read, id fsm.ExecID) (fsm.View, error) {
	v, err := n.View(ctx, r)
	if err != nil {
		return v, err
	}
	if v, err = v.With(id, n.MeteredPast(ctx, v)); err == nil {
		err = wire.Reserve(ctx, v.ExecutionSize(id, false))
	}
	if err != nil {
		return v, wire.ReadError(n.LogInternal(err))
	}
	return v, nil
}

// ViewAt returns a View at or after a position that a client has sent in field. Its error is ready for the client.
func (n *Node) ViewAt(ctx context.Context, field, pos string) (fsm.View, error) {
	p, err := fsm.ParsePosition(pos)
	if err != nil {
		return fsm.View{}, wire.ReadError(wire.BadField(field, "not a position that this API returned"))
	}
	v, err := n.Gate.AtLeast(ctx, p)
	if err != nil {
		return v, wire.ReadError(n.LogInternal(err))
	}
	return v, nil
}

// RetriedView returns a linearizable View, and waits through a leader change.
func (n *Node) RetriedView(ctx context.Context) (v fsm.View, err error) {
	ctx, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
	defer cancel()
	_, err = n.Repeat(ctx, ByREST, func() (_ fsm.Outcome, err error) {
		v, err = n.Gate.Linearizable(ctx)
		return fsm.Outcome{}, err
	})
	return v, err
}
