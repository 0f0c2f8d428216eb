package fleet

import (
	"context"
	"time"
)

// rotationPause separates the steps of a continuous rotation, so that faults also occur between them.
const rotationPause = time.Second

// RotateKeys finishes the rotation that Fleet.AddKeys has begun, and then rotates the cluster key until ctx ends
// or a step fails. The CA rotates only once, because most clients read their CA file only when they start.
func (s *Faults) RotateKeys(ctx context.Context) error {
	f := s.fleet
	cycle := []func(context.Context) error{f.AddKeys, f.PromoteKeys, f.RetireKeys}
	for steps := cycle[1:]; ; steps, f.keepCA = cycle, true {
		for _, step := range steps {
			err := pause(ctx, rotationPause)
			if err == nil {
				err = step(ctx)
			}
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
		}
		s.rotations.Add(1)
	}
}

// Rotations returns the number of rotations that RotateKeys has completed.
func (s *Faults) Rotations() int { return int(s.rotations.Load()) }
