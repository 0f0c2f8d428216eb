package fleet

import (
	"context"
	"fmt"
	"os"
	"slices"
)

// ReplaceVolume kills a node and restarts it with an empty data directory and auto-join. Like Kubernetes, it waits
// only for the readiness probe. It returns an error if the node is then missing history. The fleet must be secure,
// and must not use Wire, because auto-join identifies a node by its peer address.
func (f *Fleet) ReplaceVolume(ctx context.Context, p *Node) error {
	p.Kill()
	if err := os.RemoveAll(p.Dir); err != nil {
		return err
	}
	if !slices.Contains(p.Args, "--auto-join") {
		p.Args = append(p.Args, "--auto-join")
	}
	if err := f.Start(ctx, p); err != nil {
		return err
	}
	for {
		st, err := p.status(ctx)
		if missing := st.GetHistory().GetMissing(); missing > 0 {
			return fmt.Errorf("%s is ready, but is missing the history of %d log entries", p.Name, missing)
		}
		if err == nil || pause(ctx, rotationPoll) != nil {
			return err
		}
	}
}
