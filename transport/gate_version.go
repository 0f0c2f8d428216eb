package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
)

// checkVersion refuses a command that a node of an earlier version could not read.
func (g *gate) checkVersion(ctx context.Context, body fsm.Body) error {
	if c, ok := body.(*fsm.AdvanceFunction); ok && len(c.Unhandled) > 0 { // a function must be able to fail during an upgrade
		if known, err := g.hasVersion(ctx, fsm.Interaction); err != nil {
			return err
		} else if !known {
			c.Unhandled = nil
		}
	}
	if c, ok := body.(*fsm.AdvanceFunction); ok && c.HasAnnotations() {
		if known, err := g.hasVersion(ctx, fsm.Repairs); err != nil {
			return err
		} else if !known {
			c.OmitAnnotations()
		}
	}
	feature := fsm.RequiredFeature(body)
	if ok, err := g.hasVersion(ctx, feature.Since); ok || err != nil {
		return err
	}
	return feature.Unavailable()
}

// hasVersion reports whether State has reached a version. Handlers call it only to omit an optional field.
func (g *gate) hasVersion(ctx context.Context, needed fsm.Version) (bool, error) {
	if needed == fsm.Version1 || uint32(needed) <= g.knownVersion.Load() {
		return true, nil
	}
	v, _ := g.views.Stale()
	if v.Index() == 0 || v.Version() < needed {
		ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
		defer cancel()
		var err error
		if v, err = g.views.Linearizable(ctx); err != nil {
			return false, err
		}
	}
	g.knownVersion.Store(uint32(v.Version()))
	return v.Version() >= needed, nil
}
