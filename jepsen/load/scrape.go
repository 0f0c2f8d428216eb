package load

import (
	"context"
	"fmt"
	"net/http"

	figure "github.com/pawlhq/pawl/meter"
)

// running returns the highest number of running executions that any node reports.
func (b *Bench) running(ctx context.Context) (most float64, err error) {
	err = b.scrape(ctx, func(r figure.Reading) { most = max(most, r.Value(figure.Workflows, "RUNNING")) })
	return most, err
}

// completed returns the number of executions completed since the nodes started. Each execution is counted by the node
// that was the leader at the time.
func (b *Bench) completed(ctx context.Context) (sum float64, err error) {
	err = b.scrape(ctx, func(r figure.Reading) { sum += r.Value(figure.Ended, "COMPLETED") })
	return sum, err
}

// scrape reads the metrics of each node and passes them to tell.
func (b *Bench) scrape(ctx context.Context, tell func(figure.Reading)) error {
	for _, n := range b.Fleet.Nodes {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Front+"/metrics", nil)
		if err != nil {
			return err
		}
		res, err := b.admin.HTTP.Do(req)
		if err != nil {
			return err
		}
		r, err := figure.Read(res.Body)
		res.Body.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		tell(r)
	}
	return nil
}
