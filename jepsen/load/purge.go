package load

import (
	"context"
	"fmt"
	"time"

	figure "github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Purge reports the maximum load just before and while the nodes delete finished executions from disk.
type Purge struct {
	Freed  int  `json:"executions_freed"`
	Before Load `json:"before"`
	During Load `json:"during"`
}

// purgeWithin exceeds two retention checks of a node. A shorter soak leaves too little data to purge.
const purgeWithin = 3 * time.Minute

// purge expires 90% of the executions from a soak, and repeats the load until the nodes are deleting them.
func (b *Bench) purge(ctx context.Context, out *Figures) (err error) {
	if b.Soak < purgeWithin {
		return nil
	}
	fmt.Fprintln(b.Talk, "purging under load")
	var p Purge
	if p.Before, err = b.load(ctx, mostLoad); err != nil {
		return err
	}
	had, err := b.onDisk(ctx)
	if err != nil {
		return err
	}
	if _, err := b.client.Retention().Set(ctx, &apiv1.SetRetentionRequest{Rule: &apiv1.RetentionRule{Number: uint64(1 + had/10)}}); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < purgeWithin; {
		if p.During, err = b.load(ctx, mostLoad); err != nil {
			return err
		}
		now, err := b.onDisk(ctx)
		if p.Freed, had = had+p.During.Executions-now, now; err != nil || p.Freed > p.During.Executions/2 {
			out.Purge = &p
			return err
		}
		p.Before = p.During
	}
	fmt.Fprintln(b.Talk, "too little disk space was freed to measure: use a longer soak")
	return nil
}

// onDisk returns the mean number of archived executions per node.
func (b *Bench) onDisk(ctx context.Context) (n int, err error) {
	err = b.scrape(ctx, func(r figure.Reading) { n += int(r.Value(figure.HistorySize)) })
	return n / len(b.Fleet.Nodes), err
}
