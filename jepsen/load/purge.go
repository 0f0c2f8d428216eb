package load

import (
	"context"
	"fmt"
	"time"

	figure "github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Purge is the fullest load while nodes free their disks of ended executions, and just before.
type Purge struct {
	Freed  int  `json:"executions_freed"`
	Before Load `json:"before"`
	During Load `json:"during"`
}

// purgeWithin is more than nodes take to look at a new rule twice. A shorter soak leaves too little to purge.
const purgeWithin = 3 * time.Minute

// purge lets go of nine tenths of what a soak has left, and repeats the load until that is being freed.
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

// onDisk is how many ended executions the nodes have in their files, in the mean.
func (b *Bench) onDisk(ctx context.Context) (n int, err error) {
	err = b.scrape(ctx, func(r figure.Reading) { n += int(r.Value(figure.HistorySize)) })
	return n / len(b.Fleet.Nodes), err
}
